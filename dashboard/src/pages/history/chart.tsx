import { Center, Loader } from '@mantine/core'
import { lazy, type ReactNode, Suspense } from 'react'
import type { Maybe } from '../../api/rows.ts'
import { t } from '../../text/language.ts'
import { CHART_HEIGHT, type ChartProps } from './chart-props.ts'

export interface Rates {
  readonly atMs: number
  readonly inPerSecond?: Maybe<number>
  readonly outPerSecond?: Maybe<number>
}

const TimeChart = lazy(async () => ({ default: (await import('./time-chart.tsx')).TimeChart }))

/** Loads the code for charts when the first one is shown. */
export function Chart(props: ChartProps): ReactNode {
  const waiting = (
    <Center h={CHART_HEIGHT}>
      <Loader size="sm" />
    </Center>
  )
  return (
    <Suspense fallback={waiting}>
      <TimeChart {...props} />
    </Suspense>
  )
}

export function RateChart({
  rates,
  ...frame
}: Pick<ChartProps, 'fromMs' | 'toMs' | 'marks'> & { readonly rates: readonly Rates[] }): ReactNode {
  return (
    <Chart
      {...frame}
      title={t('Messages per second')}
      unit="number"
      timesMs={rates.map(({ atMs }) => atMs)}
      lines={[
        { name: t('In per second'), values: rates.map(({ inPerSecond }) => inPerSecond) },
        { name: t('Out per second'), values: rates.map(({ outPerSecond }) => outPerSecond) },
      ]}
    />
  )
}
