/**
 * How a transaction ended. An ending is final, but an admin can resume a transaction that the
 * broker has parked.
 */
export type Ending = 'COMMITTED' | 'ROLLED_BACK' | 'PARKED'

/**
 * The last endings by origin, so that a repeated request gets the same response. Few are ever asked
 * for, so they are only listed at first. A question brings the index up to date.
 */
export class Endings {
  readonly #countMax: number
  /** Two rings. The ending with the number n is at n modulo `#countMax`. */
  readonly #origins: number[] = []
  readonly #endings: Ending[] = []
  #count = 0
  #highestOrigin = -1
  /** Places in the rings by origin, of the endings with a number below `#indexedCount`. */
  readonly #index = new Map<number, number>()
  #indexedCount = 0

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  add(origin: number, ending: Ending): void {
    const at = this.#count % this.#countMax
    if (this.#count >= this.#countMax && this.#count - this.#countMax < this.#indexedCount)
      this.#index.delete(this.#origins[at] as number)
    this.#origins[at] = origin
    this.#endings[at] = ending
    this.#count++
    this.#highestOrigin = Math.max(this.#highestOrigin, origin)
  }

  get(origin: number): Ending | undefined {
    // a new transaction is later in the log than all others
    if (origin > this.#highestOrigin) return undefined
    const from = Math.max(this.#indexedCount, this.#count - this.#countMax)
    for (let number = from; number < this.#count; number++)
      this.#index.set(this.#origins[number % this.#countMax] as number, number % this.#countMax)
    this.#indexedCount = this.#count
    const at = this.#index.get(origin)
    return at === undefined ? undefined : this.#endings[at]
  }
}
