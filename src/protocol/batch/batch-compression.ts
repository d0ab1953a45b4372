import { promisify } from 'node:util'
import { gunzip, gunzipSync, gzipSync } from 'node:zlib'
import { MqError, messageOf } from '../../base/errors.ts'
import { isPortableLz4 } from '../../base/host/real/lz4-frame.ts'
import { isBeyondLimit } from '../../base/host/real/optional-codecs.ts'
import { zstdFrames, zstdWindowBytes } from '../../base/host/real/zstd-frame.ts'
import { keptBytes } from '../../base/own-memory.ts'
import { requiredCodec } from '../message/message-body.ts'
import { BatchFault } from './batch-fault.ts'
import type { BatchCompression } from './batch-layout.ts'

/**
 * Java's clients write Snappy in the framing of snappy-java: this magic, two int32 of versions, and blocks with
 * their lengths as int32. librdkafka writes one block without it.
 */
const XERIAL_MAGIC = Buffer.from('\x82SNAPPY\0', 'latin1')
const XERIAL_HEADER_BYTES = 16

/** snappy-java's blocks have at least 1 KiB of content. Each needs a call of the library. */
const BLOCK_BYTES_MIN = 1024

/** The limit of streaming decoders, as in Kafka, its Java consumer and node:zlib. The package has none. */
const ZSTD_WINDOW_BYTES_MAX = 128 * 1024 * 1024

/** Larger contents get new memory. */
const REUSED_BYTES = 1024 * 1024

/** Inflates into reused memory where the codec can. With a new buffer for each batch, garbage collection takes half of the time. */
export class Inflater {
  #memory: Buffer | undefined

  /** Like `inflated`. The result is valid until the next call. */
  inflate(compression: BatchCompression, bytes: Buffer, bytesMax: number): Buffer {
    if (compression === 'none') return bytes
    try {
      if (compression === 'gzip') return gunzipSync(bytes, { maxOutputLength: bytesMax })
      if (compression === 'snappy' && isXerial(bytes)) return ofXerial(bytes, bytesMax)
      const codec = requiredCodec(compression)
      this.#memory ??= Buffer.allocUnsafeSlow(REUSED_BYTES)
      const target = bytesMax < REUSED_BYTES ? this.#memory.subarray(0, bytesMax) : this.#memory
      const size = codec.decompressInto?.(bytes, target)
      return size === undefined ? codec.decompress(bytes, bytesMax) : target.subarray(0, size)
    } catch (error) {
      throw faultOf(error, compression, bytesMax)
    }
  }

  /** Returns a result of `inflate` in memory that does not change. */
  keep(records: Buffer): Buffer {
    return records.buffer === this.#memory?.buffer ? keptBytes(records) : records
  }
}

const inflater = new Inflater()

/**
 * Returns the records of a batch without their compression.
 * @throws BatchFault tooLarge if they have more than `bytesMax`; invalid, noCodec
 */
export function inflated(compression: BatchCompression, bytes: Buffer, bytesMax: number): Buffer {
  return inflater.keep(inflater.inflate(compression, bytes, bytesMax))
}

/**
 * The reverse of `inflated`. All clients read Snappy without a framing.
 * @throws MqError notSupported if the codec is not installed
 */
export function compressed(compression: BatchCompression, bytes: Buffer, level?: number): Buffer {
  if (compression === 'none') return bytes
  return compression === 'gzip'
    ? gzipSync(bytes, { level })
    : requiredCodec(compression).compress(bytes, level)
}

/** Like `inflated`, for a large batch. gzip is several times slower than the others, so it runs off the event loop. */
export async function inflatedLater(
  compression: BatchCompression,
  bytes: Buffer,
  bytesMax: number,
): Promise<Buffer> {
  if (compression !== 'gzip') return inflated(compression, bytes, bytesMax)
  try {
    return await promisify(gunzip)(bytes, { maxOutputLength: bytesMax, chunkSize: 256 * 1024 })
  } catch (error) {
    throw faultOf(error, compression, bytesMax)
  }
}

/**
 * Whether all consumers can read data that `inflated` has accepted. Some read only its first stream or frame.
 * @param content the result of `inflated`
 */
export function isPortable(compression: BatchCompression, bytes: Buffer, content: Buffer): boolean {
  if (compression === 'lz4') return isPortableLz4(bytes, content)
  if (compression === 'zstd') return zstdFrames(bytes).next().value?.length === bytes.length
  // a stream ends with the size of its content
  if (compression === 'gzip')
    return bytes.length >= 4 && bytes.readUInt32LE(bytes.length - 4) === content.length
  if (compression !== 'snappy' || !isXerial(bytes)) return true
  let at = XERIAL_HEADER_BYTES
  // the magic of another stream looks like a length beyond the end
  while (at < bytes.length) at += 4 + bytes.readUInt32BE(at)
  return at === bytes.length
}

/**
 * Checks new data that `inflated` has accepted.
 * @throws BatchFault invalid
 */
export function checkZstdWindows(bytes: Buffer): void {
  for (const frame of zstdFrames(bytes)) {
    const windowBytes = zstdWindowBytes(frame)
    if (windowBytes > ZSTD_WINDOW_BYTES_MAX)
      throw new BatchFault(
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

function ofXerial(bytes: Buffer, bytesMax: number): Buffer {
  const codec = requiredCodec('snappy')
  const blocks: Buffer[] = []
  let left = bytesMax
  for (let at = XERIAL_HEADER_BYTES; at < bytes.length; ) {
    // another stream may follow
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

function faultOf(error: unknown, compression: BatchCompression, bytesMax: number): BatchFault {
  if (error instanceof MqError) return new BatchFault('noCodec', error.message)
  if (isBeyondLimit(error))
    return new BatchFault(
      'tooLarge',
      `the batch has more than ${bytesMax} bytes without its compression: send it in parts`,
    )
  // the CRC is right, so the client would send the same again
  return new BatchFault('invalid', `the batch is not valid ${compression}: ${messageOf(error)}`)
}
