import { clearList } from '../../base/clear-list.ts'
import { rangeOf } from '../../protocol/bytes/byte-view.ts'

/** Size of the reused buffer for joining slices. A larger copy gets a temporary buffer. */
const JOINED_BYTES_MAX = 128 * 1024

/** Ranges of buffers that form one run of bytes: the messages of a pull, without copying them. */
export class SliceList {
  readonly buffers: Buffer[] = []
  readonly starts: number[] = []
  readonly ends: number[] = []
  count = 0
  bytes = 0
  #joinBuffer: Buffer | undefined

  clear(): void {
    // Drop the buffer references, so that the last pull does not keep a chunk of the log's tail in memory.
    clearList(this.buffers)
    this.count = 0
    this.bytes = 0
  }

  /** Adds a range. Extends the last one if the range follows it directly. */
  add(buffer: Buffer, start: number, end: number): void {
    const last = this.count - 1
    this.bytes += end - start
    if (last >= 0 && this.buffers[last] === buffer && this.ends[last] === start) {
      this.ends[last] = end
      return
    }
    this.buffers[this.count] = buffer
    this.starts[this.count] = start
    this.ends[this.count] = end
    this.count++
  }

  /** End of the last slice; 0 if there is none. */
  get lastEnd(): number {
    return this.count > 0 ? (this.ends[this.count - 1] as number) : 0
  }

  /** Removes all slices after the first `count`, and ends the last of these at `end`. */
  cutTo(count: number, end: number, bytes: number): void {
    this.count = count
    this.buffers.length = count
    if (count > 0) this.ends[count - 1] = end
    this.bytes = bytes
  }

  /** Whether the last `bytes` are contiguous, at the end of the last slice. */
  isLastWhole(bytes: number): boolean {
    const last = this.count - 1
    return (this.ends[last] as number) - (this.starts[last] as number) >= bytes
  }

  /** The last `bytes` as one range: in their slice if they are contiguous, otherwise in a copy that the next call reuses. */
  lastRange(bytes: number): { readonly buffer: Buffer; readonly at: number } {
    const last = this.count - 1
    const buffer = this.buffers[last]
    if (buffer && this.isLastWhole(bytes)) return { buffer, at: (this.ends[last] as number) - bytes }
    return { buffer: this.#copyOfLast(bytes), at: 0 }
  }

  #copyOfLast(bytes: number): Buffer {
    this.#joinBuffer ??= Buffer.allocUnsafeSlow(JOINED_BYTES_MAX)
    const copy = bytes <= JOINED_BYTES_MAX ? this.#joinBuffer.subarray(0, bytes) : Buffer.allocUnsafe(bytes)
    let to = bytes
    for (let i = this.count - 1; to > 0; i--) {
      const end = this.ends[i] as number
      const start = Math.max(this.starts[i] as number, end - to)
      to -= end - start
      this.buffers[i]?.copy(copy, to, start, end)
    }
    return copy
  }

  /**
   * Copies all bytes to `target`.
   * @returns the end position in `target`
   */
  copyTo(target: Buffer, at: number): number {
    let to = at
    for (let i = 0; i < this.count; i++) {
      const slice = rangeOf(this.buffers[i] as Buffer, this.starts[i] as number, this.ends[i] as number)
      target.set(slice, to)
      to += slice.length
    }
    return to
  }
}
