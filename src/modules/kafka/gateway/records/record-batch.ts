import {
  BATCH_MAGIC,
  BatchAt,
  type BatchCompression,
  BatchFlag,
  COMPRESSIONS,
} from '../../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../../protocol/batch/crc32c.ts'
import { int32At, int64At } from '../../../../protocol/bytes/big-endian.ts'
import type { ProducerBatch } from '../../../../protocol/message/producer-mark.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Refusal } from '../refusal.ts'

/** The header of a batch. If its producer is not idempotent, `producerId` is -1, and epoch and sequence mean nothing. */
export interface RecordBatch extends ProducerBatch {
  readonly compression: BatchCompression
  readonly baseTimeMs: number
}

/**
 * Validates and parses the header of what a producer sent to one partition, which must be exactly one batch.
 * @throws Refusal CORRUPT_MESSAGE if it may have been damaged in transit, so that the client sends it again;
 * INVALID_RECORD, UNSUPPORTED_COMPRESSION_TYPE
 */
export function readBatch(bytes: Buffer): RecordBatch {
  checkFrame(bytes)
  const attributes = bytes.readUInt16BE(BatchAt.ATTRIBUTES)
  const compression = COMPRESSIONS[attributes & BatchFlag.COMPRESSION_MASK]
  if (compression === undefined)
    throw new Refusal(
      ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
      `unknown compression ${attributes & BatchFlag.COMPRESSION_MASK}: use ${COMPRESSIONS.join(', ')}`,
    )
  if ((attributes & BatchFlag.CONTROL) !== 0) throw invalidRecord('only the broker may write control records')
  const count = int32At(bytes, BatchAt.COUNT)
  const lastDelta = int32At(bytes, BatchAt.LAST_OFFSET_DELTA)
  if (count < 1 || lastDelta !== count - 1)
    throw invalidRecord(`the batch states ${count} records, and the last offset delta ${lastDelta}`)
  const batch = {
    compression,
    count,
    baseTimeMs: int64At(bytes, BatchAt.BASE_TIME),
    producerId: Math.max(int64At(bytes, BatchAt.PRODUCER_ID), -1),
    epoch: bytes.readInt16BE(BatchAt.PRODUCER_EPOCH),
    firstSequence: int32At(bytes, BatchAt.BASE_SEQUENCE),
    isTransactional: (attributes & BatchFlag.TRANSACTIONAL) !== 0,
  }
  checkProducer(batch)
  return batch
}

function checkFrame(bytes: Buffer): void {
  if (bytes.length === 0) throw invalidRecord('the partition has no batch')
  const magic = bytes[BatchAt.MAGIC] ?? BATCH_MAGIC
  if (magic !== BATCH_MAGIC)
    throw invalidRecord(
      `the records have the format ${magic}, but only ${BATCH_MAGIC} is supported. Update the client`,
    )
  const size = bytes.length < BatchAt.RECORDS ? 0 : BatchAt.LEADER_EPOCH + int32At(bytes, BatchAt.LENGTH)
  if (size < BatchAt.RECORDS || size > bytes.length)
    throw new Refusal(ErrorCode.CORRUPT_MESSAGE, `the batch is incomplete: it has ${bytes.length} bytes`)
  if (size < bytes.length) throw invalidRecord('a request may have only one batch for each partition')
  if (crc32c(bytes, BatchAt.ATTRIBUTES, size) !== bytes.readUInt32BE(BatchAt.CRC))
    throw new Refusal(ErrorCode.CORRUPT_MESSAGE, 'the batch does not match its CRC')
}

function checkProducer({ firstSequence, isTransactional, epoch, producerId }: RecordBatch): void {
  if (producerId < 0) {
    if (isTransactional) throw invalidRecord('a transactional batch needs a producer id')
  } else if (!Number.isSafeInteger(producerId))
    throw new Refusal(ErrorCode.UNKNOWN_PRODUCER_ID, 'the producer id is not one of this broker')
  else if (epoch < 0 || firstSequence < 0)
    throw invalidRecord(
      `producer ${producerId} has sent the epoch ${epoch} and the sequence ${firstSequence}`,
    )
}

function invalidRecord(problem: string): Refusal {
  return new Refusal(ErrorCode.INVALID_RECORD, problem)
}
