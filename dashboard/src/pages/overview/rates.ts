import { useState } from 'react'
import type { BrokerRow } from '../../api/rows.ts'
import { isKnown, sumOf } from '../../text/format.ts'

export const RATES_REFRESH_MS = 2000

const HISTORY_MS = 5 * 60_000
const SPAN_MS_MIN = 10_000

/** After a longer pause, as in a hidden tab, the chart begins again. */
const PAUSE_MS_MAX = 30_000

/** Messages per second of the whole cluster. */
interface Rate {
  readonly atMs: number
  readonly inPerSecond: number | undefined
  readonly outPerSecond: number | undefined
}

interface History {
  readonly rates: readonly Rate[]
  readonly brokers: readonly BrokerRow[] | undefined
}

/** The rates since the page was opened, for at most five minutes. */
export function useRates(brokers: readonly BrokerRow[] | undefined, atMs: number): readonly Rate[] {
  const [history, setHistory] = useState<History>({ rates: [], brokers: undefined })
  if (brokers && brokers !== history.brokers) {
    const before = new Map(history.brokers?.map((row) => [row.address, row]))
    const total = (way: 'in' | 'out'): number | undefined =>
      sumOf(brokers.map((row) => rateOf(way, row, before.get(row.address))))
    const rate = { atMs, inPerSecond: total('in'), outPerSecond: total('out') }
    const isPaused = atMs - (history.rates.at(-1)?.atMs ?? 0) > PAUSE_MS_MAX
    const kept = isPaused ? [] : history.rates.filter((old) => old.atMs > atMs - HISTORY_MS)
    setHistory({ brokers, rates: [...kept, rate] })
  }
  return history.rates
}

/** The time that their chart shows. */
export function spanOf(rates: readonly Rate[]): { fromMs: number; toMs: number } {
  const fromMs = rates[0]?.atMs ?? 0
  return { fromMs, toMs: Math.max(rates.at(-1)?.atMs ?? 0, fromMs + SPAN_MS_MIN) }
}

/** From the counters of a broker. Without two of them, as after its restart, from its own average. */
function rateOf(way: 'in' | 'out', now: BrokerRow, before: BrokerRow | undefined): number | undefined {
  const [count, countBefore] = [now[`${way}Total`], before?.[`${way}Total`]]
  const spanMs = (now.atMs ?? 0) - (before?.atMs ?? 0)
  if (isKnown(count) && isKnown(countBefore) && count >= countBefore && spanMs > 0 && spanMs < PAUSE_MS_MAX)
    return ((count - countBefore) * 1000) / spanMs
  return now[`${way}PerSecond`] ?? undefined
}
