import { MqError } from '../../base/errors.ts'

const SCOPES = ['broker', 'cluster', 'spread'] as const

/**
 * Which broker groups a topic or consumer group change affects. Brokers without a catalogue ignore it. RocketMQ's tools
 * send none, and call each running master in turn.
 * - `broker`: only the queues or offsets of the broker that gets it
 * - `cluster`: those of all groups. A new topic is placed, and an existing one stays where it is
 * - `spread`: also adds a topic to all groups that take topics
 */
export type ChangeScope = (typeof SCOPES)[number]

/** Header field of a request: its `ChangeScope`. */
export const SCOPE_FIELD = 'ternScope'

/** Request field that lists which of `read,write,perm` to set at all broker groups, even if unchanged at this one. */
export const EXPLICIT_VALUES_FIELD = 'ternStated'

/** Response header field with the broker groups that a topic or group change applies to, joined by `;`. */
export const CHANGED_GROUPS_FIELD = 'ternChanged'

/** Response header field with all broker groups of the catalogue, joined by `;`. */
export const ALL_GROUPS_FIELD = 'ternJoined'

/** Header field of a response: the write queues of a topic in the catalogue, such as `broker-a:4;broker-b:4`. */
export const QUEUE_COUNTS_FIELD = 'ternQueues'

/** Test topic of `ternmq doctor`. It stays out of the catalogue, so tests work while the keeper group is down. */
export const DOCTOR_TOPIC = 'TERNMQ_DOCTOR'

/** @throws MqError invalidParameter */
export function scopeOf(request: {
  optionalText(name: string): string | undefined
}): ChangeScope | undefined {
  const text = request.optionalText(SCOPE_FIELD)
  const scope = SCOPES.find((each) => each === text)
  if (scope || text === undefined) return scope
  throw new MqError(
    'invalidParameter',
    `${SCOPE_FIELD} must be one of ${SCOPES.join(', ')}, got "${text.slice(0, 20)}"`,
  )
}

export function isClusterWide(scope: ChangeScope | undefined): boolean {
  return scope === 'cluster' || scope === 'spread'
}
