import { firstIndex } from '../../../base/first-index.ts'

/** An aborted transaction in a queue: the producer's transactional records between the two offsets. */
export interface AbortedRange {
  readonly producerId: number
  readonly firstOffset: number
  readonly markerOffset: number
}

/** Numbers per range: producer id, first offset, offset of the marker, stable end after the marker. */
const NUMBERS_PER_RANGE = 4

/**
 * A queue's aborted transactions, in the order of their markers. The list is immutable and shares its array with the
 * lists derived from it, so a snapshot costs nothing.
 */
export class AbortedRanges {
  readonly #values: number[]
  readonly #from: number
  readonly #end: number

  constructor(values: number[] = [], from = 0, end: number = values.length) {
    this.#values = values
    this.#from = from
    this.#end = end
  }

  get count(): number {
    return (this.#end - this.#from) / NUMBERS_PER_RANGE
  }

  /** Queue offset of the first abort marker. Infinite if there is no aborted transaction. */
  get firstMarker(): number {
    return this.count > 0 ? this.#fieldAt(0, 2) : Number.POSITIVE_INFINITY
  }

  /** Returns the list with one more range. @param stableEnd no later range begins before this offset */
  with({ firstOffset, markerOffset, producerId }: AbortedRange, stableEnd: number): AbortedRanges {
    return this.withValues([producerId, firstOffset, markerOffset, stableEnd])
  }

  /** Returns the list with more aborted ranges, given as four numbers per range. */
  withValues(more: readonly number[]): AbortedRanges {
    const isShared = this.#end === this.#values.length
    const values = isShared ? this.#values : this.#values.slice(this.#from, this.#end)
    for (const value of more) values.push(value)
    return new AbortedRanges(values, isShared ? this.#from : 0)
  }

  /** Returns the list without the ranges whose markers are before an offset. */
  from(offset: number): AbortedRanges {
    if (offset <= this.firstMarker) return this
    const from = this.#from + NUMBERS_PER_RANGE * this.#firstIndexFrom(offset)
    if (from > this.#end / 2) return new AbortedRanges(this.#values.slice(from, this.#end))
    return new AbortedRanges(this.#values, from, this.#end)
  }

  /** Yields the ranges with markers at or after an offset as flat numbers, at most `countMax` ranges at a time. */
  *valuesFrom(offset: number, countMax: number): Generator<number[]> {
    for (
      let at = this.#from + NUMBERS_PER_RANGE * this.#firstIndexFrom(offset);
      at < this.#end;
      at += NUMBERS_PER_RANGE * countMax
    )
      yield this.#values.slice(at, Math.min(this.#end, at + NUMBERS_PER_RANGE * countMax))
  }

  /** Returns the ranges that overlap `[from, end)`. */
  within(from: number, end: number): AbortedRange[] {
    const found: AbortedRange[] = []
    for (let index = this.#firstIndexFrom(from); index < this.count; index++) {
      const firstOffset = this.#fieldAt(index, 1)
      if (firstOffset < end)
        found.push({
          producerId: this.#fieldAt(index, 0),
          firstOffset,
          markerOffset: this.#fieldAt(index, 2),
        })
      if (this.#fieldAt(index, 3) >= end) break
    }
    return found
  }

  /** Whether the transactional record of this producer at an offset is aborted. */
  has(producerId: number, offset: number): boolean {
    for (let index = this.#firstIndexFrom(offset); index < this.count; index++) {
      if (this.#fieldAt(index, 0) === producerId) return this.#fieldAt(index, 1) <= offset
      if (this.#fieldAt(index, 3) > offset) break
    }
    return false
  }

  #firstIndexFrom(offset: number): number {
    return firstIndex(0, this.count, (index) => this.#fieldAt(index, 2) >= offset)
  }

  #fieldAt(index: number, field: number): number {
    return this.#values[this.#from + NUMBERS_PER_RANGE * index + field] as number
  }
}
