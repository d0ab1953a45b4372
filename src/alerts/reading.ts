import type { Problem } from '../admin/reports/problem.ts'
import type { BrokerFeature } from '../broker/tables/lifecycle/broker-feature.ts'
import type { Alert, AlertKind } from '../protocol/body/alerts.ts'

/** A figure is fine again below this part of its limit. */
const FINE_RATIO = 0.8

export type Finding = Pick<Alert, 'severity' | 'value' | 'limit' | 'unit' | 'finding' | 'command' | 'slaveId'>

/** The result of one check of one subject. */
export interface Reading {
  readonly kind: AlertKind
  readonly subject: string
  /** `undecided` neither raises nor ends an alert: the value is just below its limit, or unknown. */
  readonly state: Finding | 'undecided' | 'fine'
}

/** A feature of a broker that has problems of its own. */
export interface AlertFeature extends BrokerFeature {
  /** Called at a master or leader for each check. Other work can run between two of its lists. */
  alertReadings?(limits: {
    readonly alertBacklogMessages: number
  }): AsyncIterable<readonly Reading[]> | Iterable<readonly Reading[]>
}

/** A limit of 0 is never reached. */
export function ratioOf(value: number, limit: number): number {
  return limit === 0 ? 0 : value / limit
}

export function stateBelow(ratio: number): Reading['state'] {
  return ratio < FINE_RATIO ? 'fine' : 'undecided'
}

/** Returns a reading for each kind, which is fine unless one of the problems has that kind. */
export function readingsOf(
  kinds: readonly AlertKind[],
  subject: string,
  problems: readonly Problem[],
): Reading[] {
  return kinds.map((kind) => {
    const problem = problems.find((each) => each.kind === kind)
    if (!problem) return { kind, subject, state: 'fine' }
    const { command, count: value, finding, severity } = problem
    const unit = kind === 'blockedPublishers' ? 'connections' : 'messages'
    return { kind, subject, state: { severity, ...(value && { value, limit: 1, unit }), finding, command } }
  })
}
