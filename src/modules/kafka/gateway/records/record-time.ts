import { hasAppendTimeAt, type TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'

/** Kafka's value for a record without a time. */
export const NO_TIME = -1

/** The earliest valid record time: the start of the year 1. */
export const TIME_MS_MIN = -62_135_596_800_000

/** The latest valid record time: the end of the year 9999. RocketMQ's gRPC clients cannot get later times. */
export const TIME_MS_MAX = 253_402_300_799_999

/** Returns the time that Kafka's clients see for a message. */
export function timeOf(record: RecordScan, policy: TopicPolicy): number {
  if (hasAppendTimeAt(policy, record.queueId, record.queueOffset)) return record.storeTimestampMs
  // Check the range, because a RocketMQ producer can send any number as the time.
  return record.bornTimestampMs < TIME_MS_MIN ? NO_TIME : record.bornTimestampMs
}
