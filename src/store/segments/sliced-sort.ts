import { STEPS_PER_READING, type WorkSlices } from '../../base/work-slices.ts'

const VALUES_PER_STEP = 16 * 1024

/** Sorts without a long turn, and leaves out repeated values. Overwrites `values`. */
export async function sortedSet(values: Float64Array, slices: WorkSlices): Promise<Float64Array> {
  if (slices.isDue(STEPS_PER_READING)) await slices.pause()
  if (values.length <= VALUES_PER_STEP) return values.sort().filter((value, at) => value !== values[at - 1])
  const middle = values.length >>> 1
  const left = (await sortedSet(values.subarray(0, middle), slices)).slice()
  const right = await sortedSet(values.subarray(middle), slices)
  let count = 0
  for (let leftAt = 0, rightAt = 0; leftAt < left.length || rightAt < right.length; ) {
    const one = left[leftAt] ?? Number.POSITIVE_INFINITY
    const other = right[rightAt] ?? Number.POSITIVE_INFINITY
    values[count++] = Math.min(one, other)
    if (one <= other) leftAt++
    if (other <= one) rightAt++
    if (count % VALUES_PER_STEP === 0 && slices.isDue(STEPS_PER_READING)) await slices.pause()
  }
  return values.subarray(0, count)
}
