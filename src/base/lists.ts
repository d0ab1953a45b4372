// A list that is spread into a call is put on the stack, which overflows at about 120,000 items.
// These functions take lists of any length.

/** Appends items to a list. */
export function pushAll<Item>(list: Item[], items: Iterable<Item>): void {
  for (const item of items) list.push(item)
}

/** Returns the highest number, but at least `min`. */
export function highestOf(numbers: Iterable<number>, min: number = Number.NEGATIVE_INFINITY): number {
  let highest = min
  for (const number of numbers) highest = Math.max(highest, number)
  return highest
}

/** Returns the lowest number, but at most `max`. */
export function lowestOf(numbers: Iterable<number>, max: number = Number.POSITIVE_INFINITY): number {
  let lowest = max
  for (const number of numbers) lowest = Math.min(lowest, number)
  return lowest
}

/** Groups items by a key, in the order of their first occurrence. */
export function groupedBy<Item>(items: Iterable<Item>, keyOf: (item: Item) => string): Map<string, Item[]> {
  const groups = new Map<string, Item[]>()
  for (const item of items) {
    const group = groups.get(keyOf(item))
    if (group) group.push(item)
    else groups.set(keyOf(item), [item])
  }
  return groups
}
