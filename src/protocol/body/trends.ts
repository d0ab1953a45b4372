// The response to TERN_GET_TREND and TERN_GET_QUEUE_TREND (docs/tools/dashboard.md#history).

import { JsonFields } from '../json/json-fields.ts'

export const TREND_RANGES = ['15m', '1h', '6h', '24h', '7d'] as const

export type TrendRange = (typeof TREND_RANGES)[number]

export const RANGE_SECONDS: Readonly<Record<TrendRange, number>> = {
  '15m': 900,
  '1h': 3600,
  '6h': 21_600,
  '24h': 86_400,
  '7d': 604_800,
}

/** One broker's statistics for one time interval of a trend. */
export interface TrendStep {
  /** End of the interval, in seconds since 1970: a multiple of `Trend.stepSeconds`. */
  readonly end: number
  /** When the interval's last sample was taken, in seconds since 1970. */
  readonly sampled: number
  /** How long this broker was the master or leader during the interval. */
  readonly ledMs: number
  readonly inCount: number
  readonly outCount: number
  /** The lag at the interval's last sample. */
  readonly lag: number
  readonly lagMax: number
  readonly bytes: number | undefined
  /** Used disk space. Like `diskBytes`, only in the trend of a broker. */
  readonly diskUsedBytes: number | undefined
  readonly diskBytes: number | undefined
}

export interface Trend {
  /** Length of one interval. Of any two possible lengths, one is a multiple of the other. */
  readonly stepSeconds: number
  /** The intervals, oldest first, without those in which the broker did not run. */
  readonly steps: readonly TrendStep[]
  /** Whether no trend is recorded for this item, because the history is full. */
  readonly isLeftOut: boolean
}

/** @throws MqError badBody */
export function decodeTrend(body: Buffer): Trend {
  const fields = JsonFields.ofBody(body, 'history')
  return {
    stepSeconds: Math.max(fields.integer('stepSeconds'), 1),
    steps: fields.objects('steps', readStep),
    isLeftOut: fields.flag('isLeftOut'),
  }
}

function readStep(fields: JsonFields): TrendStep {
  return {
    end: fields.integer('end'),
    sampled: fields.integer('sampled'),
    ledMs: fields.integer('ledMs'),
    inCount: fields.integer('inCount'),
    outCount: fields.integer('outCount'),
    lag: fields.integer('lag'),
    lagMax: fields.integer('lagMax'),
    bytes: fields.optionalInteger('bytes'),
    diskUsedBytes: fields.optionalInteger('diskUsedBytes'),
    diskBytes: fields.optionalInteger('diskBytes'),
  }
}
