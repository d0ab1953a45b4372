interface Link<Item> {
  readonly item: Item
  older: Link<Item> | undefined
  newer: Link<Item> | undefined
}

/** A set that knows its newest item. Each operation takes constant time. */
export class StackSet<Item> {
  readonly #links = new Map<Item, Link<Item>>()
  #top: Link<Item> | undefined

  get newest(): Item | undefined {
    return this.#top?.item
  }

  add(item: Item): void {
    if (this.#links.has(item)) return
    const link: Link<Item> = { item, older: this.#top, newer: undefined }
    if (this.#top) this.#top.newer = link
    this.#top = link
    this.#links.set(item, link)
  }

  delete(item: Item): void {
    const link = this.#links.get(item)
    if (!link) return
    this.#links.delete(item)
    if (link.older) link.older.newer = link.newer
    if (link.newer) link.newer.older = link.older
    else this.#top = link.older
  }
}
