import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { StoreClock } from '../../../../store/append/store-clock.ts'

/** Message of an open transaction in the half topic: RocketMQ's half message. */
export interface HalfMessage {
  /** The transaction's id: the log offset of the original half message. All later copies have the same value. */
  readonly origin: number
  readonly physicalOffset: number
  readonly queueOffset: number
  /** Producer group. */
  readonly group: string
  /** The topic to which the message goes when it is committed. */
  readonly topic: string
  /** Store time by the broker's wall clock. The producer's clock may be wrong. */
  readonly storedMs: number
  /**
   * Milliseconds after `storedMs` in which the producer gets no check
   * (CHECK_IMMUNITY_TIME_IN_SECONDS); undefined: the broker's setting applies.
   */
  readonly immunityMs: number | undefined
  /** Whether this copy was made for a transaction check, so the initial wait before checks no longer applies. */
  readonly isTimeOver: boolean
  /** Number of checks sent to the producer. */
  readonly checks: number
}

const properties = new PropertyScan()

/** Reads a half message from its record; undefined if the record is not one. */
export function halfMessageOf(record: RecordScan, time: StoreClock): HalfMessage | undefined {
  if (record.topic !== SystemTopic.TRANS_HALF) return undefined
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const immunity = properties.optionalText(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS)
  const checks = Number(properties.optionalText(PropertyName.TRANSACTION_CHECK_TIMES) ?? 0) || 0
  // RocketMQ also counts copies made before the first check is due as checks. They have this property; ignore them.
  const isCheckedByRocketmq =
    checks > 0 && properties.optionalText(PropertyName.TRAN_PREPARED_QUEUE_OFFSET) === undefined
  return {
    origin: originOf(record),
    physicalOffset: record.physicalOffset,
    queueOffset: record.queueOffset,
    group: properties.optionalText(PropertyName.PGROUP) ?? '',
    topic: properties.optionalText(PropertyName.REAL_TOPIC) ?? '',
    storedMs: time.wallMs(record.storeTimestampMs),
    // As in RocketMQ, -1 means that the broker's setting applies.
    immunityMs: immunity && /^\+?\d{1,10}$/.test(immunity) ? Number(immunity) * 1000 : undefined,
    isTimeOver: record.preparedTransactionOffset > 0 || isCheckedByRocketmq,
    checks,
  }
}

/** A copy of a half message made by RocketMQ, which has no reference to the original. */
export interface RocketmqHalfCopy {
  /** Unique key, which is the same in all copies. */
  readonly uniqueKey: string
  /** Queue offset of the original half message, if RocketMQ made the copy before the first check was due. */
  readonly firstQueueOffset: number | undefined
}

/** Returns what identifies a copy made by RocketMQ; undefined for copies with a reference to the original. */
export function rocketmqHalfCopyOf(record: RecordScan): RocketmqHalfCopy | undefined {
  if (record.preparedTransactionOffset > 0) return undefined
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const uniqueKey = properties.optionalText(PropertyName.UNIQ_KEY)
  if (uniqueKey === undefined) return undefined
  const first = properties.optionalText(PropertyName.TRAN_PREPARED_QUEUE_OFFSET) ?? ''
  return { uniqueKey, firstQueueOffset: /^\d{1,15}$/.test(first) ? Number(first) : undefined }
}

/** Encodes the reference to the original message, which a copy stores in its prepared transaction offset. */
export function encodeOrigin(origin: number): number {
  return origin + 1
}

/**
 * Returns the origin (transaction identity) of a half or parked message. RocketMQ writes no references, so each of its
 * copies is a separate origin.
 */
export function originOf({ physicalOffset, preparedTransactionOffset }: RecordScan): number {
  return preparedTransactionOffset > 0 ? preparedTransactionOffset - 1 : physicalOffset
}
