import 'uplot/dist/uPlot.min.css'
import { Group, Text, useComputedColorScheme } from '@mantine/core'
import { useElementSize } from '@mantine/hooks'
import { type ReactNode, useEffect, useState } from 'react'
import Plot from 'uplot'
import { numberText, timeText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { CHART_HEIGHT, type Rate } from './rates.ts'

const COLORS = {
  light: { in: '#3b5bdb', out: '#b35900', text: '#5a636c', grid: '#e9ecef' },
  dark: { in: '#91a7ff', out: '#ffc078', text: '#a9acb2', grid: '#3b3b3b' },
}

const SPAN_SECONDS_MIN = 10

/** The figures above the chart have the present values as text. */
export function RateChart({ rates }: { readonly rates: readonly Rate[] }): ReactNode {
  const { ref, width } = useElementSize<HTMLDivElement>()
  const [element, setElement] = useState<HTMLDivElement | null>(null)
  const [plot, setPlot] = useState<Plot>()
  const colors = COLORS[useComputedColorScheme()]
  useEffect(() => {
    if (!element || width === 0) return undefined
    const made = new Plot(optionsOf(width, colors), [[], [], []], element)
    setPlot(made)
    return () => made.destroy()
  }, [element, width, colors])
  useEffect(() => {
    plot?.setData([
      rates.map(({ atMs }) => atMs / 1000),
      rates.map(({ inPerSecond }) => inPerSecond ?? null),
      rates.map(({ outPerSecond }) => outPerSecond ?? null),
    ])
  }, [plot, rates])
  return (
    <div ref={ref}>
      <div
        ref={setElement}
        role="img"
        aria-label={t('Messages per second')}
        style={{ height: CHART_HEIGHT, overflow: 'hidden' }}
      />
      <Group justify="center">
        <Text size="xs" fw={600} c={colors.in}>{`━━ ${t('In per second')}`}</Text>
        <Text size="xs" fw={600} c={colors.out}>{`╍╍ ${t('Out per second')}`}</Text>
      </Group>
    </div>
  )
}

function optionsOf(width: number, colors: (typeof COLORS)['light']): Plot.Options {
  const axis = { stroke: colors.text, grid: { stroke: colors.grid, width: 1 }, ticks: { show: false } }
  return {
    width,
    height: CHART_HEIGHT,
    padding: [10, 28, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: ({ data: [times] }) => spanOf(times[0] ?? 0, times[times.length - 1] ?? 0) },
      y: { range: (_, __, max) => [0, Math.max(max * 1.15, 5)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        values: (_, times) => times.map((time) => timeText(time * 1000).slice(-8)),
      },
      { ...axis, size: 60, values: (_, values) => values.map(numberText) },
    ],
    series: [
      {},
      { stroke: colors.in, width: 2, fill: `${colors.in}22` },
      { stroke: colors.out, width: 2, dash: [6, 4] },
    ],
  }
}

function spanOf(first: number, last: number): [number, number] {
  return [first, Math.max(last, first + SPAN_SECONDS_MIN)]
}
