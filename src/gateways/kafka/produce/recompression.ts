import { promisify } from 'node:util'
import { gzip, gzipSync } from 'node:zlib'
import { isPortableLz4 } from '../../../base/host/real/lz4-frame.ts'
import { compressed } from '../../../protocol/batch/batch-compression.ts'
import {
  BatchAt,
  type BatchCompression,
  BatchFlag,
  COMPRESSIONS,
} from '../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../protocol/batch/crc32c.ts'
import type { AdmittedBatch } from './sent-batch.ts'

const GZIP_LEVEL_MAX = 9

/** The compression that a whole batch must get. Undefined if it is stored as it came. */
export function newCompressionOf({ header, policy, sent }: AdmittedBatch): BatchCompression | undefined {
  const type = policy.configs.get('compression.type')
  const wanted = policy.isUncompressed ? 'none' : COMPRESSIONS.find((each) => each === type)
  if (wanted !== undefined && wanted !== header.compression) return wanted
  // such a batch would stop each Java consumer of its partition
  return header.compression === 'lz4' && !isPortableLz4(sent.bytes.subarray(BatchAt.RECORDS))
    ? 'lz4'
    : undefined
}

/**
 * Returns the batch with another compression.
 * @param records those of the batch, not compressed
 */
export function recompressed(batch: AdmittedBatch, records: Buffer, compression: BatchCompression): Buffer {
  const bytes =
    compression === 'gzip' ? gzipSync(records, gzipOptionsOf(batch)) : compressed(compression, records)
  return withRecords(batch, bytes, compression)
}

/** Like `recompressed`, for a large batch. gzip is slow, so it runs off the event loop. */
export async function recompressedLater(
  batch: AdmittedBatch,
  records: Buffer,
  compression: BatchCompression,
): Promise<Buffer> {
  if (compression !== 'gzip') return recompressed(batch, records, compression)
  return withRecords(batch, await promisify(gzip)(records, gzipOptionsOf(batch)), compression)
}

function gzipOptionsOf({ policy }: AdmittedBatch): { level: number } {
  return { level: Math.min(Number(policy.configs.get('compression.gzip.level') ?? -1), GZIP_LEVEL_MAX) }
}

function withRecords({ sent }: AdmittedBatch, bytes: Buffer, compression: BatchCompression): Buffer {
  const batch = Buffer.concat([sent.bytes.subarray(0, BatchAt.RECORDS), bytes])
  const flags = batch.readUInt16BE(BatchAt.ATTRIBUTES) & ~BatchFlag.COMPRESSION_MASK
  batch.writeInt32BE(batch.length - BatchAt.LEADER_EPOCH, BatchAt.LENGTH)
  batch.writeUInt16BE(flags | COMPRESSIONS.indexOf(compression), BatchAt.ATTRIBUTES)
  batch.writeUInt32BE(crc32c(batch, BatchAt.ATTRIBUTES), BatchAt.CRC)
  return batch
}
