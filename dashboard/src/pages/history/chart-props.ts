import type { Maybe } from '../../api/rows.ts'

export const CHART_HEIGHT = 150

/** An event on the charts. */
export interface Mark {
  readonly kind: 'alert' | 'leader'
  readonly atMs: number
  /** Undefined while an alert is open. */
  readonly endMs?: number | undefined
  readonly text: string
}

export interface ChartProps {
  readonly title: string
  readonly unit: 'number' | 'bytes' | 'percent'
  readonly fromMs: number
  readonly toMs: number
  readonly timesMs: readonly number[]
  /** One or two. An unknown value is a gap. */
  readonly lines: readonly { readonly name: string; readonly values: readonly Maybe<number>[] }[]
  readonly marks: readonly Mark[]
}
