/** A set that allocates nothing until it has a second item. Items must not be sets. */
export type SmallSet<Item> = Item | Set<Item> | undefined

export function withItem<Item>(few: SmallSet<Item>, item: Item): SmallSet<Item> {
  if (few === undefined) return item
  return (few instanceof Set ? few : new Set([few])).add(item)
}

/** Removes an item, which must be in the set. */
export function withoutItem<Item>(few: SmallSet<Item>, item: Item): SmallSet<Item> {
  return few instanceof Set && few.delete(item) && few.size > 0 ? few : undefined
}

export function sizeOf<Item>(few: SmallSet<Item>): number {
  return few instanceof Set ? few.size : Number(few !== undefined)
}

/** Iterates over the set, and skips items that are removed meanwhile. */
export function itemsOf<Item>(few: SmallSet<Item>): Iterable<Item> {
  if (few === undefined) return []
  return few instanceof Set ? few : [few]
}
