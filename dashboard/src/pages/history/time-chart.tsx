import 'uplot/dist/uPlot.min.css'
import { Group, Text, useComputedColorScheme } from '@mantine/core'
import { useElementSize } from '@mantine/hooks'
import { type ReactNode, useEffect, useRef, useState } from 'react'
import Plot from 'uplot'
import { bytesText, isKnown, numberText, percentText, timeText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { CHART_HEIGHT, type ChartProps, type Mark } from './chart-props.ts'

const COLORS = {
  light: {
    lines: ['#3b5bdb', '#b35900'],
    text: '#5a636c',
    grid: '#e9ecef',
    alert: '#c92a2a',
    leader: '#2b7a3b',
  },
  dark: {
    lines: ['#91a7ff', '#ffc078'],
    text: '#a9acb2',
    grid: '#3b3b3b',
    alert: '#ff8787',
    leader: '#69db7c',
  },
}

type Colors = (typeof COLORS)['light']

const FORMATS = { number: numberText, bytes: bytesText, percent: percentText }

const BYTE_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power)

/** The legend has the values under the pointer, or else the latest ones. */
export function TimeChart(props: ChartProps): ReactNode {
  const { lines, timesMs, title, unit } = props
  const { ref, width } = useElementSize<HTMLDivElement>()
  const [element, setElement] = useState<HTMLDivElement | null>(null)
  const [plot, setPlot] = useState<Plot>()
  const [pointed, setPointed] = useState<number>()
  const colors = COLORS[useComputedColorScheme()]
  const latest = useRef(props)
  const lineCount = lines.length
  useEffect(() => {
    if (!element || width === 0) return undefined
    const options = optionsOf({
      width,
      colors,
      lineCount,
      current: () => latest.current,
      onPoint: setPointed,
    })
    const made = new Plot(options, [[], ...Array.from({ length: lineCount }, () => [])], element)
    setPlot(made)
    return () => made.destroy()
  }, [element, width, colors, lineCount])
  useEffect(() => {
    latest.current = props
    plot?.setData([
      props.timesMs.map((ms) => ms / 1000),
      ...props.lines.map(({ values }) => values.map((value) => value ?? null)),
    ])
  }, [plot, props])
  const [index, format] = [pointed ?? timesMs.length - 1, FORMATS[unit]]
  const peaks = lines.map(({ name, values }) => {
    const known = values.filter(isKnown)
    return t('{name}: at most {value}', {
      name,
      value: format(known.length > 0 ? Math.max(...known) : undefined),
    })
  })
  return (
    <div ref={ref} style={{ minWidth: 0 }}>
      <Group justify="space-between" gap="xs">
        <Text size="sm" fw={600}>
          {title}
        </Text>
        <Text size="xs" c="dimmed">
          {pointed !== undefined && timeText(timesMs[index])}
        </Text>
      </Group>
      <div
        ref={setElement}
        role="img"
        aria-label={peaks.join(', ')}
        style={{ height: CHART_HEIGHT, overflow: 'hidden' }}
      />
      <Group justify="center" gap="xs">
        {lines.map(({ name, values }, line) => (
          <Text key={name} size="xs" fw={600} c={colors.lines[line] ?? colors.text}>
            {`${line === 0 ? '━━' : '╍╍'} ${name}: ${format(values[index])}`}
          </Text>
        ))}
      </Group>
    </div>
  )
}

interface Look {
  readonly width: number
  readonly colors: Colors
  readonly lineCount: number
  readonly current: () => ChartProps
  readonly onPoint: (index: number | undefined) => void
}

function optionsOf({ colors, current, lineCount, onPoint, width }: Look): Plot.Options {
  const axis = { stroke: colors.text, grid: { stroke: colors.grid, width: 1 }, ticks: { show: false } }
  const { unit } = current()
  const lineOf = (stroke: string, line: number): Plot.Series => ({
    stroke,
    width: 2,
    // a value without neighbours makes no line
    points: {
      show: false,
      size: 5,
      fill: stroke,
      filter: ({ data }, index) => loneIndexes(data[index] ?? []),
    },
    ...(line === 0 ? { fill: `${stroke}22` } : { dash: [6, 4] }),
  })
  return {
    width,
    height: CHART_HEIGHT,
    padding: [10, 20, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: { range: () => [current().fromMs / 1000, current().toMs / 1000] },
      y: { range: (_, __, max) => [0, unit === 'percent' ? 100 : Math.max(max * 1.15, 5)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 70,
        values: (_, times, __, ___, step) => times.map((time) => tickText(time, step)),
      },
      {
        ...axis,
        size: 70,
        values: (_, values) => values.map(FORMATS[unit]),
        ...(unit === 'bytes' && { incrs: BYTE_STEPS }),
      },
    ],
    series: [{}, ...colors.lines.slice(0, lineCount).map(lineOf)],
    hooks: {
      setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)],
      drawAxes: [(plot) => drawMarks(plot, current().marks, colors)],
    },
  }
}

function loneIndexes(values: ArrayLike<number | null | undefined>): number[] {
  return Array.from(values).flatMap((value, index) =>
    isKnown(value) && !isKnown(values[index - 1]) && !isKnown(values[index + 1]) ? [index] : [],
  )
}

function tickText(seconds: number, stepSeconds: number): string {
  const text = timeText(seconds * 1000)
  if (stepSeconds >= 86_400 || (stepSeconds >= 3600 && text.endsWith('00:00:00'))) return text.slice(5, 10)
  return stepSeconds < 60 ? text.slice(-8) : text.slice(-8, -3)
}

/** An alert is a bar along the top for as long as it lasts. A leader change is a dotted line. */
function drawMarks(plot: Plot, marks: readonly Mark[], colors: Colors): void {
  const { bbox, ctx } = plot
  const xOf = (ms: number): number =>
    Math.min(Math.max(plot.valToPos(ms / 1000, 'x', true), bbox.left), bbox.left + bbox.width)
  ctx.save()
  for (const { atMs, endMs = Number.MAX_SAFE_INTEGER, kind } of marks) {
    const x = xOf(atMs)
    ctx.fillStyle = colors[kind]
    ctx.strokeStyle = colors[kind]
    ctx.lineWidth = devicePixelRatio
    ctx.setLineDash(kind === 'leader' ? [2 * devicePixelRatio, 2 * devicePixelRatio] : [])
    if (kind === 'alert') ctx.fillRect(x, bbox.top, xOf(endMs) - x, 4 * devicePixelRatio)
    ctx.beginPath()
    ctx.moveTo(x, bbox.top)
    ctx.lineTo(x, bbox.top + bbox.height)
    ctx.stroke()
  }
  ctx.restore()
}
