import { deflateSync, inflateSync } from 'node:zlib'
import { MqError } from '../../base/errors.ts'
import { CODEC_SOURCES, type OptionalCodec, optionalCodec } from '../../base/host/real/optional-codecs.ts'
import { type Compression, compressionOf, MessageSysFlag } from './sys-flag.ts'

/** Default size from which on clients compress bodies. */
export const COMPRESS_BYTES_MIN = 4096

/** Compression level of RocketMQ's clients. */
const ZLIB_LEVEL = 5

/** Bits in sysFlag for the compression of a body (RocketMQ 5.x CompressionType). */
export const COMPRESSION_FLAGS = {
  zlib: MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_ZLIB,
  lz4: MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_LZ4,
  zstd: MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_ZSTD,
} as const satisfies Record<Exclude<Compression, 'none'>, number>

/** Compression that a client uses for bodies. */
export type BodyCompression = keyof typeof COMPRESSION_FLAGS

/**
 * Compresses a body like RocketMQ's clients: as a zlib stream (RFC 1950), an LZ4 frame or a Zstandard frame.
 * @throws MqError notSupported if the codec is not available
 */
export function compressBody(body: Buffer, compression: BodyCompression): Buffer {
  if (compression === 'zlib') return deflateSync(body, { level: ZLIB_LEVEL })
  return requiredCodec(compression).compress(body)
}

/**
 * Decompresses a body as specified by the sysFlag of its message.
 * @throws MqError badRecord if the data is damaged or would exceed `bytesMax`; notSupported if the
 *   codec is not available
 */
export function decompressBody(body: Buffer, sysFlag: number, bytesMax: number): Buffer {
  const compression = compressionOf(sysFlag)
  if (compression === 'none') return body
  if (compression === undefined) {
    const type = (sysFlag & MessageSysFlag.COMPRESSION_MASK) >> 8
    throw new MqError('notSupported', `unknown compression type ${type} of a message body`)
  }
  const codec = compression === 'zlib' ? undefined : requiredCodec(compression)
  try {
    return codec ? codec.decompress(body, bytesMax) : inflateSync(body, { maxOutputLength: bytesMax })
  } catch (cause) {
    const what = `could not decompress a message body of ${body.length} bytes (${compression}, at most ${bytesMax} bytes decompressed)`
    throw new MqError('badRecord', what, { cause })
  }
}

/** @throws MqError notSupported with the required package or version of Node.js */
export function requiredCodec(compression: keyof typeof CODEC_SOURCES): OptionalCodec {
  const codec = optionalCodec(compression)
  if (codec) return codec
  throw new MqError('notSupported', `${compression} compression requires ${CODEC_SOURCES[compression]}`)
}
