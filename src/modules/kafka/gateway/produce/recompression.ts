import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { ZSTD_LEVEL } from '../../../../base/host/real/optional-codecs.ts'
import { compressed, isPortable } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt, type BatchCompression, COMPRESSIONS } from '../../../../protocol/batch/batch-layout.ts'
import { withRecords } from '../../../../protocol/batch/batch-rewrite.ts'
import { ZSTD_LEVEL_MAX } from '../kafka-setting-effects.ts'
import type { AdmittedBatch } from './sent-batch.ts'

const GZIP_LEVEL_MAX = 9

/** zstd runs on the event loop, so larger records get at most its default level. */
const SLOW_ZSTD_BYTES_MAX = 2 * 1024 * 1024

/** The compression that a whole batch must get. Undefined if it is stored as it came. */
export function newCompressionOf(
  { header, policy, sent }: AdmittedBatch,
  records: Buffer,
): BatchCompression | undefined {
  const type = policy.configs.get('compression.type')
  const wanted = policy.isUncompressed ? 'none' : COMPRESSIONS.find((each) => each === type)
  if (wanted !== undefined && wanted !== header.compression) return wanted
  // such a batch would stop some consumers of its partition
  const isKept = isPortable(header.compression, sent.bytes.subarray(BatchAt.RECORDS), records)
  return isKept ? undefined : header.compression
}

/**
 * Returns the batch with another compression.
 * @param records those of the batch, not compressed
 */
export function recompressed(batch: AdmittedBatch, records: Buffer, compression: BatchCompression): Buffer {
  const bytes = compressed(compression, records, levelOf(batch, records, compression))
  return withRecords(batch.sent.bytes, bytes, compression)
}

/** Like `recompressed`, for a large batch. gzip is slow, so it runs off the event loop. */
export async function recompressedLater(
  batch: AdmittedBatch,
  records: Buffer,
  compression: BatchCompression,
): Promise<Buffer> {
  if (compression !== 'gzip') return recompressed(batch, records, compression)
  const bytes = await promisify(gzip)(records, { level: levelOf(batch, records, compression) })
  return withRecords(batch.sent.bytes, bytes, compression)
}

/** Undefined for the default of the codec. */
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
