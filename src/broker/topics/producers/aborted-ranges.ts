import { firstIndex } from '../../../base/first-index.ts'

/** The transactional records of this producer between the two offsets are aborted. */
export interface AbortedRange {
  readonly producerId: number
  readonly firstOffset: number
  readonly markerOffset: number
}

/** Numbers per range: producer id, first offset, offset of the marker, stable end after the marker. */
const WIDTH = 4

/**
 * The aborted transactions of a queue, in the order of their markers. A list is never changed, but shares
 * its numbers with those that follow from it. So a snapshot costs nothing, however long the list is.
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
    return (this.#end - this.#from) / WIDTH
  }

  /** Offset of the first marker; infinite without one. */
  get firstMarker(): number {
    return this.count > 0 ? this.#at(0, 2) : Number.POSITIVE_INFINITY
  }

  /** @param stableEnd no later range begins before this offset */
  with({ firstOffset, markerOffset, producerId }: AbortedRange, stableEnd: number): AbortedRanges {
    return this.withValues([producerId, firstOffset, markerOffset, stableEnd])
  }

  /** Appends ranges in the form of `valuesFrom`. */
  withValues(more: readonly number[]): AbortedRanges {
    const isShared = this.#end === this.#values.length
    const values = isShared ? this.#values : this.#values.slice(this.#from, this.#end)
    for (const value of more) values.push(value)
    return new AbortedRanges(values, isShared ? this.#from : 0)
  }

  /** Leaves out the ranges whose markers are before an offset. */
  from(offset: number): AbortedRanges {
    if (offset <= this.firstMarker) return this
    const from = this.#from + WIDTH * this.#indexOf(offset)
    if (from > this.#end / 2) return new AbortedRanges(this.#values.slice(from, this.#end))
    return new AbortedRanges(this.#values, from, this.#end)
  }

  /** The numbers of the ranges whose markers are at or after an offset, in parts of at most `countMax` ranges. */
  *valuesFrom(offset: number, countMax: number): Generator<number[]> {
    for (let at = this.#from + WIDTH * this.#indexOf(offset); at < this.#end; at += WIDTH * countMax)
      yield this.#values.slice(at, Math.min(this.#end, at + WIDTH * countMax))
  }

  /** The ranges that reach into `[from, end)`. */
  within(from: number, end: number): AbortedRange[] {
    const found: AbortedRange[] = []
    for (let index = this.#indexOf(from); index < this.count; index++) {
      const firstOffset = this.#at(index, 1)
      if (firstOffset < end)
        found.push({ producerId: this.#at(index, 0), firstOffset, markerOffset: this.#at(index, 2) })
      if (this.#at(index, 3) >= end) break
    }
    return found
  }

  /** Whether the transactional record of this producer at an offset is aborted. */
  has(producerId: number, offset: number): boolean {
    for (let index = this.#indexOf(offset); index < this.count; index++) {
      if (this.#at(index, 0) === producerId) return this.#at(index, 1) <= offset
      if (this.#at(index, 3) > offset) break
    }
    return false
  }

  #indexOf(offset: number): number {
    return firstIndex(0, this.count, (index) => this.#at(index, 2) >= offset)
  }

  #at(index: number, field: number): number {
    return this.#values[this.#from + WIDTH * index + field] as number
  }
}
