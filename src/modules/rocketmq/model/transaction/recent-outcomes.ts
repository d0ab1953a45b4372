/** How a transaction ended. The outcome is final, except that an admin can resume a parked transaction. */
export type TransactionEndState = 'COMMITTED' | 'ROLLED_BACK' | 'PARKED'

/**
 * The outcomes of recently ended transactions, by origin, so that a repeated request gets the same response. Lookups
 * are rare, so outcomes are only appended, and indexed at the next lookup.
 */
export class RecentOutcomes {
  readonly #countMax: number
  /** Ring buffer of transaction ids (origins), parallel to `#outcomes`. Entry n is at index n modulo `#countMax`. */
  readonly #origins: number[] = []
  readonly #outcomes: TransactionEndState[] = []
  #count = 0
  #highestOrigin = -1
  /** Ring buffer position of each transaction id. Covers only the first `#indexedCount` outcomes ever added. */
  readonly #index = new Map<number, number>()
  #indexedCount = 0

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  add(origin: number, ending: TransactionEndState): void {
    const at = this.#count % this.#countMax
    if (this.#count >= this.#countMax && this.#count - this.#countMax < this.#indexedCount)
      this.#index.delete(this.#origins[at] as number)
    this.#origins[at] = origin
    this.#outcomes[at] = ending
    this.#count++
    this.#highestOrigin = Math.max(this.#highestOrigin, origin)
  }

  get(origin: number): TransactionEndState | undefined {
    // Fast path: a new transaction is later in the log than all ended ones.
    if (origin > this.#highestOrigin) return undefined
    const from = Math.max(this.#indexedCount, this.#count - this.#countMax)
    for (let number = from; number < this.#count; number++)
      this.#index.set(this.#origins[number % this.#countMax] as number, number % this.#countMax)
    this.#indexedCount = this.#count
    const at = this.#index.get(origin)
    return at === undefined ? undefined : this.#outcomes[at]
  }
}
