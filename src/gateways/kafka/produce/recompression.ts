import { promisify } from 'node:util'
import { gzip, gzipSync } from 'node:zlib'
import { compressed, isPortable } from '../../../protocol/batch/batch-compression.ts'
import { BatchAt, type BatchCompression, COMPRESSIONS } from '../../../protocol/batch/batch-layout.ts'
import { withRecords } from '../../../protocol/batch/batch-rewrite.ts'
import type { AdmittedBatch } from './sent-batch.ts'

const GZIP_LEVEL_MAX = 9

/** The compression that a whole batch must get. Undefined if it is stored as it came. */
export function newCompressionOf(
  { header, policy, sent }: AdmittedBatch,
  records: Buffer,
): BatchCompression | undefined {
  const type = policy.configs.get('compression.type')
  const wanted = policy.isUncompressed ? 'none' : COMPRESSIONS.find((each) => each === type)
  if (wanted !== undefined && wanted !== header.compression) return wanted
  // such a batch would stop some consumers of its partition
  const isKept = isPortable(header.compression, sent.bytes.subarray(BatchAt.RECORDS), records.length)
  return isKept ? undefined : header.compression
}

/**
 * Returns the batch with another compression.
 * @param records those of the batch, not compressed
 */
export function recompressed(batch: AdmittedBatch, records: Buffer, compression: BatchCompression): Buffer {
  const bytes =
    compression === 'gzip' ? gzipSync(records, gzipOptionsOf(batch)) : compressed(compression, records)
  return withRecords(batch.sent.bytes, bytes, compression)
}

/** Like `recompressed`, for a large batch. gzip is slow, so it runs off the event loop. */
export async function recompressedLater(
  batch: AdmittedBatch,
  records: Buffer,
  compression: BatchCompression,
): Promise<Buffer> {
  if (compression !== 'gzip') return recompressed(batch, records, compression)
  return withRecords(batch.sent.bytes, await promisify(gzip)(records, gzipOptionsOf(batch)), compression)
}

function gzipOptionsOf({ policy }: AdmittedBatch): { level: number } {
  return { level: Math.min(Number(policy.configs.get('compression.gzip.level') ?? -1), GZIP_LEVEL_MAX) }
}
