import { BatchAt, BatchFlag } from '../../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../../protocol/batch/crc32c.ts'
import { int64At, uint16At } from '../../../../protocol/bytes/big-endian.ts'

/** Only brokers set the other attributes. */
const PRODUCER_FLAGS = BatchFlag.COMPRESSION_MASK | BatchFlag.TRANSACTIONAL

/**
 * Gives a batch its latest time and the type of that time, as Kafka does. Searches rely on this field, and some
 * producers leave it out. Most batches have both already, and keep their CRC.
 */
export function setBatchTime(batch: Buffer, latestMs: number, isAppendTime: boolean): void {
  const sent = uint16At(batch, BatchAt.ATTRIBUTES)
  const attributes = (sent & PRODUCER_FLAGS) | (isAppendTime ? BatchFlag.APPEND_TIME : 0)
  if (attributes === sent && int64At(batch, BatchAt.MAX_TIME) === latestMs) return
  batch.writeUInt16BE(attributes, BatchAt.ATTRIBUTES)
  batch.writeBigInt64BE(BigInt(latestMs), BatchAt.MAX_TIME)
  batch.writeUInt32BE(crc32c(batch, BatchAt.ATTRIBUTES), BatchAt.CRC)
}
