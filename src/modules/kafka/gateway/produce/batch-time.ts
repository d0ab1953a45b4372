import { BatchAt, BatchFlag } from '../../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../../protocol/batch/crc32c.ts'
import { int64At, uint16At } from '../../../../protocol/bytes/big-endian.ts'

/** The batch attribute bits that a producer may set. Only brokers set the others. */
const PRODUCER_FLAGS = BatchFlag.COMPRESSION_MASK | BatchFlag.TRANSACTIONAL

/**
 * Sets a batch's max timestamp and timestamp type, as Kafka does: time searches rely on them, and some producers omit
 * them. The CRC is recomputed only if they change.
 */
export function setBatchTime(batch: Buffer, latestMs: number, isAppendTime: boolean): void {
  const sent = uint16At(batch, BatchAt.ATTRIBUTES)
  const attributes = (sent & PRODUCER_FLAGS) | (isAppendTime ? BatchFlag.APPEND_TIME : 0)
  if (attributes === sent && int64At(batch, BatchAt.MAX_TIME) === latestMs) return
  batch.writeUInt16BE(attributes, BatchAt.ATTRIBUTES)
  batch.writeBigInt64BE(BigInt(latestMs), BatchAt.MAX_TIME)
  batch.writeUInt32BE(crc32c(batch, BatchAt.ATTRIBUTES), BatchAt.CRC)
}
