import { firstIndex } from '../../../base/first-index.ts'
import { COUNT_MAX } from '../journal/record-window.ts'
import { IdBits } from '../model/id-bits.ts'
import type { MessageList } from '../model/queue.ts'
import type { QueueRules } from '../model/queue-rules.ts'
import { type Receiver, redeliveriesOf } from '../model/receiver.ts'
import { NO_ID, type Runs, unionOf, without } from '../model/runs.ts'
import { Cursor, RUNS_AHEAD, SKIPPED_MAX } from './cursor.ts'
import { type Place, Requeued } from './requeued.ts'

/** How many messages a mark is ahead. A crash flags them as redelivered, so it grows only when consumers wait for it. */
const [LEAD_MIN, LEAD_MAX] = [32, 8192]

/** The cursor of a queue's list, with the size of its ready messages and its delivery mark. */
export class QueueCursor {
  readonly list: MessageList
  readyCount: number
  readyBytes: number
  /** The mark that the log has. Only messages below it may be delivered. */
  storedMark: number
  /** Those below this id may have been delivered before this cursor existed. */
  readonly #earlierEnd: number
  readonly #flagsOnlyReturns: boolean
  readonly #all: readonly QueueCursor[]
  /** The messages that no consumer has looked at. */
  readonly #fresh: Cursor
  /** The ready messages below the position. No id is in two of them. */
  #released: IdBits | undefined
  #skipped: IdBits | undefined
  #requeued: Requeued | undefined
  /** A part of the list beyond the position, for browsers. */
  #far: { readonly from: number; readonly runs: Runs } | undefined
  #lead = LEAD_MIN
  /** Messages between the position and the list's mark. */
  #markedCount = 0

  /** @param all the cursors of its queue, if messages can be requeued */
  constructor(list: MessageList, doubtedEnd: number, rules: QueueRules, all: readonly QueueCursor[] = []) {
    this.#all = all
    this.list = list
    this.#fresh = new Cursor(list)
    this.#flagsOnlyReturns = rules.flagsOnlyReturns === true
    this.readyCount = list.count
    this.readyBytes = list.bytes
    this.storedMark = list.mark
    this.#earlierEnd = Math.max(list.mark, doubtedEnd)
  }

  /** Messages below this id have been acquired or skipped. */
  get position(): number {
    return this.#fresh.position
  }

  /** The id of the next message to deliver, or `NO_ID`. */
  get head(): number {
    if (this.readyCount === this.#fresh.readyCount) return this.#fresh.head
    return this.#requeuedHead?.id ?? this.#inPlaceFrom(0)
  }

  /** Whether the order of the ready messages would be lost with this cursor. */
  get hasRequeued(): boolean {
    return this.#requeued !== undefined
  }

  /** No message from this id on has been delivered. */
  get deliveredEnd(): number {
    return Math.max(this.position, this.#earlierEnd)
  }

  /** The mark that the list needs after this cursor. */
  get lastMark(): number {
    return this.#flagsOnlyReturns ? this.#earlierEnd : this.deliveredEnd
  }

  /** The first ready id from this one on, or `NO_ID`. */
  nextFrom(id: number): number {
    const { head, position } = this.#fresh
    if (id >= position) return id <= head ? head : this.#farFrom(id)
    return Math.min(this.#inPlaceFrom(id), this.#requeued?.ids.nextFrom(id) ?? NO_ID)
  }

  isReady(id: number): boolean {
    return this.nextFrom(id) === id
  }

  /** For a ready message. */
  isRedelivered(id: number): boolean {
    if (id < this.#earlierEnd || this.list.returns?.has(id)) return true
    return !this.#flagsOnlyReturns && this.#released?.has(id) === true
  }

  /** For a ready message. */
  redeliveriesAt(id: number): number {
    return redeliveriesOf(this.list.returns?.get(id) ?? 0, this.isRedelivered(id))
  }

  /** The number of ids from a ready one on that one read should cover, for up to `wanted` messages. */
  spanOf(id: number, wanted: number): number {
    if (id === this.#fresh.head) return this.#fresh.spanOf(wanted)
    if (this.#released?.has(id)) return 1
    let end = id + 1
    for (let left = wanted - 1; left > 0 && end - id < COUNT_MAX; left--) {
      const next = this.nextFrom(end)
      if (next - end > SKIPPED_MAX) break
      end = next + 1
    }
    return end - id
  }

  /** The ready ids below the position. */
  passedRuns(): Runs {
    const sets = [this.#released, this.#skipped, this.#requeued?.ids]
    return sets.reduce((all: Runs, ids) => unionOf(all, ids?.runs() ?? []), [])
  }

  /** The ids of the list that are acquired, and that `lastMark` does not flag. */
  unmarkedRuns(): Runs {
    const { lastMark, list, position } = this
    if (lastMark >= position) return []
    const passedCount = list.count - this.#fresh.readyCount
    return without(list.runsFrom(lastMark, passedCount), unionOf(this.passedRuns(), [position, NO_ID]))
  }

  /** Called when the list has a new message. */
  added(bytes: number): void {
    this.#fresh.readyCount++
    this.readyCount++
    this.readyBytes += bytes
  }

  /** @param id a ready one below the position, or the first one from there on */
  acquire(id: number, bytes: number): void {
    if (id >= this.position) this.#advance()
    else if (this.#requeued?.ids.delete(id)) {
      if (this.#requeued.ids.count === 0) this.#requeued = undefined
    } else if (!this.#released?.delete(id)) this.#skipped?.delete(id)
    this.readyBytes = --this.readyCount === 0 ? 0 : Math.max(this.readyBytes - bytes, 0)
  }

  /** Leaves a message ready, and lets consumers reach the next one. @param id as for `acquire` */
  skip(id: number): void {
    if (id < this.position) return
    this.#advance()
    this.#skipped ??= new IdBits()
    this.#skipped.add(id)
  }

  /** @param place default: it returns to its own */
  release(id: number, bytes: number, place?: Place): void {
    if (!place) {
      this.#released ??= new IdBits()
      this.#released.add(id)
    } else {
      this.#requeued ??= new Requeued()
      this.#requeued.add(place)
    }
    this.readyCount++
    this.readyBytes += bytes
  }

  /** Called when all ready messages have left the list. */
  purged(): void {
    this.#fresh.purged()
    this.#released = undefined
    this.#skipped = undefined
    this.#requeued = undefined
    this.#far = undefined
    this.readyCount = 0
    this.#markedCount = 0
    this.readyBytes = 0
  }

  /** Whether `moveMark` should be called before consumers reach the mark. */
  get isMarkDue(): boolean {
    return 2 * this.#markedCount <= this.#lead && this.#markedCount < this.#fresh.readyCount
  }

  /** Called when consumers have used up a mark before the next one was stored. */
  widenLead(): void {
    if (this.#fresh.readyCount > this.#markedCount) this.#lead = Math.min(2 * this.#lead, LEAD_MAX)
  }

  moveMark(): void {
    const { list } = this
    const runs = list.runsFrom(Math.max(list.mark, this.position), this.#lead - this.#markedCount)
    for (let at = 0; at < runs.length && this.#markedCount < this.#lead; at += 2) {
      const from = runs[at] as number
      list.mark = Math.min(runs[at + 1] as number, from + this.#lead - this.#markedCount)
      this.#markedCount += list.mark - from
    }
  }

  /** Its first requeued message, unless that waits for a message of any list. */
  get #requeuedHead(): Place | undefined {
    const first = this.#requeued?.first
    if (!first) return undefined
    for (const each of this.#all)
      if (each.#inPlaceFrom(0) < first.end || (each.#requeued?.first ?? first).serial < first.serial)
        return undefined
    return first
  }

  /** Like `nextFrom` for an id below the position, without the requeued messages. */
  #inPlaceFrom(id: number): number {
    return Math.min(
      this.#released?.nextFrom(id) ?? NO_ID,
      this.#skipped?.nextFrom(id) ?? NO_ID,
      this.#fresh.head,
    )
  }

  #advance(): void {
    if (this.#markedCount > 0) this.#markedCount--
    this.#fresh.take()
  }

  #farFrom(id: number): number {
    if (!this.#far || id < this.#far.from || id >= (this.#far.runs.at(-1) ?? 0))
      this.#far = { from: id, runs: this.list.runsFrom(id, RUNS_AHEAD) }
    const { runs } = this.#far
    const at = firstIndex(0, runs.length, (index) => (runs[index] as number) > id)
    return at % 2 === 1 ? id : (runs[at] ?? NO_ID)
  }
}

export function ignoresPriorityFor(rules: QueueRules, receiver?: Receiver): boolean {
  return rules.ignoresPriority === true || (receiver?.jmsDefaults !== undefined && !rules.hasOwnOrder)
}

/**
 * The cursor whose head a browser shows first.
 * @param cursors the highest level first
 * @param end heads from this id on do not count
 */
export function firstCursor(
  cursors: readonly QueueCursor[],
  ignoresPriority: boolean,
  headOf: (cursor: QueueCursor) => number,
  end: number,
): QueueCursor | undefined {
  if (!ignoresPriority) return cursors.find((cursor) => headOf(cursor) < end)
  return cursors.reduce<QueueCursor | undefined>(
    (first, cursor) => (headOf(cursor) < (first ? headOf(first) : end) ? cursor : first),
    undefined,
  )
}
