import { NO_ID, pushRun, type Runs } from '../model/runs.ts'

export const RUNS_AHEAD = 128

/** Messages of other queues that are read in passing, instead of beginning another read. */
export const SKIPPED_MAX = 8

/** The ids of unfinished messages, in ascending order. */
export interface IdList {
  readonly count: number
  /** Returns the first ranges of the ids from `id` on. */
  runsFrom(id: number, runsMax: number): Runs
}

/** Which messages of a list are ready, and in which order. It does no I/O, and does not change the list. */
export class Cursor<List extends IdList = IdList> {
  readonly list: List
  /** The owner of the list adds new messages to it. */
  readyCount: number
  /** Messages below this id have been acquired. */
  #position = 0
  #ahead: Runs = []
  #aheadAt = 0
  /** The lowest id last, if `#isSorted`. */
  #released: number[] = []
  #isSorted = true

  constructor(list: List) {
    this.list = list
    this.readyCount = list.count
  }

  get position(): number {
    return this.#position
  }

  /** The ready messages below the position, the highest first. */
  get released(): readonly number[] {
    if (!this.#isSorted) this.#released.sort((one, other) => other - one)
    this.#isSorted = true
    return this.#released
  }

  /** The id of the first ready message, or `NO_ID`. */
  get head(): number {
    if (this.readyCount === 0) return NO_ID
    if (this.#released.length > 0) return this.released[this.#released.length - 1] as number
    if (this.#aheadAt === this.#ahead.length) {
      this.#ahead = this.list.runsFrom(this.#position, RUNS_AHEAD)
      this.#aheadAt = 0
    }
    return this.#ahead[this.#aheadAt] as number
  }

  /** The number of ids from `head` on that one read should cover, for up to `wanted` messages. */
  spanOf(wanted: number): number {
    if (this.#released.length > 0) return 1
    const ahead = this.#ahead
    const from = ahead[this.#aheadAt] as number
    let end = from
    for (let at = this.#aheadAt, left = wanted; left > 0 && at < ahead.length; at += 2) {
      const next = ahead[at] as number
      if (next - end > SKIPPED_MAX) break
      end = Math.min(ahead[at + 1] as number, next + left)
      left -= end - next
    }
    return end - from
  }

  /** Takes the head. @returns its id */
  take(): number {
    const id = this.head
    this.readyCount--
    if (this.#released.pop() === undefined) this.#moveTo(id + 1)
    return id
  }

  /** Takes all ready messages below an id. */
  takeBelow(end: number): Runs {
    const runs: Runs = []
    for (let id = this.head; id < end; id = this.head) {
      const isReleased = this.#released.pop() !== undefined
      const next = isReleased ? id + 1 : Math.min(end, this.#ahead[this.#aheadAt + 1] as number)
      if (!isReleased) this.#moveTo(next)
      this.readyCount -= next - id
      pushRun(runs, id, next)
    }
    return runs
  }

  /** Makes a message that was taken ready again, at its original place. */
  putBack(id: number): void {
    if (id > (this.#released.at(-1) ?? id)) this.#isSorted = false
    this.#released.push(id)
    this.readyCount++
  }

  /** Called when all ready messages have left the list. */
  purged(): void {
    this.#released = []
    this.#aheadAt = this.#ahead.length
    this.readyCount = 0
  }

  #moveTo(position: number): void {
    this.#position = position
    this.#ahead[this.#aheadAt] = position
    if (position === this.#ahead[this.#aheadAt + 1]) this.#aheadAt += 2
  }
}
