import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import type { Contradiction, ContradictionKind } from '../../../protocol/body/consumer-connection.ts'
import type { ConsumerData } from '../../../protocol/body/heartbeat-data.ts'
import { crc32Of } from '../../../protocol/bytes/crc32.ts'
import { isRetryTopic } from '../../../protocol/model/names.ts'
import { ExpressionType, type SubscriptionData } from '../../../protocol/model/subscription-data.ts'
import { SUBSCRIBE_ALL } from '../../../protocol/model/tag-expression.ts'
import type { ClientChannel } from './client-channel.ts'

/**
 * How long a silent connection counts as a second member with the same id. Clients send a heartbeat every 30 s, and
 * after a reconnect the old connection may still look open.
 */
const HEARTBEAT_MS_MAX = 45_000

/** Names and filters longer than this are truncated in warnings and reports. */
const SHOWN_LENGTH_MAX = 200

/** A filter with more tags is compared by a checksum, which needs no sorting. */
const LISTED_TAGS_MAX = 1000

/** Characters of a filter that are read in one step. */
const FILTER_CHARS_PER_STEP = 4096

/** What one member has declared in its heartbeats. */
export interface Declaration extends Omit<ConsumerData, 'subscriptionDataSet' | 'groupName' | 'unitMode'> {
  /** Filters by topic, without retry topics. Filters with the same tags have the same text. */
  readonly filters: ReadonlyMap<string, string>
}

/** A member of a group, on one connection. */
export interface DeclaredMember {
  readonly client: {
    readonly clientId: string
    readonly address: string
    readonly isRelayed?: boolean
    readonly channel: ClientChannel
  }
  readonly declaration: Declaration
  readonly heartbeatMs: number
}

type Comparison = (one: Declaration, other: Declaration) => readonly [string, string] | undefined

const CONSUMER_TYPE_TEXTS = {
  CONSUME_ACTIVELY: 'a pull',
  CONSUME_PASSIVELY: 'a push',
  CONSUME_POP: 'a pop',
} as const

/** Each comparison returns a description of both members' settings if they differ. */
const comparisons: readonly (readonly [ContradictionKind, Comparison])[] = [
  ['topics', differentTopics],
  ['filter', differentFilters],
  ['model', compareByText(({ messageModel }) => `is in ${messageModel.toLowerCase()} mode`)],
  ['type', compareByText(({ consumeType }) => `is ${CONSUMER_TYPE_TEXTS[consumeType]} consumer`)],
  ['start', compareByText(({ consumeFromWhere }) => `starts new queues with ${consumeFromWhere}`)],
]

/** Extracts a member's settings from a heartbeat. @param filters the previous ones, if a V2 heartbeat omits them */
export function* declarationOf(data: ConsumerData, filters?: Declaration['filters']): Steps<Declaration> {
  const { consumeFromWhere, consumeType, messageModel, subscriptionDataSet } = data
  return {
    consumeFromWhere,
    consumeType,
    messageModel,
    filters: filters ?? (yield* filtersOf(subscriptionDataSet)),
  }
}

function* filtersOf(subscriptions: readonly SubscriptionData[]): Steps<Declaration['filters']> {
  const filters = new Map<string, string>()
  for (const each of subscriptions) {
    if (!isRetryTopic(each.topic)) filters.set(each.topic, yield* filterText(each))
    yield
  }
  return filters
}

/** Formats a member's subscriptions, such as `orders(A || B), payments(*)`. */
export function subscriptionsText({ filters }: Declaration): string {
  const all = [...filters].map(([topic, filter]) => `${shortened(topic)}(${shortened(filter)})`)
  return all.toSorted().join(', ')
}

/** Returns the conflicts between the members of a group: one pair of members for each kind of conflict. */
export function contradictionsOf(members: readonly DeclaredMember[], nowMs: number): Contradiction[] {
  // Skip members without subscriptions: pull consumers declare topics only after their first pull.
  const declared = members.filter(({ declaration }) => declaration.filters.size > 0)
  const first = declared.find((member) => !isPopper(member)) ?? declared[0] ?? members[0]
  if (!first) return []
  const found: Contradiction[] = []
  for (const [kind, compare] of comparisons)
    for (const other of members) {
      const does =
        other === first || isHarmless(kind, first, other)
          ? undefined
          : compare(first.declaration, other.declaration)
      if (!does) continue
      found.push({ kind, text: `${nameOf(first)} ${does[0]}, but ${nameOf(other)} ${does[1]}` })
      break
    }
  return [...found, ...duplicateClientIdOf(members, nowMs)]
}

function isPopper({ client }: DeclaredMember): boolean {
  return client.channel.popper !== undefined
}

/** Whether a difference is harmless: pop-only members have no start position and no queues to leave unread. */
function isHarmless(kind: ContradictionKind, one: DeclaredMember, other: DeclaredMember): boolean {
  if (kind === 'topics') return isPopper(one) && isPopper(other)
  return (kind === 'type' || kind === 'start') && (isPopper(one) || isPopper(other))
}

function duplicateClientIdOf(members: readonly DeclaredMember[], nowMs: number): Contradiction[] {
  const addresses = new Map<string, string>()
  for (const { client, heartbeatMs } of members) {
    // Skip relayed connections: a Raft group's client reaches the leader directly and through each other member.
    if (client.isRelayed || client.channel.popper || nowMs - heartbeatMs > HEARTBEAT_MS_MAX) continue
    const other = addresses.get(client.clientId)
    if (other !== undefined) {
      const text = `the members at ${other} and ${client.address} have the same client id, ${shortened(client.clientId)}`
      return [{ kind: 'clientId', text }]
    }
    addresses.set(client.clientId, client.address)
  }
  return []
}

function differentTopics(one: Declaration, other: Declaration): ReturnType<Comparison> {
  if (other.filters.size === 0) return undefined
  for (const topic of one.filters.keys())
    if (!other.filters.has(topic)) return [`subscribes to ${shortened(topic)}`, 'does not']
  for (const topic of other.filters.keys())
    if (!one.filters.has(topic)) return [`does not subscribe to ${shortened(topic)}`, 'does']
  return undefined
}

function differentFilters(one: Declaration, other: Declaration): ReturnType<Comparison> {
  for (const [topic, filter] of one.filters) {
    const second = other.filters.get(topic) ?? filter
    if (second !== filter)
      return [`filters ${shortened(topic)} by "${shortened(filter)}"`, `filters it by "${shortened(second)}"`]
  }
  return undefined
}

function compareByText(textOf: (declaration: Declaration) => string): Comparison {
  return (one, other) => (textOf(one) === textOf(other) ? undefined : [textOf(one), textOf(other)])
}

function* filterText({ expressionType, subString }: SubscriptionData): Steps<string> {
  if (expressionType === ExpressionType.SQL92) return `SQL92: ${subString.trim()}`
  if (subString === SUBSCRIBE_ALL) return SUBSCRIBE_ALL
  const tags = new Set<string>()
  for (let at = 0; at < subString.length; ) {
    if (at > 0) yield
    const separator = subString.indexOf('||', at + FILTER_CHARS_PER_STEP)
    const end = separator < 0 ? subString.length : separator
    for (const tag of subString.slice(at, end).split('||')) tags.add(tag.trim())
    at = end + 2
  }
  tags.delete('')
  if (tags.size <= LISTED_TAGS_MAX) return [...tags].sort().join(' || ') || SUBSCRIBE_ALL
  let checksum = 0
  yield* forEachInSteps(tags, (tag) => {
    checksum = (checksum + crc32Of(Buffer.from(tag))) >>> 0
  })
  return `${tags.size} tags with the checksum ${checksum}`
}

function nameOf({ client }: DeclaredMember): string {
  return `${shortened(client.clientId)} at ${client.address}`
}

function shortened(text: string): string {
  return text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}…` : text
}
