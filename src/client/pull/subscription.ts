import type { Host } from '../../base/host.ts'
import type { ConsumeFromWhere } from '../../protocol/body/heartbeat-data.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import {
  type SubscriptionData,
  sqlSubscription,
  tagSubscription,
} from '../../protocol/model/subscription-data.ts'
import { parseTagExpression, type TagExpression } from '../../protocol/model/tag-expression.ts'
import { check, checkTopicName, isRecord, type Rule } from '../checks.ts'
import { clientErrorOf } from '../client-error.ts'
import { SqlFilter } from './sql-filter.ts'

/** Selects messages of a topic: tags separated by `||`, or an `sql` template. Default: all messages. */
export type Filter = string | SqlFilter

export const FILTER_RULE: Rule = {
  expected: 'a string of tags or sql`...`',
  accepts: (value) => typeof value === 'string' || value instanceof SqlFilter,
}

/** A topic and the filter for it. */
export interface Subscription {
  readonly topic: string
  /** Tags to compare in the client, because brokers compare only their hashes. */
  readonly filter: TagExpression
  /** The subscription as heartbeats carry it. */
  readonly data: SubscriptionData
}

/** Matches a tag that looks like a pattern, a list or SQL. Such a tag is probably a mistake, but is still valid. */
const ODD_TAG = /[*,|<>=]|&&|\s(AND|OR|IN|IS|BETWEEN)\s/

function oddTagText(tag: string): string {
  return (
    `the filter selects only messages whose tag is exactly ${JSON.stringify(tag)}. ` +
    'Separate tags by ||, use * alone for all messages, and write conditions as sql`...`'
  )
}

/** Builds a subscription from a topic and a filter. @throws ClientError invalidParameter, subscriptionParseFailed */
export function subscriptionTo(
  topic: string,
  filter: Filter | undefined,
  { clock, log }: Pick<Host, 'clock' | 'log'>,
): Subscription {
  checkTopicName(topic)
  const nowMs = clock.nowMs()
  if (filter !== undefined) check('filter', filter, FILTER_RULE)
  try {
    if (filter instanceof SqlFilter) {
      const data = sqlSubscription(topic, filter.expression, BigInt(nowMs))
      return { topic, filter: parseTagExpression(undefined), data }
    }
    const tags = parseTagExpression(filter)
    const odd = [...tags.tags].find((tag) => ODD_TAG.test(tag))
    if (odd !== undefined) log.warn({ topic, filter }, oddTagText(odd))
    return { topic, filter: tags, data: tagSubscription(topic, tags, BigInt(nowMs)) }
  } catch (error) {
    throw clientErrorOf(error)
  }
}

/**
 * Where a group starts in a queue without a committed offset: at its end, at its beginning, or at a
 * time (a Date or milliseconds since 1970).
 */
export type StartFrom = 'latest' | 'earliest' | number | { getTime(): number }

export const START_RULE: Rule = {
  expected: "'latest', 'earliest', a Date or milliseconds since 1970",
  accepts: (value) => value === 'latest' || value === 'earliest' || timestampOf(value) !== undefined,
}

/** `StartFrom` in its internal form. */
export type StartPoint =
  | { readonly at: 'latest' | 'earliest' }
  | { readonly at: 'time'; readonly timestampMs: number }

/** @param from a value that `START_RULE` accepts */
export function startPointOf(from: StartFrom): StartPoint {
  if (from === 'latest' || from === 'earliest') return { at: from }
  return { at: 'time', timestampMs: timestampOf(from) ?? 0 }
}

function timestampOf(time: unknown): number | undefined {
  const isDate = isRecord(time) && 'getTime' in time && typeof time.getTime === 'function'
  const timestampMs: unknown = isDate ? (time as { getTime(): unknown }).getTime() : time
  return typeof timestampMs === 'number' && Number.isSafeInteger(timestampMs) ? timestampMs : undefined
}

/** Returns where to start in a topic. A group's retry topic is always read from its beginning. */
export function startIn(topic: string, start: StartPoint): StartPoint {
  return isRetryTopic(topic) ? { at: 'earliest' } : start
}

/** Converts a start point to RocketMQ's form for heartbeats. */
export function consumeFromWhereOf({ at }: StartPoint): ConsumeFromWhere {
  if (at === 'time') return 'CONSUME_FROM_TIMESTAMP'
  return at === 'latest' ? 'CONSUME_FROM_LAST_OFFSET' : 'CONSUME_FROM_FIRST_OFFSET'
}
