/**
 * Binary search: the first index in [from, end) whose condition is true, or `end`. The condition must change from false
 * to true only once.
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
