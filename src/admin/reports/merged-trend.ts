import { highestOf, lowestOf } from '../../base/lists.ts'
import type { Trend, TrendStep } from '../../protocol/body/trends.ts'

/** The metric history recorded by one replica of a broker group. */
export interface ReplicaTrend extends Trend {
  readonly brokerName: string
  readonly address: string
}

/** The figures of all broker groups in one time step. Figures that no broker knows are undefined. */
export interface MergedStep {
  readonly atMs: number
  readonly inPerSecond: number | undefined
  readonly outPerSecond: number | undefined
  readonly lag: number | undefined
  readonly lagMax: number | undefined
  readonly bytes: number | undefined
  /** The usage of the fullest disk, in %. */
  readonly diskPercent: number | undefined
  /** Whether every broker group has figures for this time step. */
  readonly isComplete: boolean
}

/** Limits the number of time steps in the result, in case the brokers' clocks are far apart. */
const STEPS_MAX = 200

/** Sums the histories of broker groups. Within a group, counters are added and gauges come from the latest leader. */
export function mergedTrend(trends: readonly ReplicaTrend[]): { stepSeconds: number; steps: MergedStep[] } {
  const stepSeconds = highestOf(
    trends.map((trend) => trend.stepSeconds),
    1,
  )
  const groups = new Map<string, Map<number, TrendStep[]>>()
  for (const { brokerName, steps } of trends)
    for (const step of steps) {
      const byEnd = groups.get(brokerName) ?? new Map<number, TrendStep[]>()
      const end = Math.ceil(step.end / stepSeconds) * stepSeconds
      groups.set(brokerName, byEnd.set(end, [...(byEnd.get(end) ?? []), step]))
    }
  const all = [...groups.values()]
  const lastEnds = all.map((byEnd) => highestOf(byEnd.keys()))
  const newest = highestOf(lastEnds)
  // Drop the newest step if a group has not sampled it yet, as that group would be missing from the sum.
  const last = lastEnds.includes(newest - stepSeconds) ? newest - stepSeconds : newest
  const first = Math.max(lowestOf(all.flatMap((byEnd) => [...byEnd.keys()])), last - STEPS_MAX * stepSeconds)
  const steps: MergedStep[] = []
  for (let end = first; end <= last; end += stepSeconds)
    steps.push(
      mergedStepOf(
        end,
        all.map((byEnd) => byEnd.get(end) ?? []),
      ),
    )
  return { stepSeconds, steps }
}

function mergedStepOf(end: number, groups: readonly (readonly TrendStep[])[]): MergedStep {
  const known = groups.filter((steps) => steps.length > 0)
  const total = (figureOf: (steps: readonly TrendStep[]) => number | undefined): number | undefined => {
    const figures = known.flatMap((steps) => figureOf(steps) ?? [])
    return figures.length > 0 ? Math.round(100 * figures.reduce((sum, each) => sum + each)) / 100 : undefined
  }
  const percents = known
    .flat()
    .flatMap(({ diskBytes, diskUsedBytes = 0 }) => (diskBytes ? (100 * diskUsedBytes) / diskBytes : []))
  return {
    atMs: 1000 * (known.length > 0 ? highestOf(known.flat().map(({ sampled }) => sampled)) : end),
    inPerSecond: total((steps) => rateOf(steps, 'inCount')),
    outPerSecond: total((steps) => rateOf(steps, 'outCount')),
    lag: total((steps) => authoritativeSteps(steps).at(-1)?.lag),
    lagMax: total((steps) => highestOf(authoritativeSteps(steps).map(({ lagMax }) => lagMax))),
    bytes: total((steps) => authoritativeSteps(steps).findLast(({ bytes }) => bytes !== undefined)?.bytes),
    diskPercent: percents.length > 0 ? Math.round(10 * highestOf(percents)) / 10 : undefined,
    isComplete: known.length === groups.length,
  }
}

/** Picks a broker group's metric samples, the latest last: the leaders' if there are any, as followers can lag. */
function authoritativeSteps(steps: readonly TrendStep[]): TrendStep[] {
  const led = steps.filter(({ ledMs }) => ledMs > 0)
  return [...(led.length > 0 ? led : steps)].sort((one, other) => one.sampled - other.sampled)
}

/** Computes a message rate. Undefined without a leader, because followers count no sends. */
function rateOf(steps: readonly TrendStep[], count: 'inCount' | 'outCount'): number | undefined {
  const ledMs = steps.reduce((sum, step) => sum + step.ledMs, 0)
  return ledMs > 0 ? (1000 * steps.reduce((sum, step) => sum + step[count], 0)) / ledMs : undefined
}
