import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { ZSTD_LEVEL } from '../../../../base/host/real/optional-codecs.ts'
import { compressRecords, isReadableByAll } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt, type BatchCompression, COMPRESSIONS } from '../../../../protocol/batch/batch-layout.ts'
import { withRecords } from '../../../../protocol/batch/batch-rewrite.ts'
import { ZSTD_LEVEL_MAX } from '../kafka-setting-effects.ts'
import type { AdmittedBatch } from './sent-batch.ts'

const GZIP_LEVEL_MAX = 9

/** zstd runs on the event loop, so a batch with more bytes of records gets at most the default zstd level. */
const SLOW_ZSTD_BYTES_MAX = 2 * 1024 * 1024

/** The codec with which a whole batch must be recompressed. Undefined if it is stored as it came. */
export function newCompressionOf(
  { header, policy, sent }: AdmittedBatch,
  records: Buffer,
): BatchCompression | undefined {
  const type = policy.configs.get('compression.type')
  const wanted = policy.isUncompressed ? 'none' : COMPRESSIONS.find((each) => each === type)
  if (wanted !== undefined && wanted !== header.compression) return wanted
  // Recompress an unusual encoding, because some consumers of the partition could not read it.
  const isKept = isReadableByAll(header.compression, sent.bytes.subarray(BatchAt.RECORDS), records)
  return isKept ? undefined : header.compression
}

/**
 * Returns the batch with another compression.
 * @param records the batch's uncompressed records
 */
export function recompressed(batch: AdmittedBatch, records: Buffer, compression: BatchCompression): Buffer {
  const bytes = compressRecords(compression, records, levelOf(batch, records, compression))
  return withRecords(batch.sent.bytes, bytes, compression)
}

/** Like `recompressed`, for a large batch. gzip is slow, so it runs off the event loop. */
export async function recompressedAsync(
  batch: AdmittedBatch,
  records: Buffer,
  compression: BatchCompression,
): Promise<Buffer> {
  if (compression !== 'gzip') return recompressed(batch, records, compression)
  const bytes = await promisify(gzip)(records, { level: levelOf(batch, records, compression) })
  return withRecords(batch.sent.bytes, bytes, compression)
}

/** The topic's compression level for a codec, capped. Undefined for the codec's default. */
function levelOf(
  { policy }: AdmittedBatch,
  records: Buffer,
  compression: BatchCompression,
): number | undefined {
  const level = policy.configs.get(`compression.${compression}.level`)
  if (level === undefined) return undefined
  if (compression === 'gzip') return Math.min(Number(level), GZIP_LEVEL_MAX)
  return Math.min(Number(level), records.length > SLOW_ZSTD_BYTES_MAX ? ZSTD_LEVEL : ZSTD_LEVEL_MAX)
}
