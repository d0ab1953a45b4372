// The response to TERN_GET_TREND and TERN_GET_QUEUE_TREND (docs/tools/history.md).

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

/** What one broker has seen of a subject during one step. */
export interface TrendStep {
  /** Its end, in seconds since 1970: a multiple of `Trend.stepSeconds`. */
  readonly end: number
  /** When its last sample was taken, in seconds since 1970. */
  readonly sampled: number
  /** The time in which this broker was the master or leader. */
  readonly ledMs: number
  readonly inCount: number
  readonly outCount: number
  /** At the last sample. */
  readonly lag: number
  readonly lagMax: number
  readonly bytes: number | undefined
  /** This field and the next are only in the trend of a broker. */
  readonly diskUsedBytes: number | undefined
  readonly diskBytes: number | undefined
}

export interface Trend {
  /** Of any two such lengths, one is a multiple of the other. */
  readonly stepSeconds: number
  /** Oldest first, without those in which the broker did not run. */
  readonly steps: readonly TrendStep[]
  /** Whether the subject is not recorded because the history has no room. */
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
