import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'

const SORTED_PER_STEP = 2048
const MERGED_PER_STEP = 16 * 1024

/** Sorts and deduplicates numbers, yielding to the event loop in between. Overwrites `values`. */
export async function sortedSet(
  values: Float64Array,
  slices: WorkSlices,
  spare: Float64Array = new Float64Array(values.length >>> 1),
): Promise<Float64Array> {
  if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  if (values.length <= SORTED_PER_STEP) return distinct(values.sort())
  const middle = values.length >>> 1
  const left = await sortedSet(values.subarray(0, middle), slices, spare)
  const right = await sortedSet(values.subarray(middle), slices, spare)
  spare.set(left)
  const merge = { values, left: spare.subarray(0, left.length), right, count: 0, leftAt: 0, rightAt: 0 }
  while (mergeSome(merge)) if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  const rest = merge.leftAt < left.length ? merge.left.subarray(merge.leftAt) : right.subarray(merge.rightAt)
  values.set(rest, merge.count)
  return values.subarray(0, merge.count + rest.length)
}

function distinct(sorted: Float64Array): Float64Array {
  let count = Math.min(sorted.length, 1)
  for (let at = 1; at < sorted.length; at++)
    if (sorted[at] !== sorted[count - 1]) sorted[count++] = sorted[at] as number
  return sorted.subarray(0, count)
}

type Merge = Record<'values' | 'left' | 'right', Float64Array> &
  Record<'count' | 'leftAt' | 'rightAt', number>

/** Runs a limited number of merge steps. @returns false when one input is exhausted */
function mergeSome(merge: Merge): boolean {
  const { left, right, values } = merge
  let { count, leftAt, rightAt } = merge
  const end = count + MERGED_PER_STEP
  while (count < end && leftAt < left.length && rightAt < right.length) {
    const one = left[leftAt] as number
    const other = right[rightAt] as number
    values[count++] = Math.min(one, other)
    if (one <= other) leftAt++
    if (other <= one) rightAt++
  }
  Object.assign(merge, { count, leftAt, rightAt })
  return count === end
}
