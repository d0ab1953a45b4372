import { type Buffers, NEW_BUFFERS } from '../../base/buffers.ts'

/** Part of the log's tail in memory: bytes of one CommitLog file, from `base` on. */
export interface TailChunk {
  /** The chunk's memory. `TailMemory.onSynced` can replace it with another buffer after a datasync. */
  buffer: Buffer
  /** Log offset of its first byte. */
  readonly base: number
  /** Bytes in use. */
  used: number
}

/** Default size of a chunk, if the memory has room for several. A larger message gets a chunk of its own. */
export const TAIL_CHUNK_BYTES = 1024 * 1024

/** Number of free chunks that may always be kept for reuse, because a datasync frees many at once. */
const SPARE_CHUNKS_KEPT = 16

/**
 * The newest bytes of the log, as a list of chunks. Messages are encoded here, written to disk from
 * here, and read from here by consumers without a backlog. Bytes that the device does not have yet
 * are always here, because the files may lose them when a datasync fails.
 *
 * Memory is allocated as needed. Beyond `bytesMax`, only bytes that are not durable are kept.
 */
export class TailMemory {
  readonly #bytesMax: number
  readonly #chunkBytes: number
  /** The chunks, oldest first. They are contiguous in the log, except for the unused end of a log file. */
  readonly #chunks: TailChunk[] = []
  #bytes = 0
  readonly #spareBuffers: Buffer[] = []
  readonly #largeBuffers: Buffers

  /** @param large pool that provides the chunks for large messages */
  constructor(bytesMax: number, large: Buffers = NEW_BUFFERS) {
    this.#largeBuffers = large
    this.#bytesMax = bytesMax
    this.#chunkBytes = Math.min(TAIL_CHUNK_BYTES, Math.ceil(bytesMax / 2))
  }

  get newest(): TailChunk | undefined {
    return this.#chunks.at(-1)
  }

  /** Total size of all chunks. */
  get bytes(): number {
    return this.#bytes
  }

  /**
   * Begins a chunk at log offset `base` with room for at least `bytes`.
   * @param durableEnd log offset up to which the device has the bytes: only chunks before it may be
   *   dropped
   */
  begin(base: number, bytes: number, durableEnd: number): TailChunk {
    const capacity = Math.max(bytes, this.#chunkBytes)
    const buffer = capacity > this.#chunkBytes ? this.#largeBuffers.take(capacity) : this.#spareBuffers.pop()
    // Choose the buffer before `adopt` drops chunks, because the next record may be copied from a dropped chunk.
    return this.adopt(base, buffer ?? Buffer.allocUnsafeSlow(capacity), durableEnd)
  }

  /** Lends a buffer of at least this size. It must go to `adopt` or to `takeBack`. */
  lend(bytes: number): Buffer {
    return this.#largeBuffers.take(Math.max(bytes, this.#chunkBytes + 1))
  }

  takeBack(buffer: Buffer): void {
    this.#largeBuffers.release(buffer)
  }

  /** Starts a new chunk at log offset `base`, with a buffer that `lend` has returned. */
  adopt(base: number, buffer: Buffer, durableEnd: number): TailChunk {
    this.#evictDurableChunks(durableEnd, this.#chunkBytes)
    const chunk = { buffer, base, used: 0 }
    this.#chunks.push(chunk)
    this.#bytes += buffer.length
    return chunk
  }

  /**
   * Called when the log is synced up to `durableEnd`. Drops the chunks that were kept only until then.
   *
   * While more bytes wait for the next datasync, all of these chunks are reused. New ones would cost page faults, and
   * V8 would mark its whole heap again and again to free the old ones.
   */
  onSynced(durableEnd: number): void {
    const spares = this.#spareBuffers
    const before = spares.length
    this.#evictDurableChunks(durableEnd, 0)
    const { newest } = this
    const isBusy = newest !== undefined && newest.base + newest.used > durableEnd
    const needed = isBusy ? 2 * (spares.length - before) : 0
    spares.length = Math.min(spares.length, Math.max(needed, SPARE_CHUNKS_KEPT))
    this.#releaseBurstMemory(durableEnd)
  }

  /** Moves durable large messages out of the temporary memory of a burst, so that this memory can be freed. */
  #releaseBurstMemory(durableEnd: number): void {
    const large = this.#largeBuffers
    for (let i = this.#chunks.length - 1; i >= 0; i--) {
      const chunk = this.#chunks[i] as TailChunk
      const { base, buffer, used } = chunk
      if (buffer.length <= this.#chunkBytes) continue
      if (base + used > durableEnd) return
      if (!large.isFleeting?.(buffer)) continue
      const moved = large.take(buffer.length)
      if (large.isFleeting(moved)) {
        large.release(moved)
        return
      }
      buffer.copy(moved, 0, 0, used)
      chunk.buffer = moved
      this.#bytes += moved.length - buffer.length
      large.release(buffer)
    }
  }

  /** Returns the chunk that contains the byte at this log offset. */
  find(offset: number): TailChunk | undefined {
    if (offset < (this.#chunks[0]?.base ?? 0)) return undefined
    for (let i = this.#chunks.length - 1; i >= 0; i--) {
      const chunk = this.#chunks[i] as TailChunk
      if (chunk.base <= offset) return offset < chunk.base + chunk.used ? chunk : undefined
    }
    return undefined
  }

  /** Returns the chunks with bytes between two log offsets, oldest first. */
  between(from: number, end: number): TailChunk[] {
    // Search backwards, because usually only the newest chunk matches.
    let first = this.#chunks.length
    for (let chunk = this.newest; chunk && chunk.base + chunk.used > from; chunk = this.#chunks[first - 1])
      first--
    return this.#chunks.slice(first).filter(({ base }) => base < end)
  }

  /** Removes everything from `offset` on. */
  rollBack(offset: number): void {
    let newest = this.newest
    while (newest && newest.base >= offset && this.#chunks.length > 1) {
      this.#chunks.pop()
      this.#onChunkDropped(newest)
      newest = this.newest
    }
    if (newest && newest.base > offset) this.clear()
    else if (newest) newest.used = Math.min(newest.used, Math.max(0, offset - newest.base))
  }

  clear(): void {
    for (const chunk of this.#chunks.splice(0)) this.#onChunkDropped(chunk)
  }

  #onChunkDropped({ buffer }: TailChunk): void {
    this.#bytes -= buffer.length
    if (buffer.length > this.#chunkBytes) this.#largeBuffers.release(buffer)
  }

  /**
   * Drops the oldest durable chunks until `roomBytes` more fit. With 0, keeps the newest chunk for further messages.
   */
  #evictDurableChunks(durableEnd: number, roomBytes: number): void {
    for (;;) {
      const oldest = this.#chunks[0]
      if (!oldest || this.#bytes + roomBytes <= this.#bytesMax) return
      if (roomBytes === 0 && this.#chunks.length === 1) return
      if (oldest.base + oldest.used > durableEnd) return
      this.#chunks.shift()
      this.#onChunkDropped(oldest)
      if (oldest.buffer.length === this.#chunkBytes) this.#spareBuffers.push(oldest.buffer)
    }
  }
}
