import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'

/** The fields of a consume queue that `LogReader` needs. */
export interface ReadQueue {
  readonly maxOffset: number
  readonly ofTopic: { readonly queues: readonly (ReadQueue | undefined)[] }
}

/**
 * The queue entries that a read is working on. Each begins with the position (8 bytes) and the size (4 bytes) of its
 * record. They are only hints here: any of them may be damaged.
 */
export class UpcomingRecords {
  queue: ReadQueue | undefined
  count = 0
  #buffer: Buffer = Buffer.alloc(0)
  #at = 0
  #entryBytes = 0

  set(
    queue: ReadQueue,
    entries: { foundBuffer: Buffer; foundAt: number; foundCount: number },
    entryBytes: number,
  ): void {
    this.queue = queue
    this.count = entries.foundCount
    this.#buffer = entries.foundBuffer
    this.#at = entries.foundAt
    this.#entryBytes = entryBytes
  }

  offsetOf(index: number): number {
    return int64At(this.#buffer, this.#at + index * this.#entryBytes)
  }

  bytesOf(index: number): number {
    return int32At(this.#buffer, this.#at + index * this.#entryBytes + 8)
  }

  /** Index of the entry that points to this log offset; `count` if there is none. */
  indexOf(offset: number): number {
    let index = 0
    while (index < this.count && this.offsetOf(index) !== offset) index++
    return index
  }

  /** Whether the entry at `index` exists and its record lies within the log range `[from, end)`. */
  isWithin(index: number, from: number, end: number): boolean {
    if (index >= this.count) return false
    const offset = this.offsetOf(index)
    const bytes = this.bytesOf(index)
    return offset >= from && bytes > 0 && offset + bytes <= end
  }
}
