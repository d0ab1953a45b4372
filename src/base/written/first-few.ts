const LISTED_ITEMS_MAX = 10

/** Lists the first items and then `and 12 more`, to keep a message readable. */
export function firstFew(
  items: readonly string[],
  textOf = (item: string): string => item,
  count: number = items.length,
): string[] {
  const more = count > LISTED_ITEMS_MAX ? [`and ${count - LISTED_ITEMS_MAX} more`] : []
  return [...items.slice(0, LISTED_ITEMS_MAX).map((item) => textOf(item)), ...more]
}
