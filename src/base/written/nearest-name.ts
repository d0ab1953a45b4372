import { lowestOf } from '../lists.ts'

/**
 * Suggests the known name for a misspelt one. It may differ in capitals, separators and the order of two words, or by
 * one typing error; by two if it is long.
 */
export function nearestName<Name extends string>(unknown: string, known: readonly Name[]): Name | undefined {
  const given = plainName(unknown)
  const words = unknown.replace(/([a-z\d])([A-Z])/g, '$1 $2').split(/[^A-Za-z\d]+/)
  const swapped = words.length === 2 ? plainName(words.reverse().join('')) : undefined
  let best: Name | undefined
  let bestCount = given.length < 10 ? 2 : 3
  for (const name of known) {
    const plain = plainName(name)
    if (Math.abs(plain.length - given.length) >= bestCount) continue
    const count = plain === swapped ? 0 : editDistance(plain, given, bestCount)
    if (count < bestCount) [best, bestCount] = [name, count]
  }
  return best
}

/** A name without capitals and separators. */
export function plainName(name: string): string {
  return name.replace(/[^A-Za-z\d]/g, '').toLowerCase()
}

/** Number of missing, extra, wrong and swapped letters. Stops counting at the limit. */
function editDistance(one: string, other: string, limit: number): number {
  const rows = [Array.from({ length: other.length + 1 }, (_, column) => column)]
  const at = (row: number, column: number): number => rows[row]?.[column] ?? Number.POSITIVE_INFINITY
  for (let row = 1; row <= one.length; row++) {
    const counts = [row]
    rows.push(counts)
    for (let column = 1; column <= other.length; column++) {
      const isSwap = one[row - 1] === other[column - 2] && one[row - 2] === other[column - 1]
      counts.push(
        Math.min(
          at(row - 1, column) + 1,
          at(row, column - 1) + 1,
          at(row - 1, column - 1) + Number(one[row - 1] !== other[column - 1]),
          isSwap ? at(row - 2, column - 2) + 1 : Number.POSITIVE_INFINITY,
        ),
      )
    }
    if (lowestOf(counts) >= limit) return limit
  }
  return at(one.length, other.length)
}
