import { IdBits } from '../model/id-bits.ts'

/** The place of a requeued message. */
export interface Place {
  readonly id: number
  /** It is behind the messages below this id. */
  readonly end: number
  /** Orders the requeued messages of all lists of a queue. */
  readonly serial: number
}

/** Ready messages that wait behind those which their queue had when they returned. This order is not stored. */
export class Requeued {
  readonly ids: IdBits = new IdBits()
  /** From `#at` on. Some of their messages may have left. */
  #places: Place[] = []
  #at = 0

  add(place: Place): void {
    this.ids.add(place.id)
    this.#places.push(place)
  }

  get first(): Place | undefined {
    while (this.#at < this.#places.length && !this.ids.has((this.#places[this.#at] as Place).id)) this.#at++
    if (2 * this.#at > this.#places.length) {
      this.#places = this.#places.slice(this.#at)
      this.#at = 0
    }
    return this.#places[this.#at]
  }
}
