import type { MessageList } from '../model/queue.ts'
import { Cursor } from './cursor.ts'

/** How many messages a mark is ahead. A crash flags them as redelivered, so it grows only when consumers wait for it. */
const [LEAD_MIN, LEAD_MAX] = [32, 8192]

/** The cursor of a queue's list, with the size of its ready messages and its delivery mark. */
export class QueueCursor extends Cursor<MessageList> {
  readyBytes: number
  /** The mark that the log has. Only messages below it may be delivered. */
  storedMark: number
  /** Those below this id may have been delivered before this cursor existed. */
  readonly #earlierEnd: number
  #lead = LEAD_MIN
  /** Messages between the position and the list's mark. */
  #markedCount = 0

  constructor(list: MessageList, doubtedEnd: number) {
    super(list)
    this.readyBytes = list.bytes
    this.storedMark = list.mark
    this.#earlierEnd = Math.max(list.mark, doubtedEnd)
  }

  /** No message from this id on has been delivered. */
  get deliveredEnd(): number {
    return Math.max(this.position, this.#earlierEnd)
  }

  /** Called when the list has a new message. */
  added(bytes: number): void {
    this.readyCount++
    this.readyBytes += bytes
  }

  /** Takes the head. @returns its id */
  acquire(bytes: number): number {
    if (this.releasedCount === 0 && this.#markedCount > 0) this.#markedCount--
    const id = this.take()
    this.readyBytes = this.readyCount === 0 ? 0 : Math.max(this.readyBytes - bytes, 0)
    return id
  }

  release(id: number, bytes: number): void {
    this.putBack(id)
    this.readyBytes += bytes
  }

  override purged(): void {
    super.purged()
    this.#markedCount = 0
    this.readyBytes = 0
  }

  /** Whether `moveMark` should be called before consumers reach the mark. */
  get isMarkDue(): boolean {
    return 2 * this.#markedCount <= this.#lead && this.#markedCount < this.readyCount - this.releasedCount
  }

  /** Called when consumers have used up a mark before the next one was stored. */
  widenLead(): void {
    if (this.readyCount > this.#markedCount) this.#lead = Math.min(2 * this.#lead, LEAD_MAX)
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
}
