import type { MessageList } from '../model/queue.ts'
import type { Runs } from '../model/runs.ts'

const RUNS_AHEAD = 128

/** Messages of other queues that are read in passing, instead of beginning another read. */
const SKIPPED_MAX = 8

/** How many messages a mark is ahead. A crash flags them as redelivered, so it grows only when consumers wait for it. */
const [LEAD_MIN, LEAD_MAX] = [32, 8192]

const NO_ID = Number.MAX_SAFE_INTEGER

/** Which messages of a list are ready, and in which order. It does no I/O. */
export class Cursor {
  readonly list: MessageList
  readyCount: number
  readyBytes: number
  /** The mark that the log has. Only messages below it may be delivered. */
  storedMark: number
  /** Messages below this id have been acquired. */
  #position = 0
  /** Those below this id may have been delivered before this cursor existed. */
  readonly #earlierEnd: number
  #ahead: Runs = []
  #aheadAt = 0
  /** The lowest id last, if `#isSorted`. */
  #released: number[] = []
  #isSorted = true
  #lead = LEAD_MIN
  /** Messages between the position and the list's mark. */
  #markedCount = 0

  constructor(list: MessageList, doubtedEnd: number) {
    this.list = list
    this.readyCount = list.count
    this.readyBytes = list.bytes
    this.storedMark = list.mark
    this.#earlierEnd = Math.max(list.mark, doubtedEnd)
  }

  get position(): number {
    return this.#position
  }

  /** No message from this id on has been delivered. */
  get deliveredEnd(): number {
    return Math.max(this.#position, this.#earlierEnd)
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

  /** Called when the list has a new message. */
  added(bytes: number): void {
    this.readyCount++
    this.readyBytes += bytes
  }

  /** Takes the head. @returns its id */
  acquire(bytes: number): number {
    const id = this.head
    this.readyBytes = --this.readyCount === 0 ? 0 : Math.max(this.readyBytes - bytes, 0)
    if (this.#released.pop() !== undefined) return id
    this.#position = id + 1
    this.#ahead[this.#aheadAt] = id + 1
    if (id + 1 === this.#ahead[this.#aheadAt + 1]) this.#aheadAt += 2
    if (this.#markedCount > 0) this.#markedCount--
    return id
  }

  release(id: number, bytes: number): void {
    if (id > (this.#released.at(-1) ?? id)) this.#isSorted = false
    this.#released.push(id)
    this.added(bytes)
  }

  /** Called when all ready messages have left the list. */
  purged(): void {
    this.#released = []
    this.#aheadAt = this.#ahead.length
    this.#markedCount = 0
    this.readyCount = 0
    this.readyBytes = 0
  }

  /** Whether `moveMark` should be called before consumers reach the mark. */
  get isMarkDue(): boolean {
    return 2 * this.#markedCount <= this.#lead && this.#markedCount < this.readyCount - this.#released.length
  }

  /** Called when consumers have used up a mark before the next one was stored. */
  widenLead(): void {
    if (this.readyCount > this.#markedCount) this.#lead = Math.min(2 * this.#lead, LEAD_MAX)
  }

  moveMark(): void {
    const { list } = this
    const runs = list.runsFrom(Math.max(list.mark, this.#position), this.#lead - this.#markedCount)
    for (let at = 0; at < runs.length && this.#markedCount < this.#lead; at += 2) {
      const from = runs[at] as number
      list.mark = Math.min(runs[at + 1] as number, from + this.#lead - this.#markedCount)
      this.#markedCount += list.mark - from
    }
  }
}
