/**
 * Returns the first index in [from, end) that fulfils a condition which changes from false to true
 * once; `end` when none does.
 */
export function firstIndex(from: number, end: number, fulfils: (index: number) => boolean): number {
  let low = from
  let high = end
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (fulfils(middle)) high = middle
    else low = middle + 1
  }
  return low
}

/** Like `firstIndex`, for a condition that needs the disk. */
export async function firstIndexAsync(
  from: number,
  end: number,
  fulfils: (index: number) => Promise<boolean>,
): Promise<number> {
  let [low, high] = [from, end]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (await fulfils(middle)) high = middle
    else low = middle + 1
  }
  return low
}
