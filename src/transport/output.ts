import type { Buffers } from '../base/buffers.ts'
import { clearList } from '../base/clear-list.ts'
import type { Connection } from '../base/host.ts'
import { HUGE_BUFFER_BYTES, LARGE_BUFFER_BYTES, SMALL_BUFFER_BYTES } from './buffer-pool.ts'

/** Minimum size of a write that is sent without copying. For smaller ones, a copy is cheaper than an extra write. */
export const UNCOPIED_BYTES_MIN = 128 * 1024

interface OutputPart {
  readonly bytes: Buffer
  /** The pooled buffer to release once the kernel has accepted this part. Undefined for the caller's own memory. */
  readonly buffer: Buffer | undefined
}

/**
 * A connection's output. It collects the bytes of a turn, and sends them at its end with one write per buffer. Buffers
 * return to the pool when the kernel has accepted their bytes, which saves garbage collection.
 */
export class Output implements Buffers {
  /** Buffer for the next bytes, after `reserve`. */
  buffer: Buffer = NONE
  /** End of the bytes in `buffer`. Writers advance it. */
  at = 0
  readonly #pool: Buffers
  /** The completed parts that precede `buffer`, in order. */
  readonly #completedParts: OutputPart[] = []
  #completedBytes = 0
  /** Sent parts that the kernel has not accepted yet. */
  readonly #unsent: OutputPart[] = []
  #unsentBytes = 0
  /** Number of queued output parts that point to the caller's memory (`appendUncopied`) instead of a copy. */
  #uncopiedCount = 0

  constructor(pool: Buffers) {
    this.#pool = pool
  }

  /** Number of bytes that wait for the end of the turn. */
  get bytes(): number {
    return this.#completedBytes + this.at
  }

  /** Number of bytes in sent buffers that have not returned to the pool. */
  get lentBytes(): number {
    return this.#unsentBytes
  }

  /** Makes sure that `buffer` has room for this many bytes after `at`. */
  reserve(bytes: number): void {
    const { at, buffer } = this
    if (at + bytes <= buffer.length) return
    if (buffer.length === SMALL_BUFFER_BYTES && at + bytes <= LARGE_BUFFER_BYTES) {
      // Move to a large buffer, because copying a few bytes is cheaper than a second write.
      this.buffer = this.#pool.take(LARGE_BUFFER_BYTES)
      buffer.copy(this.buffer, 0, 0, at)
      this.#pool.release(buffer)
      return
    }
    this.#endBuffer()
    // If a large buffer has filled up, more responses usually follow, so take a huge one to send them in one write.
    this.buffer = this.#pool.take(
      buffer.length < LARGE_BUFFER_BYTES ? bytes : Math.max(bytes, HUGE_BUFFER_BYTES),
    )
  }

  append(bytes: Buffer, from = 0, end: number = bytes.length): void {
    this.reserve(end - from)
    this.at += bytes.copy(this.buffer, this.at, from, end)
  }

  /** Lends a buffer in which the caller builds bytes to send without a copy (`appendUncopied`). */
  take(bytes: number): Buffer {
    return this.#pool.take(bytes)
  }

  /** Appends bytes without copying. @param bytes in unreleased memory from `take`. They must not change afterwards */
  appendUncopied(bytes: Buffer): void {
    this.#endBuffer()
    this.#completedParts.push({ bytes, buffer: undefined })
    this.#completedBytes += bytes.length
    this.#uncopiedCount++
  }

  /** Takes back memory from `take`. It is reused when the kernel has accepted all uncopied bytes. */
  release(buffer: Buffer): void {
    if (this.#uncopiedCount === 0) this.#pool.release(buffer)
    else (this.#completedParts.length > 0 ? this.#completedParts : this.#unsent).push({ bytes: NONE, buffer })
  }

  /** Passes all buffers to the connection. */
  flush(connection: Pick<Connection, 'write'>): void {
    for (const { buffer, bytes } of this.#completedParts) this.#write(connection, bytes, buffer)
    clearList(this.#completedParts)
    this.#completedBytes = 0
    const { buffer, at } = this
    this.buffer = NONE
    this.at = 0
    if (at > 0) this.#write(connection, buffer.subarray(0, at), buffer)
    else if (buffer.length > 0) this.#pool.release(buffer)
  }

  /** Called when the kernel has accepted all but the last `bufferedBytes`. */
  drained(bufferedBytes = 0): void {
    let count = 0
    for (const { buffer, bytes } of this.#unsent) {
      if (this.#unsentBytes - bytes.length < bufferedBytes) break
      this.#unsentBytes -= bytes.length
      this.#onPartAccepted(buffer)
      count++
    }
    if (count > 0) this.#unsent.splice(0, count)
  }

  /** Returns all buffers to the pool, after the connection is closed. */
  discard(): void {
    this.flush({ write: () => true })
    this.drained()
  }

  #endBuffer(): void {
    const { at, buffer } = this
    this.buffer = NONE
    this.at = 0
    this.#completedBytes += at
    if (at > 0) this.#completedParts.push({ bytes: buffer.subarray(0, at), buffer })
    else if (buffer.length > 0) this.#pool.release(buffer)
  }

  #write(connection: Pick<Connection, 'write'>, bytes: Buffer, buffer: Buffer | undefined): void {
    const isAccepted = bytes.length > 0 ? connection.write(bytes) : this.#unsent.length === 0
    if (isAccepted) this.#onPartAccepted(buffer)
    else {
      this.#unsent.push({ bytes, buffer })
      this.#unsentBytes += bytes.length
    }
  }

  #onPartAccepted(buffer: Buffer | undefined): void {
    if (buffer) this.#pool.release(buffer)
    else this.#uncopiedCount--
  }
}

const NONE = Buffer.alloc(0)
