import { MqError } from '../../../base/errors.ts'
import type { Alert } from '../../../protocol/body/alerts.ts'
import { TREND_RANGES, type Trend, type TrendRange } from '../../../protocol/body/trends.ts'

export type TrendSubject =
  | { readonly kind: 'broker' }
  | { readonly kind: 'topic' | 'group'; readonly name: string }
  | { readonly kind: 'queue'; readonly vhost: string; readonly name: string }

/** The metric and alert history of this process, for request handlers. `server` provides the implementation. */
export interface Trends {
  read(subject: TrendSubject, range: TrendRange): Promise<Trend>
  /** Returns the alerts that have ended, oldest first. */
  endedAlerts(): Promise<readonly Alert[]>
}

/** Returns the broker's metric history. @throws MqError notSupported if the process records none */
export function trendsOf({
  monitors: { trends },
}: {
  readonly monitors: { readonly trends?: Trends | undefined }
}): Trends {
  if (trends) return trends
  throw new MqError(
    'notSupported',
    'this broker keeps no history: set historyBytesMax above 0, and restart it',
  )
}

/** @throws MqError invalidParameter */
export function trendRangeOf(request: { optionalText(field: string): string | undefined }): TrendRange {
  const range = TREND_RANGES.find((each) => each === request.optionalText('range'))
  if (range) return range
  throw new MqError('invalidParameter', `range must be one of ${TREND_RANGES.join(', ')}`)
}
