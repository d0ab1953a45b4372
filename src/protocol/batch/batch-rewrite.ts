import { int32At, int64At, putInt64, uint16At } from '../bytes/big-endian.ts'
import { type BatchEntry, decodeBatch, encodeBatch } from '../message/message-batch.ts'
import type { RecordScan } from '../message/record-scan.ts'
import { recordWithBody } from '../message/rewrite-record.ts'
import { compressRecords } from './batch-compression.ts'
import { BatchAt, type BatchCompression, BatchFlag, COMPRESSIONS } from './batch-layout.ts'
import { crc32c } from './crc32c.ts'
import { KafkaRecordCursor } from './kafka-record-cursor.ts'
import {
  batchCompressionOf,
  INFLATED_BYTES_MAX,
  padBatch,
  recordBatchOf,
  recordsOf,
  rocketmqBatchOf,
} from './stored-batch.ts'

const REMOVED_ENTRY: BatchEntry = { flag: 0, body: Buffer.alloc(0), propertiesBytes: Buffer.alloc(0) }

/**
 * Returns a copy of a stored batch with only some of its messages. They keep their offsets and positions.
 * @returns undefined if none is left
 * @throws BatchError
 */
export function filterBatchRecord(
  record: RecordScan,
  keeps: (queueOffset: number) => boolean,
): Buffer | undefined {
  const body = filterBatchBody(record, (index) => keeps(record.queueOffset + index))
  return body && recordWithBody(record, body)
}

function filterBatchBody(record: RecordScan, keeps: (index: number) => boolean): Buffer | undefined {
  const batch = recordBatchOf(record)
  if (batch) {
    const thinned = filterKafkaBatch(batch, keeps)
    return thinned && padBatch(thinned, record.count)
  }
  const entries = rocketmqBatchOf(record)
  if (!entries) return keeps(0) ? record.buffer.subarray(record.bodyAt, record.bodyEnd) : undefined
  const left = decodeBatch(entries).map((entry, index) =>
    entry.body.length + entry.propertiesBytes.length > 0 && keeps(index) ? entry : REMOVED_ENTRY,
  )
  return left.some((entry) => entry !== REMOVED_ENTRY) ? encodeBatch(left) : undefined
}

/**
 * Returns a Kafka batch with fewer records, compressed again. As in Kafka's compaction, the records keep their
 * offsets and sequences, and the batch its last offset.
 * @returns the batch itself if nothing changes; undefined if no record is left
 */
function filterKafkaBatch(batch: Buffer, keeps: (offsetDelta: number) => boolean): Buffer | undefined {
  const records = recordsOf(batch, INFLATED_BYTES_MAX)
  const countBefore = int32At(batch, BatchAt.COUNT)
  const walk = new KafkaRecordCursor(true).begin(records, 0, records.length, countBefore)
  const kept = Buffer.allocUnsafe(records.length)
  let [count, end, timeDeltaMax] = [0, 0, Number.NEGATIVE_INFINITY]
  while (walk.next()) {
    if (!keeps(walk.offsetDelta)) continue
    count++
    end += records.copy(kept, end, walk.end - walk.bytes, walk.end)
    timeDeltaMax = Math.max(timeDeltaMax, walk.timeDelta)
  }
  if (count === 0) return undefined
  if (count === countBefore) return batch
  const header = Buffer.from(batch.subarray(0, BatchAt.RECORDS))
  header.writeInt32BE(count, BatchAt.COUNT)
  if ((uint16At(batch, BatchAt.ATTRIBUTES) & BatchFlag.APPEND_TIME) === 0)
    putInt64(header, BatchAt.MAX_TIME, int64At(batch, BatchAt.BASE_TIME) + timeDeltaMax)
  const compression = batchCompressionOf(batch)
  return withRecords(header, compressRecords(compression, kept.subarray(0, end)), compression)
}

/** Returns a Kafka batch with the header of `model`, and records that have this compression. */
export function withRecords(model: Buffer, records: Buffer, compression: BatchCompression): Buffer {
  const batch = Buffer.concat([model.subarray(0, BatchAt.RECORDS), records])
  const flags = uint16At(batch, BatchAt.ATTRIBUTES) & ~BatchFlag.COMPRESSION_MASK
  batch.writeInt32BE(batch.length - BatchAt.LEADER_EPOCH, BatchAt.LENGTH)
  batch.writeUInt16BE(flags | COMPRESSIONS.indexOf(compression), BatchAt.ATTRIBUTES)
  batch.writeUInt32BE(crc32c(batch, BatchAt.ATTRIBUTES), BatchAt.CRC)
  return batch
}
