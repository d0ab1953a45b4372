import { COPIED_FROM } from '../../../protocol/message/message-copy.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { poppedTopicOf, SystemTopic } from '../../../protocol/model/names.ts'
import type { RetryOwner } from '../../../protocol/model/retry-owner.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { ConsumerOffsets } from '../offsets/consumer-offsets.ts'
import { propertyOf, scanCheckedRecord } from './retry-record.ts'

/** Maximum number of earlier copies that are read for one retry. */
const COPIES_MAX = 64

const ANY_MESSAGE_QUERY = {
  isUniqueKey: false,
  includesDeleted: true,
  countMax: 1,
  beginMs: 0,
  endMs: Number.MAX_SAFE_INTEGER,
}

export interface TracerParts {
  readonly store: MessageStore
  readonly offsets: ConsumerOffsets
  /** Looks up messages by key (a `MessageQuery`). */
  readonly messages: {
    byKey(query: typeof ANY_MESSAGE_QUERY & { topic: string; key: string }): Promise<Buffer[]>
  }
}

/**
 * Finds the owner of a retry that does not name its group: RocketMQ or an older release wrote it, or it had no room for
 * the property.
 * @returns those of `suspects` that the evidence points to; none if there is no evidence
 * @throws the disk's error
 */
export async function traceRetry(
  { messages, offsets, store }: TracerParts,
  retry: RecordScan,
  suspects: readonly RetryOwner[],
): Promise<RetryOwner[]> {
  const first = await firstCopyOf(store, retry)
  const pullers = suspects.filter(({ topic }) => topic === undefined)
  if (first.topic === SystemTopic.SCHEDULE || first.topic === SystemTopic.TIMER) return pullers
  if (first.topic !== retry.topic)
    return suspects.filter(({ group, topic }) => topic === poppedTopicOf(group, first.topic))
  if (isDelayedRetry(first, retry.topic)) return pullers
  const isOfPop = first.preparedTransactionOffset > 0 || propertyOf(first, PropertyName.FIRST_POP_TIME)
  if (!isOfPop) {
    const origin = propertyOf(first, PropertyName.RETRY_TOPIC)
    const isRedriven = first.reconsumeTimes === 0 && propertyOf(first, COPIED_FROM) !== undefined
    if (!isRedriven || origin === undefined) return pullers
    return suspects.filter(({ group, topic = origin }) => topic === origin && offsets.find(group, origin))
  }
  const key = propertyOf(first, PropertyName.UNIQ_KEY)
  return key === undefined || !store.index ? [] : await ownersWithKey(messages, suspects, key)
}

/** Returns the candidate retry owners (`suspects`) whose topic has a message with this key. */
async function ownersWithKey(
  messages: TracerParts['messages'],
  suspects: readonly RetryOwner[],
  key: string,
): Promise<RetryOwner[]> {
  const found: RetryOwner[] = []
  for (const owner of suspects)
    if (owner.topic && (await messages.byKey({ ...ANY_MESSAGE_QUERY, topic: owner.topic, key })).length > 0)
      found.push(owner)
  return found
}

/**
 * Whether a record of the retry topic `name` came through a delay queue, as only retries of pulls do. A pop's
 * redelivery can inherit REAL_TOPIC, but also has a link to its earlier copy and a FIRST_POP_TIME.
 */
export function isDelayedRetry(record: RecordScan, name: string): boolean {
  if (propertyOf(record, PropertyName.REAL_TOPIC) !== name) return false
  return record.preparedTransactionOffset === 0 || !propertyOf(record, PropertyName.FIRST_POP_TIME)
}

/** Follows each redelivery's link to its earlier copy, until the links end or leave the retry topic. */
async function firstCopyOf(store: MessageStore, retry: RecordScan): Promise<RecordScan> {
  let copy = retry
  for (let count = 0; count < COPIES_MAX && copy.topic === retry.topic; count++) {
    const offset = copy.preparedTransactionOffset - 1
    const bytes = offset >= 0 && offset < copy.physicalOffset && (await store.search.recordAt(offset))
    const earlier = bytes ? scanCheckedRecord(bytes) : undefined
    // The link of an imported record points into another log, so the record found here may be unrelated.
    if (earlier?.bornTimestampMs !== copy.bornTimestampMs) break
    copy = earlier
  }
  return copy
}
