import type { MergedStep, ReplicaTrend } from './merged-trend.ts'

const FORECAST_POINTS_MIN = 3

/** The lag forecast uses only this many recent time steps, so that it follows a backlog that has begun to shrink. */
const LAG_STEPS = 6

/** Forecasts further ahead than this are not reported. */
const HORIZON_SECONDS = 365 * 86_400

export interface LagForecast {
  readonly lagPerSecond: number | undefined
  /** The estimated seconds until the lag is gone. Undefined unless there is a shrinking lag. */
  readonly lagGoneSeconds: number | undefined
}

export interface DiskForecast {
  readonly diskFullSeconds: number
  /** The address of the broker whose disk will be full first. */
  readonly diskFullAt: string
}

export function lagForecast(steps: readonly MergedStep[]): LagForecast {
  const points = steps
    .slice(-LAG_STEPS)
    .flatMap(({ atMs, isComplete, lag }) =>
      isComplete && lag !== undefined ? [[atMs / 1000, lag] as const] : [],
    )
  const slope = slopeOf(points)
  if (slope === undefined) return { lagPerSecond: undefined, lagGoneSeconds: undefined }
  return {
    lagPerSecond: Math.round(slope * 100) / 100 || 0,
    lagGoneSeconds: secondsFor(points.at(-1)?.[1] ?? 0, -slope) || undefined,
  }
}

/** Predicts which disk will be full first, extrapolating the whole time range. Undefined if none is filling. */
export function diskForecast(trends: readonly ReplicaTrend[]): DiskForecast | undefined {
  const forecasts = trends.flatMap(({ address, steps }) => {
    const { diskBytes, diskUsedBytes = 0 } = steps.at(-1) ?? {}
    const slope = slopeOf(steps.map((step) => [step.sampled, step.diskUsedBytes ?? 0]))
    const seconds = diskBytes && slope ? secondsFor(diskBytes - diskUsedBytes, slope) : undefined
    return seconds === undefined ? [] : [{ diskFullSeconds: seconds, diskFullAt: address }]
  })
  return forecasts.sort((one, other) => one.diskFullSeconds - other.diskFullSeconds)[0]
}

function secondsFor(amount: number, perSecond: number): number | undefined {
  return perSecond > 0 && amount / perSecond < HORIZON_SECONDS ? Math.ceil(amount / perSecond) : undefined
}

/** Fits a line through the points by least squares, and returns its slope. */
function slopeOf(points: readonly (readonly [x: number, y: number])[]): number | undefined {
  if (points.length < FORECAST_POINTS_MIN) return undefined
  const meanOf = (axis: 0 | 1): number => points.reduce((sum, point) => sum + point[axis], 0) / points.length
  const [meanX, meanY] = [meanOf(0), meanOf(1)]
  const spread = points.reduce((sum, [x]) => sum + (x - meanX) ** 2, 0)
  return spread > 0 ? points.reduce((sum, [x, y]) => sum + (x - meanX) * (y - meanY), 0) / spread : undefined
}
