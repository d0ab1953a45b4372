import { zstdFrames, zstdStatedBytes, zstdWindowBytes } from './zstd-frame.ts'

/** Frames with a larger window are left to the caller, because the decoder keeps the memory of its largest window. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024

/** ZSTD_e_continue. */
const NO_FLUSH = 0

/** A `ZstdDecompress` of node:zlib, with the fields that its own synchronous functions use. They are not documented. */
export interface ZstdStream {
  readonly _handle?: {
    writeSync?(
      flush: number,
      source: Buffer,
      sourceAt: number,
      sourceBytes: number,
      target: Buffer,
      targetAt: number,
      targetBytes: number,
    ): void
  } | null
  /** The unused bytes of the target and of the source, after a write. */
  readonly _writeState?: Uint32Array
  readonly destroyed: boolean
  on(event: 'error', listener: () => void): unknown
  destroy(): unknown
}

/**
 * Decompresses frames with one native context. `zstdDecompressSync` creates a context and buffers for each frame, which
 * costs more than the decompression, and causes several full garbage collections per second.
 */
export class ZstdDecoder {
  readonly #create: () => ZstdStream
  #stream: ZstdStream | undefined

  constructor(create: () => ZstdStream) {
    this.#create = create
  }

  /**
   * Decompresses data that is one frame, and whose content is smaller than `target`.
   * @returns the content's size; undefined for other or damaged data, or if Node.js lacks the fields
   * @throws RangeError if the data does not begin with a complete frame
   */
  decompressInto(bytes: Buffer, target: Buffer): number | undefined {
    const [first] = zstdFrames(bytes)
    if (first?.length !== bytes.length || zstdStatedBytes(bytes) >= target.length) return undefined
    if (zstdWindowBytes(bytes) > WINDOW_BYTES_MAX) return undefined
    const stream = this.#stream ?? this.#open()
    const { _handle: handle, _writeState: unused } = stream
    if (!handle?.writeSync || !unused) return undefined
    handle.writeSync(NO_FLUSH, bytes, 0, bytes.length, target, 0, target.length)
    const roomBytes = unused[0] ?? 0
    if (!stream.destroyed && roomBytes > 0 && unused[1] === 0) return target.length - roomBytes
    // The context has failed, or is in the middle of the frame.
    stream.destroy()
    this.#stream = undefined
    return undefined
  }

  #open(): ZstdStream {
    this.#stream = this.#create()
    // The caller's own decompression meets the same error, and reports it.
    this.#stream.on('error', () => undefined)
    return this.#stream
  }
}
