// Finds the topics from which the broker has copied a record (docs/reference/operations.md#copies-of-a-message).

import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../protocol/message/sys-flag.ts'
import { tracedTopicsOf } from '../../../protocol/message/trace-record.ts'
import { HOLDING_TOPICS, hasCopies, isRetryOrDlqTopic } from '../../../protocol/model/copy-topics.ts'
import {
  isDlqTopic,
  isPrivateTopic,
  isRetryTopic,
  poppedTopicOf,
  SystemTopic,
} from '../../../protocol/model/names.ts'
import type { RetryOwner } from '../../../protocol/model/retry-owner.ts'
import type { RetryOwners } from './retry-owners.ts'
import { propertyOf } from './retry-record.ts'

/** Whether a record is in a private topic, or is a timer message for one. No request may return such a record. */
export function isPrivateRecord(record: RecordScan): boolean {
  const { topic } = record
  return isPrivateTopic(
    topic === SystemTopic.TIMER ? (propertyOf(record, PropertyName.REAL_TOPIC) ?? '') : topic,
  )
}

/**
 * Returns the RETRY_TOPIC for a group's retry or dead letter of a record. In an ordinary topic and in the retry of a pop,
 * the record's own RETRY_TOPIC comes from the producer, and is ignored.
 */
export function originalTopicOf(retryOwners: RetryOwners, record: RecordScan, group: string): string {
  const { topic } = record
  const owners = isRetryTopic(topic) ? retryOwners.ownersOf(record) : []
  const owner = owners.length === 1 ? owners[0] : owners.find((each) => each.group === group)
  // The owner is ambiguous, so return the retry topic itself, which counts as an unknown origin.
  if (!owner && owners.length > 0) return topic
  const source = owner ? (owner.topic ?? topic) : poppedTopicOf(group, topic)
  return isRetryOrDlqTopic(source) ? (propertyOf(record, PropertyName.RETRY_TOPIC) ?? source) : source
}

/**
 * Returns the topics that a copied record has passed through. Undefined if the original topic is unknown.
 * @param owners the record's owners, if it is in a retry topic
 */
export function originsOf(record: RecordScan, owners: readonly RetryOwner[]): readonly string[] | undefined {
  const origins = namedOriginsOf(record, owners).filter((topic) => topic !== undefined)
  return origins.every(hasCopies) ? undefined : origins
}

function namedOriginsOf(record: RecordScan, owners: readonly RetryOwner[]): (string | undefined)[] {
  const { bodyAt, bodyEnd, buffer, sysFlag, topic } = record
  if (topic === SystemTopic.TRACE) {
    const isCompressed = (sysFlag & MessageSysFlag.COMPRESSED) !== 0
    return isCompressed ? [] : (tracedTopicsOf(buffer.toString('utf8', bodyAt, bodyEnd)) ?? [])
  }
  if (HOLDING_TOPICS.has(topic))
    return topicAndItsOrigins(record, propertyOf(record, PropertyName.REAL_TOPIC))
  if (owners.length === 0) return originsInProperties(record, topic)
  return owners.flatMap((owner) =>
    owner.topic === undefined ? originsInProperties(record, topic) : topicAndItsOrigins(record, owner.topic),
  )
}

function topicAndItsOrigins(record: RecordScan, topic: string | undefined): (string | undefined)[] {
  return topic === undefined ? [] : [topic, ...originsInProperties(record, topic)]
}

/** Returns the origin topics named in a record's properties. They count only in retry and dead-letter topics. */
function originsInProperties(record: RecordScan, topic: string): (string | undefined)[] {
  if (!isRetryOrDlqTopic(topic)) return []
  const first = propertyOf(record, PropertyName.RETRY_TOPIC)
  return isDlqTopic(topic) ? [first, propertyOf(record, PropertyName.DLQ_ORIGIN_TOPIC)] : [first]
}
