import { createRequire } from 'node:module'
import { errnoOf, messageOf } from '../../errors.ts'
import { loadOptionalPackage } from './installed-package.ts'
import { decodePlainLz4, lz4Frames } from './lz4-frame.ts'
import { ZstdDecoder, type ZstdStream } from './zstd-decoder.ts'
import { zstdFrames, zstdStatedBytes } from './zstd-frame.ts'
import { zstdPackage } from './zstd-package.ts'

/** A compression that is not always available. Its methods throw the errors of their library. */
export interface OptionalCodec {
  /** @param level only the library of zstd has levels */
  compress(bytes: Buffer, level?: number): Buffer
  /** @throws Error if the data is damaged, or would exceed `bytesMax` when decompressed (`isOutputTooLarge`) */
  decompress(bytes: Buffer, bytesMax: number): Buffer
  /**
   * Fast path that decompresses common data into `target` without allocating.
   * @returns the content's size; undefined if the caller must use `decompress`
   */
  decompressInto?(bytes: Buffer, target: Buffer): number | undefined
}

/** What must be installed to use a codec. */
export const CODEC_SOURCES = {
  lz4: 'the package lz4-napi',
  snappy: 'the package snappy',
  zstd: 'Node.js 22.15 or the package @bokuweb/zstd-wasm',
} as const

/** The code with which node:zlib reports that `maxOutputLength` is exceeded. */
const OUTPUT_TOO_LARGE = 'ERR_BUFFER_TOO_LARGE'

/** The text with which the zstd package's errors end if the output is too large (ZSTD_error_dstSize_tooSmall). */
const ZSTD_FULL = 'code -70'

/** The default level of Node.js and zstd-jni. */
export const ZSTD_LEVEL = 3

/** Id of zstd's compression level parameter, ZSTD_c_compressionLevel. */
const ZSTD_LEVEL_PARAMETER = 100

/** Each frame counts as at least this much output, because node:zlib allocates a buffer of this size for it. */
const FRAME_BYTES_MIN = 16 * 1024

interface Lz4Package {
  compressFrameSync(bytes: Buffer): Buffer
  decompressFrameSync(bytes: Buffer): Buffer
}

interface SnappyPackage {
  compressSync(bytes: Buffer): Buffer
  uncompressSync(bytes: Buffer): Buffer
}

interface ZlibWithZstd {
  readonly ZstdDecompress: new () => ZstdStream
  zstdCompressSync(bytes: Buffer, options: { readonly params: Record<number, number> }): Buffer
  zstdDecompressSync(bytes: Buffer, options: { readonly maxOutputLength: number }): Buffer
}

/** Cache of the loaded codecs, filled on first use. */
const loadedCodecs = new Map<keyof typeof CODEC_SOURCES, OptionalCodec | undefined>()

/** Returns the codec. Undefined if neither Node.js nor an installed package provides it. */
export function optionalCodec(name: keyof typeof CODEC_SOURCES): OptionalCodec | undefined {
  if (!loadedCodecs.has(name))
    loadedCodecs.set(name, { lz4: lz4Codec, snappy: snappyCodec, zstd: zstdCodec }[name]())
  return loadedCodecs.get(name)
}

/** Whether a codec or node:zlib has refused data because of the size of its content. */
export function isOutputTooLarge(error: unknown): boolean {
  return errnoOf(error) === OUTPUT_TOO_LARGE
}

/** LZ4 frames in the format of lz4-java's LZ4FrameOutputStream. */
function lz4Codec(): OptionalCodec | undefined {
  const lz4 = loadOptionalPackage('lz4-napi') as Lz4Package | undefined
  if (!lz4) return undefined
  return {
    compress: (bytes) => lz4.compressFrameSync(bytes),
    decompress: frameByFrame(lz4Frames, ({ bytes, contentBytes }, bytesMax) => {
      // Check the size here, because the LZ4 package has no output limit.
      checkSize(contentBytes, bytesMax)
      return lz4.decompressFrameSync(bytes)
    }),
    decompressInto: decodePlainLz4,
  }
}

/** One block of Snappy, without a framing. It begins with the size of its content, as a varint. */
function snappyCodec(): OptionalCodec | undefined {
  const snappy = loadOptionalPackage('snappy') as SnappyPackage | undefined
  return (
    snappy && {
      compress: (bytes) => snappy.compressSync(bytes),
      decompress: (bytes, bytesMax) => {
        let size = 0
        for (let at = 0, hasMore = true; hasMore && at < 5; at++) {
          const byte = bytes.readUInt8(at)
          size += (byte & 0x7f) * 128 ** at
          hasMore = byte >= 0x80
        }
        checkSize(size, bytesMax)
        return snappy.uncompressSync(bytes)
      },
    }
  )
}

/** Zstandard frames in the format of zstd-jni's ZstdOutputStream. */
function zstdCodec(): OptionalCodec | undefined {
  const zlib: object = createRequire(import.meta.url)('node:zlib')
  if (!hasZstd(zlib)) return zstdOfPackage()
  const { zstdCompressSync, zstdDecompressSync } = zlib
  const decoder = new ZstdDecoder(() => new zlib.ZstdDecompress())
  return {
    compress: (bytes, level = ZSTD_LEVEL) =>
      // node:zlib ignores a parameter with the value -1
      zstdCompressSync(bytes, { params: { [ZSTD_LEVEL_PARAMETER]: level === -1 ? -2 : level } }),
    decompress: frameByFrame(zstdFrames, (bytes, maxOutputLength) =>
      zstdDecompressSync(bytes, { maxOutputLength }),
    ),
    decompressInto: (bytes, target) => decoder.decompressInto(bytes, target),
  }
}

function zstdOfPackage(): OptionalCodec | undefined {
  const zstd = zstdPackage()
  if (!zstd) return undefined
  return {
    compress: (bytes, level = ZSTD_LEVEL) => bufferOf(zstd.compress(bytes, level)),
    decompress: frameByFrame(zstdFrames, (bytes, bytesMax) => {
      const stated = zstdStatedBytes(bytes)
      checkSize(stated, bytesMax)
      try {
        return bufferOf(zstd.decompress(bytes, { defaultHeapSize: bytesMax }))
      } catch (cause) {
        if (stated === 0 && messageOf(cause).endsWith(ZSTD_FULL))
          throw outputTooLargeError(`more bytes than the limit of ${bytesMax}`)
        throw new Error('invalid Zstandard data', { cause })
      }
    }),
    decompressInto: (bytes, target) => {
      const [first] = zstdFrames(bytes)
      const isUsual = first?.length === bytes.length && zstdStatedBytes(bytes) <= target.length
      return isUsual ? zstd.decompressInto(bytes, target) : undefined
    },
  }
}

/** Returns a `decompress` that joins the contents of all frames, within one limit. */
function frameByFrame<Frame>(
  framesOf: (bytes: Buffer) => Iterable<Frame>,
  decompress: (frame: Frame, bytesMax: number) => Buffer,
): OptionalCodec['decompress'] {
  return (bytes, bytesMax) => {
    const contents: Buffer[] = []
    let left = bytesMax
    for (const frame of framesOf(bytes)) {
      if (left <= 0)
        throw outputTooLargeError(`more bytes or frames than the limit of ${bytesMax} bytes allows`)
      const content = decompress(frame, left)
      contents.push(content)
      left -= Math.max(content.length, FRAME_BYTES_MIN)
    }
    return contents.length === 1 ? (contents[0] as Buffer) : Buffer.concat(contents)
  }
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length)
}

function checkSize(bytes: number, bytesMax: number): void {
  if (bytes > bytesMax) throw outputTooLargeError(`${bytes} bytes, more than the limit of ${bytesMax}`)
}

function outputTooLargeError(size: string): Error {
  const error = new RangeError(`the decompressed data has ${size}`)
  return Object.assign(error, { code: OUTPUT_TOO_LARGE })
}

function hasZstd(module: object): module is ZlibWithZstd {
  return 'zstdCompressSync' in module
}
