// A stored batch is one record of the log for several offsets of its queue. Its body is a RocketMQ batch
// (`message-batch.ts`) if it has the flag NEED_UNWRAP, and otherwise a Kafka batch (`batch-layout.ts`). The message with
// the offset `queueOffset + i` has the log position `physicalOffset + i`, which no other record can have.

import type { Feature } from '../../base/release.ts'
import { byteAt, int32At, uint16At } from '../bytes/big-endian.ts'
import { BATCH_ENTRY_BYTES_MIN } from '../message/message-batch.ts'
import { SYS_FLAG_AT } from '../message/record-draft.ts'
import type { RecordScan } from '../message/record-scan.ts'
import { MessageSysFlag } from '../message/sys-flag.ts'
import { inflated } from './batch-compression.ts'
import { BATCH_MAGIC, BatchAt, type BatchCompression, BatchFlag, COMPRESSIONS } from './batch-layout.ts'

export const WHOLE_BATCHES: Feature = { name: 'whole-batches', level: 5 }

/** No batch of 1 MiB has more records, unless it is compressed. */
export const BATCH_COUNT_MAX = 131_072

/** Limit of the records of a batch without their compression. */
export const INFLATED_BYTES_MAX = 16 * 1024 * 1024

/** A batch with more bytes without its compression is unpacked in a turn of its own. */
export const QUICK_BYTES_MAX = 1024 * 1024

/** Property of a Kafka batch that has keys for the index. Without it, dispatch leaves the batch compressed. */
export const INDEXED = 'TERN_KEYS'
export const INDEXED_PROPERTY: Buffer = Buffer.from(`${INDEXED}\u00011\u0002`)

/** Returns the body for a Kafka batch. Zeros follow the batch if that is needed to give each message a position. */
export function padded(batch: Buffer, count: number): Buffer {
  return batch.length >= count ? batch : Buffer.concat([batch], count)
}

/** Whether a record may be a batch. Much faster than a `RecordScan`, which decides it. */
export function hasBatchFlag(record: Buffer): boolean {
  return (int32At(record, SYS_FLAG_AT) & MessageSysFlag.INNER_BATCH) !== 0
}

/** Returns the body of a stored batch without its padding, if that is a Kafka batch. */
export function recordBatchOf({ bodyAt, bodyEnd, buffer, count, sysFlag }: RecordScan): Buffer | undefined {
  if ((sysFlag & MessageSysFlag.NEED_UNWRAP) !== 0 || bodyEnd - bodyAt < BatchAt.RECORDS) return undefined
  const end = bodyAt + BatchAt.LEADER_EPOCH + int32At(buffer, bodyAt + BatchAt.LENGTH)
  const fits =
    count <= BATCH_COUNT_MAX &&
    byteAt(buffer, bodyAt + BatchAt.MAGIC) === BATCH_MAGIC &&
    int32At(buffer, bodyAt + BatchAt.LAST_OFFSET_DELTA) === count - 1
  return fits && end >= bodyAt + BatchAt.RECORDS && end <= bodyEnd ? buffer.subarray(bodyAt, end) : undefined
}

/** Returns the body of a stored batch, if that is a RocketMQ batch with one entry for each offset. */
export function rocketmqBatchOf({ bodyAt, bodyEnd, buffer, count, sysFlag }: RecordScan): Buffer | undefined {
  if ((sysFlag & MessageSysFlag.NEED_UNWRAP) === 0) return undefined
  let at = bodyAt
  for (let left = count; left > 0; left--) {
    if (at + BATCH_ENTRY_BYTES_MIN > bodyEnd || int32At(buffer, at) < BATCH_ENTRY_BYTES_MIN) return undefined
    at += int32At(buffer, at)
  }
  return at === bodyEnd ? buffer.subarray(bodyAt, bodyEnd) : undefined
}

/** Returns the compression of a Kafka batch that was checked when it came. */
export function batchCompressionOf(batch: Buffer): BatchCompression {
  return COMPRESSIONS[uint16At(batch, BatchAt.ATTRIBUTES) & BatchFlag.COMPRESSION_MASK] ?? 'none'
}

/**
 * Returns the records of such a batch without their compression.
 * @throws BatchFault
 */
export function recordsOf(batch: Buffer, bytesMax: number): Buffer {
  return inflated(batchCompressionOf(batch), batch.subarray(BatchAt.RECORDS), bytesMax)
}
