import type { LimitCheck } from '../measure/limits.ts'

/** The figures of a sample that must stay flat, in MiB, and the growth that counts as noise. */
const NOISE_MIB = { anon: 8, heap: 1, buffers: 2, store: 8, bucket: 8 } as const

export type Figure = keyof typeof NOISE_MIB

export const FIGURES = Object.keys(NOISE_MIB) as Figure[]

const GROWTH_SHARE_MAX = 0.03

/**
 * Compares the medians of the last two quarters of a run. Medians ignore the rise and fall between
 * two deletions of log files.
 */
export function flatnessOf(samples: readonly Readonly<Record<Figure, number>>[]): LimitCheck[] {
  const half = samples.slice(Math.floor(samples.length / 2))
  const middle = Math.floor(half.length / 2)
  return FIGURES.map((name) => {
    const values = half.map((sample) => sample[name])
    const [before, after] = [medianOf(values.slice(0, middle)), medianOf(values.slice(middle))]
    const growthMax = Math.max(NOISE_MIB[name], before * GROWTH_SHARE_MAX)
    return {
      name,
      text: `${before.toFixed(1)} MiB in the third quarter, ${after.toFixed(1)} in the fourth (limit: ${growthMax.toFixed(1)} more)`,
      isPassed: after - before <= growthMax,
    }
  })
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN
}
