import { IdBits } from '../model/id-bits.ts'

/** The position of a message that was requeued at the back. */
export interface RequeuePlace {
  readonly id: number
  /** The requeued message waits behind all messages below this id. */
  readonly end: number
  /** A sequence number that orders the requeued messages of all lists of a queue. */
  readonly serial: number
}

/** Messages requeued at the back: each waits behind those that the queue had then. This order is not stored. */
export class RequeuedMessages {
  readonly ids: IdBits = new IdBits()
  /** The requeued messages in order, from index `#at` on. Some may already have left the queue. */
  #places: RequeuePlace[] = []
  #at = 0

  add(place: RequeuePlace): void {
    this.ids.add(place.id)
    this.#places.push(place)
  }

  get first(): RequeuePlace | undefined {
    while (this.#at < this.#places.length && !this.ids.has((this.#places[this.#at] as RequeuePlace).id))
      this.#at++
    if (2 * this.#at > this.#places.length) {
      this.#places = this.#places.slice(this.#at)
      this.#at = 0
    }
    return this.#places[this.#at]
  }
}
