/** A map from keys to sets of items. Empty sets are removed. */
export class MultiMap<Key, Item> {
  readonly #sets = new Map<Key, Set<Item>>()

  /** Returns a copy of a key's items, so that the caller may delete items while iterating. */
  of(key: Key): Item[] {
    return [...(this.#sets.get(key) ?? [])]
  }

  countOf(key: Key): number {
    return this.#sets.get(key)?.size ?? 0
  }

  add(key: Key, item: Item): void {
    const known = this.#sets.get(key)
    if (known) known.add(item)
    else this.#sets.set(key, new Set<Item>().add(item))
  }

  delete(key: Key, item: Item): void {
    const known = this.#sets.get(key)
    if (known?.delete(item) && known.size === 0) this.#sets.delete(key)
  }
}
