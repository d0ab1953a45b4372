import type { Backlog, GroupReport, MemberReport } from '../../protocol/body/reports.ts'
import { STUCK_MS } from '../../protocol/model/destinations.ts'
import { integer, type Option } from '../option.ts'

/** A group counts as behind only if an unread message is this old, because clients commit offsets only every 5 s. */
export const BEHIND_MS = 10_000

/** A member counts as slow if it is this many times further behind than the others. */
const SLOW_FACTOR = 4

export const stuckSecondsOption: Option<number> = integer(
  STUCK_MS / 1000,
  { min: 0, max: 86_400 },
  'a group is stuck if one of its queues has unread messages and the same offset for so long',
)

type GroupState = 'ok' | 'idle' | 'noMembers' | 'stuck' | 'behind' | 'disabled'

/** Classifies the health of a consumer group. Undefined if too little is known. */
export function groupHealthOf(
  group: Backlog &
    Pick<GroupReport, 'isEnabled' | 'members' | 'inFlight' | 'inFlightMs'> & {
      readonly retryLag?: number | undefined
    },
  stuckMs: number,
): GroupState | undefined {
  const { ageMs, inFlight = 0, inFlightMs = 0, isEnabled, lag = 0, members, stalledMs = -1 } = group
  if (isEnabled === false) return 'disabled'
  if (!members) return undefined
  if (members.length === 0) return lag + inFlight + (group.retryLag ?? 0) > 0 ? 'noMembers' : 'idle'
  if (lag > 0 && stalledMs >= stuckMs) return 'stuck'
  if (inFlightMs >= BEHIND_MS) return 'behind'
  if (lag === 0) return 'ok'
  return (ageMs ?? BEHIND_MS) >= BEHIND_MS ? 'behind' : 'ok'
}

/** Whether a member is far behind the others. Undefined if its lag and its messages in flight are unknown. */
export function isSlow(member: MemberReport, all: readonly MemberReport[]): boolean | undefined {
  if (member.inFlightMs !== undefined) return acksMuchLater(member, all)
  if (member.queues === undefined) return undefined
  if (member.queues === 0 || member.lag === 0) return false
  if (member.ageMs === undefined) return undefined
  if (member.ageMs < BEHIND_MS) return false
  const others = all.filter((each) => each !== member && each.queues && each.lag !== undefined)
  if (others.length === 0) return false
  return (
    member.ageMs >= SLOW_FACTOR * medianOf(others.map(({ ageMs = 0 }) => ageMs)) &&
    lagPerQueue(member) >= SLOW_FACTOR * medianOf(others.map(lagPerQueue))
  )
}

/** Whether a member leaves messages unacknowledged far longer than the others. This reveals a slow pop consumer. */
function acksMuchLater(member: MemberReport, all: readonly MemberReport[]): boolean {
  const others = all.flatMap((each) => (each === member ? [] : (each.inFlightMs ?? [])))
  return others.length > 0 && (member.inFlightMs ?? 0) >= Math.max(BEHIND_MS, SLOW_FACTOR * medianOf(others))
}

/** The topics in which members have different filters, or that only some subscribe to. */
export function inconsistentTopics(members: readonly MemberReport[]): string[] {
  // Skip members without subscriptions: pull consumers declare their topics only after their first pull.
  const declared = members
    .map(({ filters = {} }) => new Map(Object.entries(filters)))
    .filter(({ size }) => size > 0)
  const topics = new Set(declared.flatMap((filters) => [...filters.keys()]))
  return [...topics].filter((topic) => new Set(declared.map((filters) => filters.get(topic))).size > 1).sort()
}

/** The age of the oldest unread message in seconds, for a table cell. */
export function lagSecondsOf({ ageMs }: Pick<Backlog, 'ageMs'>): number | undefined {
  return ageMs === undefined ? undefined : Math.floor(ageMs / 1000)
}

/** How many seconds the oldest in-flight message has been held, for a table cell. */
export function inFlightSecondsOf({ inFlightMs }: Pick<GroupReport, 'inFlightMs'>): number | undefined {
  return inFlightMs === undefined ? undefined : Math.floor(inFlightMs / 1000)
}

function lagPerQueue({ lag = 0, queues = 1 }: MemberReport): number {
  return lag / queues
}

/** Returns the median. For an even number of values, returns the lower middle one. */
function medianOf(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[(values.length - 1) >> 1] ?? 0
}
