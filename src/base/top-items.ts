/** Keeps the items with the highest ranks above 0, in memory that does not grow with the number of items. */
export class TopItems<Item> {
  readonly #countMax: number
  readonly #rankOf: (item: Item) => number
  #items: Item[] = []
  #rankMin = 0

  constructor(countMax: number, rankOf: (item: Item) => number) {
    this.#countMax = countMax
    this.#rankOf = rankOf
  }

  /** The items, the highest rank first. Those with equal ranks keep their order. */
  get items(): readonly Item[] {
    this.#trim()
    return this.#items
  }

  /** The rank that an item must exceed to be among the highest. */
  get rankMin(): number {
    return this.#rankMin
  }

  /** Whether the item can be among the highest. */
  wants(item: Item): boolean {
    return this.#rankOf(item) > this.#rankMin
  }

  add(item: Item): void {
    if (this.wants(item) && this.#items.push(item) >= 2 * this.#countMax) this.#trim()
  }

  #trim(): void {
    const rankOf = this.#rankOf
    this.#items = this.#items.sort((one, other) => rankOf(other) - rankOf(one)).slice(0, this.#countMax)
    const last = this.#items[this.#countMax - 1]
    if (last !== undefined) this.#rankMin = rankOf(last)
  }
}
