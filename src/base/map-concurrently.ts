/**
 * Maps items with a bounded number of calls at a time.
 * @throws the first error, after all calls under way have ended
 */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  countMax: number,
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  const errors: unknown[] = []
  let next = 0
  const work = async (): Promise<void> => {
    while (next < items.length && errors.length === 0) {
      const index = next++
      results[index] = await map(items[index] as Item)
    }
  }
  const length = Math.min(countMax, items.length)
  await Promise.all(Array.from({ length }, () => work().catch((error) => errors.push(error))))
  if (errors.length > 0) throw errors[0]
  return results
}
