import type { Buffers } from '../../base/buffers.ts'

const FIRST_PARTIAL_BYTES = 4096

/** The buffer for an incomplete frame doubles up to this size. Beyond it, the whole frame is allocated at once. */
const GROWN_BYTES_MAX = 64 * 1024

/** Memory for incomplete frames. */
export interface FrameMemory extends Buffers {
  /** Whether a whole frame of this size may be stored now. Default: true. */
  admits?(bytes: number): boolean
  /** Called when a frame that was stored is no longer needed. */
  handled?(): void
}

/**
 * Splits the data of a connection into frames that begin with their size. A subclass reads that size, and
 * keeps what it needs of each frame. Sizes are checked before data is stored, and the announced size alone
 * takes no memory.
 */
export abstract class FrameSplitter {
  /** The buffer that contains the current frame. */
  buffer: Buffer = EMPTY
  #chunk: Buffer = EMPTY
  #chunkAt = 0
  readonly #memory: FrameMemory
  /** The copy of the unread input that `hold` has made. */
  #savedInput: Buffer = EMPTY
  /** Buffer with the received part of an incomplete frame. */
  #partialFrame: Buffer = EMPTY
  #restBytes = 0

  constructor(memory: FrameMemory) {
    this.#memory = memory
  }

  /** Bytes to wait for before a frame's size is read. No frame is smaller. */
  protected get prefixBytes(): number {
    return 8
  }

  /**
   * Returns the size of the whole frame that begins at `at`.
   * @param knownBytes bytes received, at least `prefixBytes`. If they do not show the size, return one more
   * @throws MqError badFrame
   */
  protected abstract frameBytesAt(source: Buffer, at: number, knownBytes: number): number

  /** Called with each complete frame. It must set `buffer`. */
  protected abstract emit(buffer: Buffer, at: number, frameBytes: number): void

  /** Number of stored bytes of an incomplete frame. */
  get restBytes(): number {
    return this.#restBytes
  }

  /**
   * Sets the next chunk of the stream. Before that, `next()` must have returned false for the
   * previous chunk, or `hold` must have been called.
   */
  push(chunk: Buffer): void {
    this.#chunk = chunk
    this.#chunkAt = 0
  }

  /**
   * Moves to the next complete frame.
   * @returns false if there is none in the data received so far, or if the memory does not admit
   *   it. Then `hold` must be called, and `next` again later
   * @throws MqError badFrame if the lengths are inconsistent or exceed a limit; the rest of the
   *   stream is then unusable
   */
  next(): boolean {
    if (this.#restBytes > 0) return this.#nextFromPartial()
    if (this.#partialFrame !== EMPTY) this.#dropPartialFrame()
    const bytes = this.#chunk.length - this.#chunkAt
    if (bytes >= this.prefixBytes) {
      const frameBytes = this.frameBytesAt(this.#chunk, this.#chunkAt, bytes)
      if (bytes >= frameBytes) {
        this.emit(this.#chunk, this.#chunkAt, frameBytes)
        this.#chunkAt += frameBytes
        return true
      }
      return this.#fill(frameBytes)
    }
    return this.#fill(this.prefixBytes)
  }

  /** Like `next`, for a frame whose size the subclass knows. Until it is complete, calls must have the same size. */
  protected nextOfSize(frameBytes: number): boolean {
    if (this.#restBytes > 0) return this.#complete(frameBytes)
    if (this.#partialFrame !== EMPTY) this.#dropPartialFrame()
    if (this.#chunk.length - this.#chunkAt < frameBytes) return this.#fill(frameBytes)
    this.emit(this.#chunk, this.#chunkAt, frameBytes)
    this.#chunkAt += frameBytes
    return true
  }

  /** Moves to the next frame that ends with the byte `last`. A longer frame is cut at `bytesMax`, without that byte. */
  protected nextUntil(last: number, bytesMax: number): boolean {
    const at = this.#chunk.indexOf(last, this.#chunkAt)
    return this.nextOfSize(at < 0 ? bytesMax : Math.min(this.#restBytes + at + 1 - this.#chunkAt, bytesMax))
  }

  /** Drops bytes between two frames. @returns how many of them have not arrived yet */
  protected skip(bytes: number): number {
    if (this.#partialFrame !== EMPTY) this.#dropPartialFrame()
    const missing = Math.max(bytes - (this.#chunk.length - this.#chunkAt), 0)
    if (missing > 0) this.#dropChunk()
    else this.#chunkAt += bytes
    return missing
  }

  /** Copies the unread part of the current chunk, because the caller will overwrite the chunk. */
  hold(): void {
    if (this.#restBytes === 0 && this.#partialFrame !== EMPTY) this.#dropPartialFrame()
    const bytes = this.#chunk.length - this.#chunkAt
    if (bytes === 0) this.#dropChunk()
    else if (this.#chunk !== this.#savedInput) {
      const held = this.#memory.take(bytes)
      this.#chunk.copy(held, 0, this.#chunkAt)
      this.#dropChunk()
      this.#chunk = held
      this.#savedInput = held
    }
  }

  /** Returns a copy of the bytes after the present frame. */
  unread(): Buffer {
    return Buffer.concat([
      this.#partialFrame.subarray(0, this.#restBytes),
      this.#chunk.subarray(this.#chunkAt),
    ])
  }

  /** Forgets all data, and returns its memory. */
  clear(): void {
    this.#dropChunk()
    if (this.#partialFrame !== EMPTY) this.#dropPartialFrame()
  }

  #nextFromPartial(): boolean {
    for (let bytes = this.prefixBytes; this.#fill(bytes); ) {
      bytes = this.frameBytesAt(this.#partialFrame, 0, this.#restBytes)
      if (bytes <= this.#restBytes) return this.#complete(bytes)
    }
    return false
  }

  #complete(frameBytes: number): boolean {
    if (!this.#fill(frameBytes)) return false
    this.emit(this.#partialFrame, 0, frameBytes)
    this.#restBytes = 0
    return true
  }

  /** Copies data from the chunk until `bytes` bytes are stored. */
  #fill(bytes: number): boolean {
    const missing = bytes - this.#restBytes
    if (missing <= 0) return true
    const taken = Math.min(missing, this.#chunk.length - this.#chunkAt)
    if (taken > 0) {
      const neededBytes = this.#restBytes + taken
      if (neededBytes > this.#partialFrame.length && !this.#grow(bytes, neededBytes)) return false
      this.#chunk.copy(this.#partialFrame, this.#restBytes, this.#chunkAt, this.#chunkAt + taken)
      this.#restBytes = neededBytes
      this.#chunkAt += taken
    }
    if (taken < missing) this.#dropChunk()
    return taken === missing
  }

  /** @returns false if the memory does not admit the frame */
  #grow(frameBytes: number, neededBytes: number): boolean {
    const isWhole = neededBytes > GROWN_BYTES_MAX
    if (isWhole && this.#memory.admits?.(frameBytes) === false) return false
    const doubled = Math.min(
      Math.max(neededBytes, this.#partialFrame.length * 2, FIRST_PARTIAL_BYTES),
      GROWN_BYTES_MAX,
    )
    const grown = this.#memory.take(isWhole ? frameBytes : Math.min(frameBytes, doubled))
    if (this.#partialFrame !== EMPTY) {
      this.#partialFrame.copy(grown, 0, 0, this.#restBytes)
      this.#memory.release(this.#partialFrame)
    }
    this.#partialFrame = grown
    return true
  }

  #dropPartialFrame(): void {
    this.#memory.release(this.#partialFrame)
    this.#memory.handled?.()
    this.#partialFrame = EMPTY
    this.#restBytes = 0
    this.buffer = EMPTY
  }

  #dropChunk(): void {
    if (this.#savedInput !== EMPTY) {
      this.#memory.release(this.#savedInput)
      this.#savedInput = EMPTY
      this.buffer = EMPTY
    }
    this.#chunk = EMPTY
    this.#chunkAt = 0
  }
}

const EMPTY = Buffer.alloc(0)
