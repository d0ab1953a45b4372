// The topics from which the broker has copied a record (docs/operations/security.md#who-can-read-a-message).

import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../protocol/message/sys-flag.ts'
import { tracedTopicsOf } from '../../../protocol/message/trace-record.ts'
import { HOLDING_TOPICS, hasCopies, isOfGroup } from '../../../protocol/model/copy-topics.ts'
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

/** Whether a record is in a private topic, or waits for one. No request gets it. */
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
  // a retry topic counts as an unknown origin
  if (!owner && owners.length > 0) return topic
  const source = owner ? (owner.topic ?? topic) : poppedTopicOf(group, topic)
  return isOfGroup(source) ? (propertyOf(record, PropertyName.RETRY_TOPIC) ?? source) : source
}

/**
 * Returns the topics that a copy has passed. Undefined if the first one is not known.
 * @param owners of a record in a retry topic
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
  if (HOLDING_TOPICS.has(topic)) return through(record, propertyOf(record, PropertyName.REAL_TOPIC))
  if (owners.length === 0) return statedIn(record, topic)
  return owners.flatMap((owner) =>
    owner.topic === undefined ? statedIn(record, topic) : through(record, owner.topic),
  )
}

function through(record: RecordScan, topic: string | undefined): (string | undefined)[] {
  return topic === undefined ? [] : [topic, ...statedIn(record, topic)]
}

/** The origins in the properties that count for a record of this topic. */
function statedIn(record: RecordScan, topic: string): (string | undefined)[] {
  if (!isOfGroup(topic)) return []
  const first = propertyOf(record, PropertyName.RETRY_TOPIC)
  return isDlqTopic(topic) ? [first, propertyOf(record, PropertyName.DLQ_ORIGIN_TOPIC)] : [first]
}
