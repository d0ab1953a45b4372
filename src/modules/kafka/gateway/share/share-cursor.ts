import { Cursor } from '../../../../broker/queues/delivery/cursor.ts'
import { IdSet } from '../../../../broker/queues/model/id-set.ts'
import { countOf, idsOf, type Runs, runsOf, unionOf, without } from '../../../../broker/queues/model/runs.ts'
import type { ShareProgress } from '../../model/share-states.ts'

/** What a member has decided about its records. No offset is in two of these. */
export interface Verdicts {
  /** Accepted or rejected. */
  readonly finished: Runs
  readonly released: Runs
  readonly renewed: Runs
}

interface Lock {
  readonly runs: Runs
  readonly dueMs: number
}

/** The state of each record of a partition for one share group. It has no clock and does no I/O. */
export class ShareCursor<Holder> {
  /** The unfinished offsets before `#end`. */
  readonly #list = new IdSet()
  readonly #cursor: Cursor
  #end: number
  /** No offset from this one on is finished. */
  #doneEnd: number
  /** Failed deliveries, by offset. */
  readonly #returns = new Map<number, number>()
  readonly #locks = new Map<Holder, Lock[]>()

  constructor(start: number, { done, returns }: ShareProgress = { done: [], returns: [] }) {
    this.#doneEnd = Math.max(start, done.at(-1) ?? 0)
    this.#end = this.#doneEnd
    this.#list.add(without([start, this.#end], done))
    this.#cursor = new Cursor(this.#list)
    for (let at = 0; at < returns.length; at += 3)
      for (const offset of idsOf(returns.slice(at, at + 2)))
        if (offset >= start) this.#returns.set(offset, returns[at + 2] as number)
  }

  /** All records before this offset are finished. */
  get start(): number {
    return this.#list.runsFrom(0, 1)[0] ?? this.#end
  }

  /** The first available offset. Beyond all offsets if there is none. */
  get head(): number {
    return this.#cursor.head
  }

  get readyCount(): number {
    return this.#cursor.readyCount
  }

  get lockedCount(): number {
    return this.#list.count - this.#cursor.readyCount
  }

  /** Locks are not a part of it. */
  get progress(): ShareProgress {
    const returns: number[] = []
    for (const offset of Float64Array.from(this.#returns.keys()).sort())
      pushCounted(returns, offset, this.returnsOf(offset))
    const open = this.#list.runsFrom(0, Number.POSITIVE_INFINITY)
    return { done: without([open[0] ?? this.#end, this.#doneEnd], open), returns }
  }

  returnsOf(offset: number): number {
    return this.#returns.size === 0 ? 0 : (this.#returns.get(offset) ?? 0)
  }

  /** The number of offsets from `head` on that one read should cover. */
  spanOf(wanted: number): number {
    const { head, released } = this.#cursor
    if (released.length === 0) return this.#cursor.spanOf(wanted)
    let span = 1
    while (span < wanted && released.at(-1 - span) === head + span) span++
    return span
  }

  /** Makes the offsets before `end` available. */
  extend(end: number): void {
    if (end <= this.#end) return
    this.#list.append(this.#end, end)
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

  /** Takes the head. `lock` must follow in the same turn. */
  take(): number {
    return this.#cursor.take()
  }

  lock(holder: Holder, runs: Runs, dueMs: number): void {
    if (runs.length > 0 && !this.#locks.get(holder)?.push({ runs, dueMs }))
      this.#locks.set(holder, [{ runs, dueMs }])
  }

  /** When the first lock of a holder ends. Infinite without one. */
  dueMsOf(holder: Holder): number {
    return (this.#locks.get(holder) ?? []).reduce(
      (first, { dueMs }) => Math.min(first, dueMs),
      Number.POSITIVE_INFINITY,
    )
  }

  /** The offsets whose locks end by a time. */
  lockedBy(holder: Holder, byMs: number = Number.POSITIVE_INFINITY): Runs {
    let all: Runs = []
    for (const { dueMs, runs } of this.#locks.get(holder) ?? []) if (dueMs <= byMs) all = unionOf(all, runs)
    return all
  }

  /**
   * Applies all verdicts or none.
   * @returns the number of released records that have reached the limit; undefined if the holder lacks a lock
   */
  settle(
    holder: Holder,
    { finished, released, renewed }: Verdicts,
    rules: { readonly deliveriesMax: number; readonly dueMs: number },
  ): number | undefined {
    const all = unionOf(unionOf(finished, released), renewed)
    if (without(all, this.lockedBy(holder)).length > 0) return undefined
    const locks = this.#locks.get(holder) ?? []
    this.#locks.delete(holder)
    for (const { dueMs, runs } of locks) this.lock(holder, without(runs, all), dueMs)
    this.lock(holder, renewed, rules.dueMs)
    const exhausted: number[] = []
    // the cursor stays sorted in this order
    for (const offset of [...idsOf(released)].reverse()) {
      const count = this.returnsOf(offset) + 1
      this.#returns.set(offset, count)
      if (count >= rules.deliveriesMax) exhausted.push(offset)
      else this.#cursor.putBack(offset)
    }
    this.#finish(unionOf(finished, runsOf(exhausted)))
    return exhausted.length
  }

  #finish(runs: Runs): void {
    this.#list.remove(runs)
    this.#doneEnd = Math.max(this.#doneEnd, runs.at(-1) ?? 0)
    if (this.#returns.size === 0) return
    // a gap can have billions of offsets
    const returned = countOf(runs) > this.#returns.size ? runsOf([...this.#returns.keys()]) : runs
    for (const offset of idsOf(without(returned, without(returned, runs)))) this.#returns.delete(offset)
  }
}

/** Adds a higher offset to ranges with a count each: `from, end, count, from, ...`. */
export function pushCounted(ranges: number[], offset: number, count: number): void {
  const { length } = ranges
  if (length > 0 && ranges[length - 2] === offset && ranges[length - 1] === count)
    ranges[length - 2] = offset + 1
  else ranges.push(offset, offset + 1, count)
}
