/** A set that costs no memory until it gets a second item. Items must not be sets. */
export type Few<Item> = Item | Set<Item> | undefined

export function withItem<Item>(few: Few<Item>, item: Item): Few<Item> {
  if (few === undefined) return item
  return (few instanceof Set ? few : new Set([few])).add(item)
}

/** The item must be in the set. */
export function withoutItem<Item>(few: Few<Item>, item: Item): Few<Item> {
  return few instanceof Set && few.delete(item) && few.size > 0 ? few : undefined
}

export function sizeOf<Item>(few: Few<Item>): number {
  return few instanceof Set ? few.size : Number(few !== undefined)
}

/** Skips the items that are removed during the iteration. */
export function itemsOf<Item>(few: Few<Item>): Iterable<Item> {
  if (few === undefined) return []
  return few instanceof Set ? few : [few]
}
