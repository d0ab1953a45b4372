import { promisify } from 'node:util'
import { gunzip, gunzipSync, gzipSync } from 'node:zlib'
import { MqError, messageOf } from '../../base/errors.ts'
import { isPortableLz4 } from '../../base/host/real/lz4-frame.ts'
import { isOutputTooLarge } from '../../base/host/real/optional-codecs.ts'
import { zstdFrames, zstdWindowBytes } from '../../base/host/real/zstd-frame.ts'
import { unpooledCopy } from '../../base/own-memory.ts'
import { requiredCodec } from '../message/message-body.ts'
import { BatchError } from './batch-error.ts'
import type { BatchCompression } from './batch-layout.ts'

/**
 * Java's clients write Snappy in the framing of snappy-java: this magic, two int32 of versions, and blocks with
 * their lengths as int32. librdkafka writes one block without it.
 */
const XERIAL_MAGIC = Buffer.from('\x82SNAPPY\0', 'latin1')
const XERIAL_HEADER_BYTES = 16

/** Each Snappy block counts as at least this size toward the size limit, because each block costs a library call. */
const BLOCK_BYTES_MIN = 1024

/** Maximum zstd window size, as in Kafka and node:zlib. Checked here, because the npm zstd package has no limit. */
const ZSTD_WINDOW_BYTES_MAX = 128 * 1024 * 1024

/** Size of the reused output buffer. Larger batches get new memory. */
const REUSED_BYTES = 1024 * 1024

/**
 * Decompresses batches into a reused buffer where the codec can. With a new buffer for each batch, garbage collection
 * takes half of the time.
 */
export class Inflater {
  #outputBuffer: Buffer | undefined

  /** Like `decompressRecords`, but the result is valid only until the next call. */
  inflate(compression: BatchCompression, bytes: Buffer, bytesMax: number): Buffer {
    if (compression === 'none') return bytes
    try {
      if (compression === 'gzip') return gunzipSync(bytes, { maxOutputLength: bytesMax })
      if (compression === 'snappy' && isXerial(bytes)) return decompressXerial(bytes, bytesMax)
      const codec = requiredCodec(compression)
      this.#outputBuffer ??= Buffer.allocUnsafeSlow(REUSED_BYTES)
      const target = bytesMax < REUSED_BYTES ? this.#outputBuffer.subarray(0, bytesMax) : this.#outputBuffer
      const size = codec.decompressInto?.(bytes, target)
      return size === undefined ? codec.decompress(bytes, bytesMax) : target.subarray(0, size)
    } catch (error) {
      throw batchErrorOf(error, compression, bytesMax)
    }
  }

  /** Copies a result of `inflate` if it is in the reused buffer, so that it stays valid. */
  copyIfReused(records: Buffer): Buffer {
    return records.buffer === this.#outputBuffer?.buffer ? unpooledCopy(records) : records
  }
}

const inflater = new Inflater()

/**
 * Decompresses the records of a batch.
 * @throws BatchError tooLarge if they have more than `bytesMax`; invalid, noCodec
 */
export function decompressRecords(compression: BatchCompression, bytes: Buffer, bytesMax: number): Buffer {
  return inflater.copyIfReused(inflater.inflate(compression, bytes, bytesMax))
}

/**
 * Compresses the records of a batch. Snappy gets no framing, which all clients can read.
 * @throws MqError notSupported if the codec is not installed
 */
export function compressRecords(compression: BatchCompression, bytes: Buffer, level?: number): Buffer {
  if (compression === 'none') return bytes
  return compression === 'gzip'
    ? gzipSync(bytes, { level })
    : requiredCodec(compression).compress(bytes, level)
}

/** Like `decompressRecords`, for a large batch. gzip is several times slower, so it runs off the event loop. */
export async function decompressRecordsAsync(
  compression: BatchCompression,
  bytes: Buffer,
  bytesMax: number,
): Promise<Buffer> {
  if (compression !== 'gzip') return decompressRecords(compression, bytes, bytesMax)
  try {
    return await promisify(gunzip)(bytes, { maxOutputLength: bytesMax, chunkSize: 256 * 1024 })
  } catch (error) {
    throw batchErrorOf(error, compression, bytesMax)
  }
}

/**
 * Whether all consumers can read this valid compressed data. Some read only its first stream or frame.
 * @param content the decompressed data
 */
export function isReadableByAll(compression: BatchCompression, bytes: Buffer, content: Buffer): boolean {
  if (compression === 'lz4') return isPortableLz4(bytes, content)
  if (compression === 'zstd') return zstdFrames(bytes).next().value?.length === bytes.length
  // A single gzip stream ends with the size of the whole content.
  if (compression === 'gzip')
    return bytes.length >= 4 && bytes.readUInt32LE(bytes.length - 4) === content.length
  if (compression !== 'snappy' || !isXerial(bytes)) return true
  let at = XERIAL_HEADER_BYTES
  // Step through the Snappy blocks. A second stream's magic reads as a huge length, and so overshoots the end.
  while (at < bytes.length) at += 4 + bytes.readUInt32BE(at)
  return at === bytes.length
}

/**
 * Checks that the zstd frames of a new, valid batch need no oversized window.
 * @throws BatchError invalid
 */
export function checkZstdWindows(bytes: Buffer): void {
  for (const frame of zstdFrames(bytes)) {
    const windowBytes = zstdWindowBytes(frame)
    if (windowBytes > ZSTD_WINDOW_BYTES_MAX)
      throw new BatchError(
        'invalid',
        `the batch has a zstd window of ${windowBytes} bytes, more than ${ZSTD_WINDOW_BYTES_MAX}: use a smaller one`,
      )
  }
}

function isXerial(bytes: Buffer, at = 0): boolean {
  return (
    bytes.length - at >= XERIAL_HEADER_BYTES &&
    XERIAL_MAGIC.compare(bytes, at, at + XERIAL_MAGIC.length) === 0
  )
}

function decompressXerial(bytes: Buffer, bytesMax: number): Buffer {
  const codec = requiredCodec('snappy')
  const blocks: Buffer[] = []
  let left = bytesMax
  for (let at = XERIAL_HEADER_BYTES; at < bytes.length; ) {
    // Skip the header at the start of each concatenated snappy-java stream.
    if (isXerial(bytes, at)) {
      at += XERIAL_HEADER_BYTES
      continue
    }
    const end = at + 4 + bytes.readUInt32BE(at)
    if (end > bytes.length) throw new RangeError('unexpected end of the compressed data')
    const block = codec.decompress(bytes.subarray(at + 4, end), left)
    blocks.push(block)
    left -= Math.max(block.length, BLOCK_BYTES_MIN)
    at = end
  }
  return blocks.length === 1 ? (blocks[0] as Buffer) : Buffer.concat(blocks)
}

function batchErrorOf(error: unknown, compression: BatchCompression, bytesMax: number): BatchError {
  if (error instanceof MqError) return new BatchError('noCodec', error.message)
  if (isOutputTooLarge(error))
    return new BatchError(
      'tooLarge',
      `the batch has more than ${bytesMax} bytes without its compression: send it in parts`,
    )
  // Report the batch as invalid, not as corrupt: its CRC is right, so a retry would send the same bytes.
  return new BatchError('invalid', `the batch is not valid ${compression}: ${messageOf(error)}`)
}
