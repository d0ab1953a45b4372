import { firstIndex } from '../../base/first-index.ts'

/** The offsets from `from` up to, but without, `end`. */
export interface Range {
  readonly from: number
  readonly end: number
}

/** A set of offsets. */
export class RangeSet {
  #ranges: readonly Range[] = []

  constructor(ranges: Iterable<Range> = []) {
    for (const range of ranges) this.add(range)
  }

  /** The ranges, ascending and never adjacent. The returned array is a snapshot that later changes do not affect. */
  get ranges(): readonly Range[] {
    return this.#ranges
  }

  get isEmpty(): boolean {
    return this.#ranges.length === 0
  }

  get size(): number {
    return this.#ranges.reduce((sum, { from, end }) => sum + end - from, 0)
  }

  add({ from, end }: Range): void {
    if (from >= end) return
    const [first, met] = this.#findOverlapping(from - 1, end + 1)
    const joined = { from: Math.min(from, met[0]?.from ?? from), end: Math.max(end, met.at(-1)?.end ?? end) }
    this.#ranges = this.#ranges.toSpliced(first, met.length, joined)
  }

  delete({ from, end }: Range): void {
    const [first, met] = this.#findOverlapping(from, end)
    if (met.length === 0) return
    const edges = [
      { from: met[0]?.from ?? from, end: from },
      { from: end, end: met.at(-1)?.end ?? end },
    ]
    this.#ranges = this.#ranges.toSpliced(first, met.length, ...edges.filter((edge) => edge.from < edge.end))
  }

  overlaps(from: number, end: number): boolean {
    return !this.isEmpty && this.#findOverlapping(from, end)[1].length > 0
  }

  covers(range: Range): boolean {
    return this.outside(range).length === 0
  }

  /** The parts of a range that are in the set. */
  inside({ from, end }: Range): Range[] {
    return this.#findOverlapping(from, end)[1].map((each) => ({
      from: Math.max(from, each.from),
      end: Math.min(end, each.end),
    }))
  }

  /** The parts of a range that are not in the set. */
  outside(range: Range): readonly Range[] {
    const rest = new RangeSet([range])
    for (const part of this.inside(range)) rest.delete(part)
    return rest.ranges
  }

  /** @returns the index of the first range that ends after `from`, and the ranges that overlap */
  #findOverlapping(from: number, end: number): [number, Range[]] {
    const ranges = this.#ranges
    const first = firstIndex(0, ranges.length, (index) => (ranges[index] as Range).end > from)
    const after = firstIndex(first, ranges.length, (index) => (ranges[index] as Range).from >= end)
    return [first, from < end ? ranges.slice(first, after) : []]
  }
}
