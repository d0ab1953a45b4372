import { type IdRanges, NO_ID, pushRange } from '../model/id-ranges.ts'

export const PREFETCHED_RANGES = 128

/** A read may span this many consecutive messages of other queues. A larger gap starts a new read. */
export const SKIPPED_MAX = 8

/** The ids of a queue's unacknowledged messages, in ascending order. */
export interface IdList {
  readonly count: number
  /** Returns up to `runsMax` id ranges, starting at `id`. */
  rangesFrom(id: number, runsMax: number): IdRanges
}

/** Tracks which messages of a list are ready for delivery, and in which order. No I/O; never changes the list. */
export class Cursor<List extends IdList = IdList> {
  readonly list: List
  /** Number of ready messages. The list's owner increments it for new messages. */
  readyCount: number
  /** Messages below this id have been taken for delivery at least once. */
  #position = 0
  #prefetchedRanges: IdRanges = []
  #prefetchedAt = 0
  /** The ids that were put back for redelivery. In descending order if `#isSorted`. */
  #released: number[] = []
  #isSorted = true

  constructor(list: List) {
    this.list = list
    this.readyCount = list.count
  }

  get position(): number {
    return this.#position
  }

  /** The ids of the messages that were put back for redelivery, highest first. */
  get released(): readonly number[] {
    if (!this.#isSorted) this.#released.sort((one, other) => other - one)
    this.#isSorted = true
    return this.#released
  }

  /** The id of the first ready message, or `NO_ID`. */
  get head(): number {
    if (this.readyCount === 0) return NO_ID
    if (this.#released.length > 0) return this.released[this.#released.length - 1] as number
    if (this.#prefetchedAt === this.#prefetchedRanges.length) {
      this.#prefetchedRanges = this.list.rangesFrom(this.#position, PREFETCHED_RANGES)
      this.#prefetchedAt = 0
    }
    return this.#prefetchedRanges[this.#prefetchedAt] as number
  }

  /** The id span from the first ready message that one store read should cover, to get up to `wanted` messages. */
  readSpanOf(wanted: number): number {
    if (this.#released.length > 0) return 1
    const ahead = this.#prefetchedRanges
    const from = ahead[this.#prefetchedAt] as number
    let end = from
    for (let at = this.#prefetchedAt, left = wanted; left > 0 && at < ahead.length; at += 2) {
      const next = ahead[at] as number
      if (next - end > SKIPPED_MAX) break
      end = Math.min(ahead[at + 1] as number, next + left)
      left -= end - next
    }
    return end - from
  }

  /** Takes the first ready message for delivery. @returns its id */
  take(): number {
    const id = this.head
    this.readyCount--
    if (this.#released.pop() === undefined) this.#moveTo(id + 1)
    return id
  }

  /** Takes all ready messages below an id. */
  takeBelow(end: number): IdRanges {
    const runs: IdRanges = []
    for (let id = this.head; id < end; id = this.head) {
      const isReleased = this.#released.pop() !== undefined
      const next = isReleased
        ? id + 1
        : Math.min(end, this.#prefetchedRanges[this.#prefetchedAt + 1] as number)
      if (!isReleased) this.#moveTo(next)
      this.readyCount -= next - id
      pushRange(runs, id, next)
    }
    return runs
  }

  /** Makes a message that was taken ready again, at its original place. */
  putBack(id: number): void {
    if (id > (this.#released.at(-1) ?? id)) this.#isSorted = false
    this.#released.push(id)
    this.readyCount++
  }

  /** Called when a ready message after the first one has left the list. */
  removed(): void {
    this.#prefetchedAt = this.#prefetchedRanges.length
    this.readyCount--
  }

  /** Called when all ready messages have left the list. */
  purged(): void {
    this.#released = []
    this.#prefetchedAt = this.#prefetchedRanges.length
    this.readyCount = 0
  }

  #moveTo(position: number): void {
    this.#position = position
    this.#prefetchedRanges[this.#prefetchedAt] = position
    if (position === this.#prefetchedRanges[this.#prefetchedAt + 1]) this.#prefetchedAt += 2
  }
}
