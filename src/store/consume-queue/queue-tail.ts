import { firstIndex } from '../../base/first-index.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { viewOf } from '../../protocol/bytes/byte-view.ts'
import {
  ANY_TAG,
  CQ_ENTRY_BYTES,
  endOf,
  FILLER_SIZE,
  lostEntry,
  putEntry,
  type QueueEntry,
} from './queue-entry.ts'

/** Smallest capacity of the ring. All capacities are powers of two. */
const ENTRIES_MIN = 16

/**
 * The newest entries of a queue in memory: a ring in which entry i is at position (i modulo capacity). Until the first
 * batch, the index of an entry is its queue offset. Uses no memory when empty.
 */
export class QueueTail {
  /** Memory of the ring; `byteOf` returns the position of an entry. */
  buffer: Buffer = EMPTY
  #view = EMPTY_VIEW
  /** Number of entries that fit. */
  capacity = 0
  /** First queue offset in the ring. */
  from = 0
  /** Index of the first entry in the ring; `#next` is the index after the last one. */
  #head = 0
  #next = 0
  /** Start and end queue offset of each entry. Allocated with the first batch. */
  #offsetRanges: Float64Array | undefined
  /** Index found by the last search. Most readers need that entry again, or the next one. */
  #lastFoundIndex = 0

  get hasBatches(): boolean {
    return this.#offsetRanges !== undefined
  }

  get isFull(): boolean {
    return this.#next - this.#head === this.capacity
  }

  byteOf(queueOffset: number): number {
    return this.#ringPositionOf(this.#indexOf(queueOffset)) * CQ_ENTRY_BYTES
  }

  /** Adds an entry after the last one. */
  push(queueOffset: number, physicalOffset: number, bytes: number, tagsCode: number, count: number): void {
    if (this.isFull) this.#grow()
    this.#putEntry(this.#next, queueOffset, physicalOffset, bytes, tagsCode, count)
    this.#next++
  }

  /** Returns the entry that covers an offset. */
  entry(queueOffset: number): QueueEntry {
    return this.#entryAt(this.#indexOf(queueOffset))
  }

  /** Log offset of the record of an entry. */
  recordAt(queueOffset: number): number {
    return int64At(this.buffer, this.byteOf(queueOffset))
  }

  /** Log offset of the end of an entry's record. */
  recordEndOf(queueOffset: number): number {
    const at = this.byteOf(queueOffset)
    return int64At(this.buffer, at) + int32At(this.buffer, at + 8)
  }

  /** Number of entries from an offset on. */
  countFrom(queueOffset: number): number {
    return this.#next - this.#indexOf(queueOffset)
  }

  /** Queue offset after at most `countMax` entries from an offset on. */
  endAfter(queueOffset: number, countMax: number): number {
    return this.#endAt(Math.min(this.#indexOf(queueOffset) + countMax, this.#next) - 1)
  }

  /** Drops all but the newest entries. */
  keepLast(count: number): void {
    this.#head = Math.max(this.#head, this.#next - count)
    this.from = Math.max(this.from, this.#entryAt(this.#head).queueOffset)
  }

  /** Drops the entries that end after this offset. */
  cutTo(end: number): void {
    if (end <= this.from) this.clear(end)
    else this.#next = this.#indexOf(end)
  }

  /** Overwrites the entries of the offsets that `entry` covers. */
  replace(entry: QueueEntry): void {
    const { bytes, count, physicalOffset, queueOffset, tagsCode } = entry
    const from = Math.max(queueOffset, this.from)
    const end = Math.min(endOf(entry), this.#end)
    if (from >= end) return
    if (this.entry(from).queueOffset < queueOffset) this.#replaceBatchAsLost(from)
    if (endOf(this.entry(end - 1)) > end) this.#replaceBatchAsLost(end - 1)
    const after = this.#indexOf(end)
    for (let index = this.#indexOf(from); index < after; index++)
      this.#putEntry(index, queueOffset, physicalOffset, bytes, tagsCode, count)
  }

  /**
   * Lets the ring begin at an earlier offset. Offsets without an entry get fillers.
   * @param entries a later one replaces an earlier one with the same offsets
   */
  extendBack(from: number, entries: Iterable<QueueEntry>): void {
    const longer = new QueueTail()
    longer.clear(from)
    for (const entry of entries) longer.#overwriteEntry(entry)
    longer.#fillTo(this.from)
    for (let index = this.#head; index < this.#next; index++) longer.#overwriteEntry(this.#entryAt(index))
    this.#takeContentOf(longer)
  }

  /** Frees the memory. The next entry will be `from`. */
  clear(from: number): void {
    this.buffer = EMPTY
    this.#view = EMPTY_VIEW
    this.#offsetRanges = undefined
    this.capacity = 0
    this.from = from
    this.#head = from
    this.#next = from
  }

  get #end(): number {
    return this.#endAt(this.#next - 1)
  }

  /** Position of an entry in the ring. Uses a mask, because `%` is slow for numbers that V8 keeps as doubles. */
  #ringPositionOf(index: number): number {
    return index & (this.capacity - 1)
  }

  #endAt(index: number): number {
    if (index < this.#head) return this.from
    return this.#offsetRanges
      ? (this.#offsetRanges[2 * this.#ringPositionOf(index) + 1] as number)
      : index + 1
  }

  /** Index of the first entry that ends after an offset. */
  #indexOf(queueOffset: number): number {
    if (!this.#offsetRanges) return queueOffset
    if (this.#covers(this.#lastFoundIndex, queueOffset) || this.#covers(++this.#lastFoundIndex, queueOffset))
      return this.#lastFoundIndex
    this.#lastFoundIndex = this.#search(queueOffset)
    return this.#lastFoundIndex
  }

  #covers(index: number, queueOffset: number): boolean {
    if (index < this.#head || index >= this.#next) return false
    return this.#endAt(index) > queueOffset && this.#endAt(index - 1) <= queueOffset
  }

  #search(queueOffset: number): number {
    return firstIndex(this.#head, this.#next, (index) => this.#endAt(index) > queueOffset)
  }

  #entryAt(index: number): QueueEntry {
    const { buffer } = this
    const place = this.#ringPositionOf(index)
    const at = place * CQ_ENTRY_BYTES
    const queueOffset = this.#offsetRanges?.[2 * place] ?? index
    return {
      physicalOffset: int64At(buffer, at),
      bytes: int32At(buffer, at + 8),
      tagsCode: int64At(buffer, at + 12),
      queueOffset,
      count: this.#endAt(index) - queueOffset,
    }
  }

  #putEntry(
    index: number,
    first: number,
    physicalOffset: number,
    bytes: number,
    tagsCode: number,
    count: number,
  ): void {
    const place = this.#ringPositionOf(index)
    if (tagsCode === ANY_TAG) this.#offsetRanges ??= this.#offsetRangesFor(this.capacity)
    putEntry(this.#view, place * CQ_ENTRY_BYTES, physicalOffset, bytes, tagsCode)
    if (!this.#offsetRanges) return
    this.#offsetRanges[2 * place] = first
    this.#offsetRanges[2 * place + 1] = first + count
  }

  #offsetRangesFor(capacity: number): Float64Array {
    const spans = new Float64Array(2 * capacity)
    for (let index = this.#head; index < this.#next; index++) {
      spans[2 * (index % capacity)] = this.#offsetRanges?.[2 * this.#ringPositionOf(index)] ?? index
      spans[2 * (index % capacity) + 1] = this.#endAt(index)
    }
    return spans
  }

  #grow(): void {
    const capacity = Math.max(ENTRIES_MIN, this.capacity * 4)
    const grown = Buffer.allocUnsafeSlow(capacity * CQ_ENTRY_BYTES)
    // Copy in ranges that are contiguous in both the old and the new ring.
    for (let index = this.#head; index < this.#next; ) {
      const before = this.#ringPositionOf(index)
      const count = Math.min(this.#next - index, this.capacity - before, capacity - (index % capacity))
      const at = before * CQ_ENTRY_BYTES
      this.buffer.copy(grown, (index % capacity) * CQ_ENTRY_BYTES, at, at + count * CQ_ENTRY_BYTES)
      index += count
    }
    this.#offsetRanges &&= this.#offsetRangesFor(capacity)
    this.buffer = grown
    this.#view = viewOf(grown)
    this.capacity = capacity
  }

  #fillTo(end: number): void {
    while (this.#end < end) this.push(this.#end, 0, FILLER_SIZE, 0, 1)
  }

  #overwriteEntry(entry: QueueEntry): void {
    const { bytes, count, physicalOffset, queueOffset, tagsCode } = entry
    this.#fillTo(queueOffset)
    if (queueOffset === this.#end) this.push(queueOffset, physicalOffset, bytes, tagsCode, count)
    else {
      this.#fillTo(endOf(entry))
      this.replace(entry)
    }
  }

  /** Replaces the wrong entry of a batch with one lost-entry placeholder for each of its offsets. */
  #replaceBatchAsLost(queueOffset: number): void {
    const wrongEnd = endOf(this.entry(queueOffset))
    const split = new QueueTail()
    split.clear(this.from)
    while (split.#end < this.#end) {
      const entry = this.entry(split.#end)
      split.#overwriteEntry(endOf(entry) === wrongEnd ? lostEntry(split.#end) : entry)
    }
    this.#takeContentOf(split)
  }

  #takeContentOf(other: QueueTail): void {
    this.buffer = other.buffer
    this.#view = other.#view
    this.#offsetRanges = other.#offsetRanges
    this.capacity = other.capacity
    this.from = other.from
    this.#head = other.#head
    this.#next = other.#next
  }
}

const EMPTY = Buffer.alloc(0)
const EMPTY_VIEW = viewOf(EMPTY)
