import { firstIndex } from '../../../base/first-index.ts'
import { COUNT_MAX } from '../journal/record-window.ts'
import { IdBits } from '../model/id-bits.ts'
import { type IdRanges, NO_ID, subtractRanges, unionOf } from '../model/id-ranges.ts'
import type { MessageList } from '../model/queue.ts'
import type { QueueRules } from '../model/queue-rules.ts'
import { type Receiver, redeliveriesOf } from '../model/receiver.ts'
import { Cursor, PREFETCHED_RANGES, SKIPPED_MAX } from './cursor.ts'
import { RequeuedMessages, type RequeuePlace } from './requeued.ts'

/** How many messages are journaled in advance as possibly delivered. A crash flags them all as redelivered. */
const [LEAD_MIN, LEAD_MAX] = [32, 8192]

/** The delivery state of one message list: which messages are ready, their size, and how far it may deliver. */
export class QueueCursor {
  readonly list: MessageList
  readyCount: number
  readyBytes: number
  /** The delivery mark that is stored in the log. Only messages below this id may be delivered. */
  storedMark: number
  /** Messages below this id may have been delivered before this cursor existed. */
  readonly #deliveredBeforeEnd: number
  readonly #flagsOnlyReturns: boolean
  readonly #queueCursors: readonly QueueCursor[]
  /** The messages that no consumer has examined yet. */
  readonly #unseen: Cursor
  /** The ids put back for redelivery. Other ready messages below the cursor's position are skipped or requeued. */
  #released: IdBits | undefined
  #skipped: IdBits | undefined
  #requeued: RequeuedMessages | undefined
  /** Cached id ranges beyond the position, for queue browsers. */
  #lookahead: { readonly from: number; readonly runs: IdRanges } | undefined
  #markLead = LEAD_MIN
  /** Number of messages ahead of the cursor that the journal already records as possibly delivered. */
  #markedCount = 0

  /** @param all all cursors of the queue. Needed only if messages can be requeued */
  constructor(list: MessageList, doubtedEnd: number, rules: QueueRules, all: readonly QueueCursor[] = []) {
    this.#queueCursors = all
    this.list = list
    this.#unseen = new Cursor(list)
    this.#flagsOnlyReturns = rules.flagsOnlyReturns === true
    this.readyCount = list.count
    this.readyBytes = list.bytes
    this.storedMark = list.mark
    this.#deliveredBeforeEnd = Math.max(list.mark, doubtedEnd)
  }

  /** Messages below this id have been acquired or skipped. */
  get position(): number {
    return this.#unseen.position
  }

  /** The id of the next message to deliver, or `NO_ID`. */
  get head(): number {
    if (this.readyCount === this.#unseen.readyCount) return this.#unseen.head
    return this.#requeuedHead?.id ?? this.#inPlaceFrom(0)
  }

  /** Whether messages were requeued at the back. Only this cursor knows their order. */
  get hasRequeued(): boolean {
    return this.#requeued !== undefined
  }

  /** No message from this id on has been delivered. */
  get deliveredEnd(): number {
    return Math.max(this.position, this.#deliveredBeforeEnd)
  }

  /** The id below which messages count as possibly delivered once this cursor is dropped. The list stores it. */
  get finalMark(): number {
    return this.#flagsOnlyReturns ? this.#deliveredBeforeEnd : this.deliveredEnd
  }

  /** The first ready id from this one on, or `NO_ID`. */
  nextFrom(id: number): number {
    const { head, position } = this.#unseen
    if (id >= position) return id <= head ? head : this.#lookaheadFrom(id)
    return Math.min(this.#inPlaceFrom(id), this.#requeued?.ids.nextFrom(id) ?? NO_ID)
  }

  isReady(id: number): boolean {
    return this.nextFrom(id) === id
  }

  /** Whether a ready message may have been delivered before. */
  isRedelivered(id: number): boolean {
    if (id < this.#deliveredBeforeEnd || this.list.returns?.has(id)) return true
    return !this.#flagsOnlyReturns && this.#released?.has(id) === true
  }

  /** How often a ready message may have been delivered before. */
  redeliveriesAt(id: number): number {
    return redeliveriesOf(this.list.returns?.get(id) ?? 0, this.isRedelivered(id))
  }

  /** The id span from a ready message that one store read should cover, to get up to `wanted` messages. */
  readSpanOf(id: number, wanted: number): number {
    if (id === this.#unseen.head) return this.#unseen.readSpanOf(wanted)
    if (this.#released?.has(id)) return 1
    let end = id + 1
    for (let left = wanted - 1; left > 0 && end - id < COUNT_MAX; left--) {
      const next = this.nextFrom(end)
      if (next - end > SKIPPED_MAX) break
      end = next + 1
    }
    return end - id
  }

  /** The ranges of the ready ids below the position. */
  readyRangesBelowPosition(): IdRanges {
    const sets = [this.#released, this.#skipped, this.#requeued?.ids]
    return sets.reduce((all: IdRanges, ids) => unionOf(all, ids?.ranges() ?? []), [])
  }

  /** The ids of the in-flight messages that would not count as redelivered once this cursor is dropped. */
  unflaggedInFlightRanges(): IdRanges {
    const { finalMark, list, position } = this
    if (finalMark >= position) return []
    const passedCount = list.count - this.#unseen.readyCount
    return subtractRanges(
      list.rangesFrom(finalMark, passedCount),
      unionOf(this.readyRangesBelowPosition(), [position, NO_ID]),
    )
  }

  /** Called when the list has a new message. */
  added(bytes: number): void {
    this.#unseen.readyCount++
    this.readyCount++
    this.readyBytes += bytes
  }

  /** Takes a message for delivery. @param id a ready id below the position, or the first ready id from there on */
  acquire(id: number, bytes: number): void {
    if (id >= this.position) this.#advance()
    else if (this.#requeued?.ids.delete(id)) {
      if (this.#requeued.ids.count === 0) this.#requeued = undefined
    } else if (!this.#released?.delete(id)) this.#skipped?.delete(id)
    this.readyBytes = --this.readyCount === 0 ? 0 : Math.max(this.readyBytes - bytes, 0)
  }

  /**
   * Takes any ready message. Those before it do not count as delivered.
   * @returns whether the list must drop the id at once, because the cursor would find it there again
   */
  extract(id: number, bytes: number): boolean {
    if (id <= this.#unseen.head) {
      this.acquire(id, bytes)
      return false
    }
    if (id < this.list.mark && this.#markedCount > 0) this.#markedCount--
    this.#unseen.removed()
    this.#lookahead = undefined
    this.readyCount--
    this.readyBytes = Math.max(this.readyBytes - bytes, 0)
    return true
  }

  /** Moves past a message but leaves it ready, so that consumers reach the next one. @param id as for `acquire` */
  skip(id: number): void {
    if (id < this.position) return
    this.#advance()
    this.#skipped ??= new IdBits()
    this.#skipped.add(id)
  }

  /** Makes a message ready again. @param place its place at the back of the queue. Default: its original place */
  release(id: number, bytes: number, place?: RequeuePlace): void {
    if (!place) {
      this.#released ??= new IdBits()
      this.#released.add(id)
    } else {
      this.#requeued ??= new RequeuedMessages()
      this.#requeued.add(place)
    }
    this.readyCount++
    this.readyBytes += bytes
  }

  /** Called when all ready messages have left the list. */
  purged(): void {
    this.#unseen.purged()
    this.#released = undefined
    this.#skipped = undefined
    this.#requeued = undefined
    this.#lookahead = undefined
    this.readyCount = 0
    this.#markedCount = 0
    this.readyBytes = 0
  }

  /** Whether to journal more messages as possibly delivered now, so that consumers need not wait for that write. */
  get isMarkDue(): boolean {
    return 2 * this.#markedCount <= this.#markLead && this.#markedCount < this.#unseen.readyCount
  }

  /** Doubles how many messages are journaled in advance as possibly delivered. Called when consumers had to wait. */
  widenMarkLead(): void {
    if (this.#unseen.readyCount > this.#markedCount) this.#markLead = Math.min(2 * this.#markLead, LEAD_MAX)
  }

  moveMark(): void {
    const { list } = this
    const runs = list.rangesFrom(Math.max(list.mark, this.position), this.#markLead - this.#markedCount)
    for (let at = 0; at < runs.length && this.#markedCount < this.#markLead; at += 2) {
      const from = runs[at] as number
      list.mark = Math.min(runs[at + 1] as number, from + this.#markLead - this.#markedCount)
      this.#markedCount += list.mark - from
    }
  }

  /** The first requeued message, unless a message of any list of the queue must be delivered before it. */
  get #requeuedHead(): RequeuePlace | undefined {
    const first = this.#requeued?.first
    if (!first) return undefined
    for (const each of this.#queueCursors)
      if (each.#inPlaceFrom(0) < first.end || (each.#requeued?.first ?? first).serial < first.serial)
        return undefined
    return first
  }

  /** The first ready id from `id` on that is at its original place, so not requeued at the back. */
  #inPlaceFrom(id: number): number {
    return Math.min(
      this.#released?.nextFrom(id) ?? NO_ID,
      this.#skipped?.nextFrom(id) ?? NO_ID,
      this.#unseen.head,
    )
  }

  #advance(): void {
    if (this.#markedCount > 0) this.#markedCount--
    this.#unseen.take()
  }

  #lookaheadFrom(id: number): number {
    if (!this.#lookahead || id < this.#lookahead.from || id >= (this.#lookahead.runs.at(-1) ?? 0))
      this.#lookahead = { from: id, runs: this.list.rangesFrom(id, PREFETCHED_RANGES) }
    const { runs } = this.#lookahead
    const at = firstIndex(0, runs.length, (index) => (runs[index] as number) > id)
    return at % 2 === 1 ? id : (runs[at] ?? NO_ID)
  }
}

export function ignoresPriorityFor(rules: QueueRules, receiver?: Receiver): boolean {
  return rules.ignoresPriority === true || (receiver?.jmsDefaults !== undefined && !rules.hasOwnOrder)
}

/**
 * Returns the cursor whose next message a queue browser shows first.
 * @param cursors ordered by priority level, highest first
 * @param end messages from this id on are ignored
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
