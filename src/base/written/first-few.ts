const NAMED_MAX = 10

/** Lists the first items and then `and 12 more`, to keep a message readable. */
export function firstFew(
  items: readonly string[],
  textOf = (item: string): string => item,
  count: number = items.length,
): string[] {
  const more = count > NAMED_MAX ? [`and ${count - NAMED_MAX} more`] : []
  return [...items.slice(0, NAMED_MAX).map((item) => textOf(item)), ...more]
}
