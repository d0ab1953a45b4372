import { Cursor } from '../../../../broker/queues/delivery/cursor.ts'
import {
  countOf,
  type IdRanges,
  idsOf,
  rangesOf,
  subtractRanges,
  unionOf,
} from '../../../../broker/queues/model/id-ranges.ts'
import { IdSet } from '../../../../broker/queues/model/id-set.ts'
import type { ShareProgress } from '../../model/share-states.ts'

/** A member's acknowledgements, as offset ranges by outcome. No offset is in two of them. */
export interface Acknowledgements {
  /** The offsets that were accepted or rejected. */
  readonly finished: IdRanges
  readonly released: IdRanges
  readonly renewed: IdRanges
}

interface Lock {
  readonly runs: IdRanges
  readonly dueMs: number
}

/** The delivery state of each record of a partition for one share group. It has no clock and does no I/O. */
export class ShareCursor<Holder> {
  /** The unfinished offsets before `#end`. */
  readonly #unfinished = new IdSet()
  readonly #cursor: Cursor
  #end: number
  /** No offset from this one on is finished (accepted or rejected). */
  #doneEnd: number
  /** The number of failed deliveries, by offset. */
  readonly #failedDeliveries = new Map<number, number>()
  readonly #locks = new Map<Holder, Lock[]>()

  constructor(start: number, { done, returns }: ShareProgress = { done: [], returns: [] }) {
    this.#doneEnd = Math.max(start, done.at(-1) ?? 0)
    this.#end = this.#doneEnd
    this.#unfinished.add(subtractRanges([start, this.#end], done))
    this.#cursor = new Cursor(this.#unfinished)
    for (let at = 0; at < returns.length; at += 3)
      for (const offset of idsOf(returns.slice(at, at + 2)))
        if (offset >= start) this.#failedDeliveries.set(offset, returns[at + 2] as number)
  }

  /** The share group's start offset. All records before it are finished. */
  get start(): number {
    return this.#unfinished.rangesFrom(0, 1)[0] ?? this.#end
  }

  /** The first offset available for delivery. Higher than any real offset if there is none. */
  get head(): number {
    return this.#cursor.head
  }

  get readyCount(): number {
    return this.#cursor.readyCount
  }

  get lockedCount(): number {
    return this.#unfinished.count - this.#cursor.readyCount
  }

  /** The state to store: finished offsets and delivery counts. Locks are not stored. */
  get progress(): ShareProgress {
    const returns: number[] = []
    for (const offset of Float64Array.from(this.#failedDeliveries.keys()).sort())
      pushCounted(returns, offset, this.failedDeliveriesOf(offset))
    const open = this.#unfinished.rangesFrom(0, Number.POSITIVE_INFINITY)
    return { done: subtractRanges([open[0] ?? this.#end, this.#doneEnd], open), returns }
  }

  failedDeliveriesOf(offset: number): number {
    return this.#failedDeliveries.size === 0 ? 0 : (this.#failedDeliveries.get(offset) ?? 0)
  }

  /** How many offsets one read should cover, from the first available one, to get `wanted` records. */
  spanOf(wanted: number): number {
    const { head, released } = this.#cursor
    if (released.length === 0) return this.#cursor.readSpanOf(wanted)
    let span = 1
    while (span < wanted && released.at(-1 - span) === head + span) span++
    return span
  }

  /** Makes new offsets, up to `end`, available for delivery. */
  extend(end: number): void {
    if (end <= this.#end) return
    this.#unfinished.append(this.#end, end)
    this.#cursor.readyCount += end - this.#end
    this.#end = end
  }

  /**
   * Finishes the available offsets before `end`, which have no record to deliver.
   * @returns whether there were any
   */
  skipTo(end: number): boolean {
    if (this.head >= end) return false
    this.#finish(this.#cursor.takeBelow(end))
    return true
  }

  /** Removes and returns the first available offset. `lock` must follow in the same turn. */
  takeHead(): number {
    return this.#cursor.take()
  }

  lock(holder: Holder, runs: IdRanges, dueMs: number): void {
    if (runs.length > 0 && !this.#locks.get(holder)?.push({ runs, dueMs }))
      this.#locks.set(holder, [{ runs, dueMs }])
  }

  /** When a holder's earliest lock expires. Infinity if it has no lock. */
  dueMsOf(holder: Holder): number {
    return (this.#locks.get(holder) ?? []).reduce(
      (first, { dueMs }) => Math.min(first, dueMs),
      Number.POSITIVE_INFINITY,
    )
  }

  /** The offsets of a holder's locks that expire by `byMs`. */
  lockedBy(holder: Holder, byMs: number = Number.POSITIVE_INFINITY): IdRanges {
    let all: IdRanges = []
    for (const { dueMs, runs } of this.#locks.get(holder) ?? []) if (dueMs <= byMs) all = unionOf(all, runs)
    return all
  }

  /**
   * Applies a member's acknowledgements, all or none.
   * @returns how many released records reached the delivery limit; undefined if the holder lacks a lock
   */
  acknowledge(
    holder: Holder,
    { finished, released, renewed }: Acknowledgements,
    rules: { readonly deliveriesMax: number; readonly dueMs: number },
  ): number | undefined {
    const all = unionOf(unionOf(finished, released), renewed)
    if (subtractRanges(all, this.lockedBy(holder)).length > 0) return undefined
    const locks = this.#locks.get(holder) ?? []
    this.#locks.delete(holder)
    for (const { dueMs, runs } of locks) this.lock(holder, subtractRanges(runs, all), dueMs)
    this.lock(holder, renewed, rules.dueMs)
    const exhausted: number[] = []
    // Release the offsets in descending order, which keeps the stack of released offsets sorted.
    for (const offset of [...idsOf(released)].reverse()) {
      const count = this.failedDeliveriesOf(offset) + 1
      this.#failedDeliveries.set(offset, count)
      if (count >= rules.deliveriesMax) exhausted.push(offset)
      else this.#cursor.putBack(offset)
    }
    this.#finish(unionOf(finished, rangesOf(exhausted)))
    return exhausted.length
  }

  #finish(runs: IdRanges): void {
    this.#unfinished.remove(runs)
    this.#doneEnd = Math.max(this.#doneEnd, runs.at(-1) ?? 0)
    if (this.#failedDeliveries.size === 0) return
    // Iterate over the smaller set, because a finished gap can span billions of offsets.
    const returned =
      countOf(runs) > this.#failedDeliveries.size ? rangesOf([...this.#failedDeliveries.keys()]) : runs
    for (const offset of idsOf(subtractRanges(returned, subtractRanges(returned, runs))))
      this.#failedDeliveries.delete(offset)
  }
}

/** Appends an offset and its delivery count to a flat list of ascending ranges: `from, end, count, from, ...`. */
export function pushCounted(ranges: number[], offset: number, count: number): void {
  const { length } = ranges
  if (length > 0 && ranges[length - 2] === offset && ranges[length - 1] === count)
    ranges[length - 2] = offset + 1
  else ranges.push(offset, offset + 1, count)
}
