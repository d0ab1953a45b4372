// A stored batch is one record of the log for several offsets of its queue. Its body is a RocketMQ batch
// (`message-batch.ts`) if it has the flag NEED_UNWRAP, and otherwise a Kafka batch (`batch-layout.ts`). The message with
// the offset `queueOffset + i` has the log position `physicalOffset + i`, which no other record can have.

import type { FormatFeature } from '../../base/release.ts'
import { byteAt, int32At, uint16At } from '../bytes/big-endian.ts'
import { BATCH_ENTRY_BYTES_MIN } from '../message/message-batch.ts'
import { SYS_FLAG_AT } from '../message/record-draft.ts'
import type { RecordScan } from '../message/record-scan.ts'
import { MessageSysFlag } from '../message/sys-flag.ts'
import { decompressRecords } from './batch-compression.ts'
import { BATCH_MAGIC, BatchAt, type BatchCompression, BatchFlag, COMPRESSIONS } from './batch-layout.ts'

export const WHOLE_BATCHES: FormatFeature = { name: 'whole-batches', level: 5 }

/** Maximum records per batch. No uncompressed batch of 1 MiB has more. */
export const BATCH_COUNT_MAX = 131_072

/** Maximum decompressed size of a batch's records. */
export const INFLATED_BYTES_MAX = 16 * 1024 * 1024

/** A batch with a larger decompressed size is unpacked in an event loop turn of its own. */
export const SYNC_UNPACK_BYTES_MAX = 1024 * 1024

/** Property that marks a Kafka batch with keys to index. Without it, indexing leaves the batch compressed. */
export const HAS_KEYS_PROPERTY_NAME = 'TERN_KEYS'
export const INDEXED_PROPERTY: Buffer = Buffer.from(`${HAS_KEYS_PROPERTY_NAME}\u00011\u0002`)

/** Pads a Kafka batch with zeros to one byte per message, so that each message has its own log position. */
export function padBatch(batch: Buffer, count: number): Buffer {
  return batch.length >= count ? batch : Buffer.concat([batch], count)
}

/** Fast check whether a record has the batch flag. Only a full `RecordScan` confirms that it is a batch. */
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

/** Returns the compression of a Kafka batch that was validated on arrival. */
export function batchCompressionOf(batch: Buffer): BatchCompression {
  return COMPRESSIONS[uint16At(batch, BatchAt.ATTRIBUTES) & BatchFlag.COMPRESSION_MASK] ?? 'none'
}

/**
 * Returns the decompressed records of a validated Kafka batch.
 * @throws BatchError
 */
export function recordsOf(batch: Buffer, bytesMax: number): Buffer {
  return decompressRecords(batchCompressionOf(batch), batch.subarray(BatchAt.RECORDS), bytesMax)
}
