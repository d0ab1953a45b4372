import type { Problem } from '../admin/reports/problem.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'
import type { Alert, AlertKind } from '../protocol/body/alerts.ts'

/** An alert ends only when the value falls below this fraction of its limit, to avoid flapping. */
const RECOVERY_RATIO = 0.8

export type Finding = Pick<Alert, 'severity' | 'value' | 'limit' | 'unit' | 'finding' | 'command' | 'slaveId'>

/** The result of one health check of one subject, such as a broker, a consumer group or a queue. */
export interface AlertReading {
  readonly kind: AlertKind
  readonly subject: string
  /** The check's result. `undecided` (just below the limit, or unknown) neither raises nor ends an alert. */
  readonly state: Finding | 'undecided' | 'fine'
}

/** A broker feature that contributes its own alert checks. */
export interface AlertFeature extends BrokerFeature {
  /**
   * Yields the feature's readings in batches, between which other work can run. Called for each check at a master or
   * leader.
   */
  alertReadings?(limits: {
    readonly alertBacklogMessages: number
  }): AsyncIterable<readonly AlertReading[]> | Iterable<readonly AlertReading[]>
}

/** Returns `value / limit`, or 0 if the limit is 0, which disables the alert. */
export function ratioOf(value: number, limit: number): number {
  return limit === 0 ? 0 : value / limit
}

export function stateBelowLimit(ratio: number): AlertReading['state'] {
  return ratio < RECOVERY_RATIO ? 'fine' : 'undecided'
}

/** Returns one check result per alert kind: the problem of that kind, or else `fine`. */
export function readingsOf(
  kinds: readonly AlertKind[],
  subject: string,
  problems: readonly Problem[],
): AlertReading[] {
  return kinds.map((kind) => {
    const problem = problems.find((each) => each.kind === kind)
    if (!problem) return { kind, subject, state: 'fine' }
    const { command, count: value, finding, severity } = problem
    const unit = kind === 'blockedPublishers' || kind === 'takeovers' ? 'connections' : 'messages'
    return { kind, subject, state: { severity, ...(value && { value, limit: 1, unit }), finding, command } }
  })
}
