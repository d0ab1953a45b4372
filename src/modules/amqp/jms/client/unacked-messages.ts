import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import type { SendWindow } from '../../../contract/send-window.ts'
import type { LastSeenDelivery, Verdict } from '../model/requests.ts'
import { settle, type Transaction } from './transaction.ts'

/** The most unacknowledged messages per connection, because each takes memory. */
const UNACKED_MAX = 1_000_000

/** Limits the unacknowledged messages of all consumers of a connection. */
export class UnackedLimit {
  room: number
  readonly #window: Pick<SendWindow, 'countUnacked'>
  readonly #onRoom: () => void

  /** @param onRoom called when deliveries may continue after the limit was reached */
  constructor(window: Pick<SendWindow, 'countUnacked'>, onRoom: () => void, countMax = UNACKED_MAX) {
    this.#window = window
    this.room = countMax
    this.#onRoom = onRoom
  }

  reserveOne(): void {
    this.room--
    this.#window.countUnacked(1)
  }

  free(count: number): void {
    this.#window.countUnacked(-count)
    const wasFull = this.room <= 0
    this.room += count
    if (wasFull && this.room > 0) this.#onRoom()
  }
}

/** A consumer's unacknowledged messages by tag. Those acknowledged in an open transaction are not included. */
export class UnackedMessages {
  readonly #limit: UnackedLimit
  #all = new Map<number, Delivery>()
  #isSorted = true
  #isClosed = false

  constructor(limit: UnackedLimit) {
    this.#limit = limit
  }

  get count(): number {
    return this.#all.size
  }

  add(tag: number, delivery: Delivery): void {
    this.#all.set(tag, delivery)
    this.#limit.reserveOne()
  }

  returnCountOf(tag: number): number {
    return this.#all.get(tag)?.returnCount ?? 0
  }

  /** Settles a message. @param cause the client's reason for a rejection @returns false if the tag is unknown */
  settle(tag: number, verdict: Verdict, transaction?: Transaction, cause?: string): boolean {
    const delivery = this.#all.get(tag)
    if (!delivery) return false
    this.#all.delete(tag)
    this.#limit.free(1)
    if (transaction) transaction.addSettlement({ holder: this, tag, delivery, verdict })
    else settle(delivery, verdict, cause)
    return true
  }

  /** Returns the unacknowledged tags from `first` to `last` inclusive, in ascending order. */
  tagsIn(first: number, last: number): number[] {
    const tags: number[] = []
    for (const tag of this.#tags()) {
      if (tag > last) break
      if (tag >= first) tags.push(tag)
    }
    return tags
  }

  #tags(): Iterable<number> {
    if (!this.#isSorted) this.#all = new Map([...this.#all].sort(([one], [other]) => one - other))
    this.#isSorted = true
    return this.#all.keys()
  }

  restoreUnacked(tag: number, delivery: Delivery): void {
    this.#isSorted = false
    if (this.#isClosed) delivery.release(true)
    else this.add(tag, delivery)
  }

  /**
   * Requeues all messages. Those that the application has seen count as failed. Those that it may have seen are only
   * flagged as redelivered, or a whole prefetch would reach the delivery limit together.
   * @param seen if undefined, only the oldest message counts as failed
   * @param returned called with the tag of each message
   */
  *closing(seen: LastSeenDelivery | undefined, returned?: (tag: number) => void): Steps {
    const [oldest = 0] = this.#tags()
    const all = this.#all
    const flaggedMax = seen?.last ?? Number.POSITIVE_INFINITY
    const failedMax = seen ? (seen.isOfConsumer || all.has(seen.last) ? seen.last : 0) : oldest
    this.#isClosed = true
    this.#all = new Map()
    yield* forEachInSteps(all, ([tag, delivery]) => {
      delivery.release(tag <= failedMax, tag <= flaggedMax)
      returned?.(tag)
    })
    this.#limit.free(all.size)
  }
}
