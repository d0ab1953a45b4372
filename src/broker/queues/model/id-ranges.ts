/** Ascending, non-adjacent ranges of message ids, as a flat array: `from, end, from, end, ...`. */
export type IdRanges = number[]

/** Stands for "no message". It is higher than all ids. */
export const NO_ID = Number.MAX_SAFE_INTEGER

/** Adds a range that does not begin before the last one. */
export function pushRange(runs: IdRanges, from: number, end: number): void {
  const last = runs.length - 1
  if (last < 0 || from > (runs[last] as number)) runs.push(from, end)
  else runs[last] = Math.max(end, runs[last] as number)
}

/** Builds ranges from ids. @param ids in any order */
export function rangesOf(ids: readonly number[]): IdRanges {
  if (ids.length === 1) return [ids[0] as number, (ids[0] as number) + 1]
  const isSorted = ids.every((id, index) => index === 0 || id > (ids[index - 1] as number))
  const runs: IdRanges = []
  for (const id of isSorted ? ids : Float64Array.from(ids).sort()) pushRange(runs, id, id + 1)
  return runs
}

export function countOf(runs: IdRanges): number {
  let count = 0
  for (let at = 0; at < runs.length; at += 2) count += (runs[at + 1] as number) - (runs[at] as number)
  return count
}

export function* idsOf(runs: IdRanges): Generator<number> {
  for (let at = 0; at < runs.length; at += 2)
    for (let id = runs[at] as number; id < (runs[at + 1] as number); id++) yield id
}

export function unionOf(one: IdRanges, other: IdRanges): IdRanges {
  const runs: IdRanges = []
  for (let i = 0, k = 0; i < one.length || k < other.length; ) {
    if (k === other.length || (i < one.length && (one[i] as number) < (other[k] as number)))
      pushRange(runs, one[i++] as number, one[i++] as number)
    else pushRange(runs, other[k++] as number, other[k++] as number)
  }
  return runs
}

export function subtractRanges(given: IdRanges, removed: IdRanges): IdRanges {
  const runs: IdRanges = []
  for (let i = 0, k = 0; i < given.length; i += 2) {
    let from = given[i] as number
    const end = given[i + 1] as number
    for (; k < removed.length && (removed[k] as number) < end; k += 2) {
      if ((removed[k] as number) > from) runs.push(from, removed[k] as number)
      from = Math.max(from, removed[k + 1] as number)
      // Stay at this removed range, because it can cover the next given range too.
      if (from > end) break
    }
    if (from < end) runs.push(from, end)
  }
  return runs
}
