import type { Delivery } from '../../../broker/queues/model/receiver.ts'
import type { Verdict } from '../model/requests.ts'
import { settle, type Transaction } from './transaction.ts'

/** The messages that a consumer has got, by their tags. Those in a transaction do not count. */
export class HeldMessages {
  #all = new Map<number, Delivery>()
  #isSorted = true
  #isClosed = false

  get count(): number {
    return this.#all.size
  }

  add(tag: number, delivery: Delivery): void {
    this.#all.set(tag, delivery)
  }

  /** @returns whether it was held */
  settle(tag: number, verdict: Verdict, transaction?: Transaction): boolean {
    const delivery = this.#all.get(tag)
    if (!delivery) return false
    this.#all.delete(tag)
    if (transaction) transaction.addSettlement({ holder: this, tag, delivery, verdict })
    else settle(delivery, verdict)
    return true
  }

  /** Includes both ends. @returns how many were held */
  settleRange(first: number, last: number, verdict: Verdict, transaction?: Transaction): number {
    const { count } = this
    if (first === last) return Number(this.settle(last, verdict, transaction))
    for (const tag of this.tags()) {
      if (tag > last) break
      if (tag >= first) this.settle(tag, verdict, transaction)
    }
    return count - this.count
  }

  /** In ascending order. */
  tags(): Iterable<number> {
    if (!this.#isSorted) this.#all = new Map([...this.#all].sort(([one], [other]) => one - other))
    this.#isSorted = true
    return this.#all.keys()
  }

  takeBack(tag: number, delivery: Delivery): void {
    this.#isSorted = false
    if (this.#isClosed) settle(delivery, 'returned')
    else this.add(tag, delivery)
  }

  /**
   * @param lastSeen later messages were only prefetched. If that is not known, all are flagged as redelivered, but only
   *   the oldest counts as failed. Otherwise a whole prefetch would reach the delivery limit together
   */
  close(lastSeen: number | undefined): void {
    const [oldest = 0] = this.tags()
    this.#isClosed = true
    for (const [tag, delivery] of this.#all)
      delivery.release(tag <= (lastSeen ?? oldest), lastSeen === undefined)
    this.#all.clear()
  }
}
