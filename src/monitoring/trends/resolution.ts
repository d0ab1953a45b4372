import { RANGE_SECONDS, TREND_RANGES, type TrendRange } from '../../protocol/body/trends.ts'
import type { Point } from './series.ts'
import { SAMPLE_SECONDS_MIN } from './trend-settings.ts'

/** The history's resolution level. A higher level has longer time steps, and so needs less memory and CPU. */
export type ResolutionLevel = 0 | 1 | 2

/** Time step of the history in seconds, by range and level. Each divides all longer ones, so steps can be merged. */
const STEP_SECONDS: Readonly<Record<TrendRange, readonly [number, number, number]>> = {
  '15m': [SAMPLE_SECONDS_MIN, 30, 60],
  '1h': [30, 60, 300],
  '6h': [300, 900, 1800],
  '24h': [900, 1800, 3600],
  '7d': [3600, 7200, 14_400],
}

export const KEPT_SECONDS = RANGE_SECONDS['7d']

export function stepOf(range: TrendRange, level: ResolutionLevel): number {
  return STEP_SECONDS[range][level]
}

export function stepEndOf(at: number, step: number): number {
  return Math.ceil(at / step) * step
}

/**
 * Merges the points within each time step, using longer steps for older points. Beyond the longest range, only the last
 * state remains. Mutates the given points.
 */
export function downsample(points: readonly Point[], now: number, level: ResolutionLevel): Point[] {
  const tiers = TREND_RANGES.map((range) => ({
    from: now - RANGE_SECONDS[range],
    step: stepOf(range, level),
  }))
  const kept: Point[] = []
  let [tier, lastEnd] = [tiers.length, Number.NaN]
  for (const point of points) {
    while (tier > 0 && point.at > (tiers[tier - 1]?.from ?? 0)) {
      tier--
      lastEnd = Number.NaN
    }
    const step = tiers[tier]?.step
    const end = step === undefined ? 0 : stepEndOf(point.at, step)
    const before = end === lastEnd ? kept.pop() : undefined
    if (before && step !== undefined) {
      point.inCount += before.inCount
      point.outCount += before.outCount
      point.lagMax = Math.max(point.lagMax, before.lagMax)
    }
    kept.push(point)
    lastEnd = end
  }
  return kept
}
