import { IdBits } from '../model/id-bits.ts'

/** Ready messages that wait behind those which their queue had when they returned. This order is not stored. */
export class Requeued {
  readonly ids: IdBits = new IdBits()
  /** Pairs from `#at` on: an id, which may have left, and the first id that is behind it. */
  #order: number[] = []
  #at = 0

  add(id: number, end: number): void {
    this.ids.add(id)
    this.#order.push(id, end)
  }

  /** @param other the first of the other ready messages, or `NO_ID` */
  headBefore(other: number): number {
    while (this.#at < this.#order.length && !this.ids.has(this.#order[this.#at] as number)) this.#at += 2
    if (2 * this.#at > this.#order.length) {
      this.#order = this.#order.slice(this.#at)
      this.#at = 0
    }
    return (this.#order[this.#at + 1] ?? Number.POSITIVE_INFINITY) <= other
      ? (this.#order[this.#at] as number)
      : other
  }
}
