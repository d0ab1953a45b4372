import type { Logger } from '#ternmq/base/host.ts'
import type { ScheduleKind } from './schedule-kind.ts'
import { strictRun } from './strict-run.ts'
import { Tally } from './tally.ts'
import { Trail } from './trail.ts'

/** One of 100 schedules is run twice, and must have the same result. */
const TWICE_EVERY = 100

/** Seeds of the schedules: `count` numbers from `from`, with a distance of `step`. */
export interface Seeds {
  readonly from: number
  readonly count: number
  readonly step: number
}

/** Error of a schedule, with its seed. */
export interface Failure {
  readonly seed: number
  readonly text: string
}

/** Totals of several schedules. */
export interface Report {
  readonly count: number
  readonly twiceCount: number
  readonly tally: Tally
}

export const silent: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

interface Observers {
  /** Called for each failure. Returns whether to continue. */
  readonly failed: (failure: Failure) => boolean
  /** Called after each schedule, with the hash of its events. */
  readonly ended?: (seed: number, hash: string) => void
  readonly log?: Logger
}

/** Runs schedules one after the other. */
export async function runSchedules(
  kind: ScheduleKind,
  seeds: Seeds,
  { failed, ended, log = silent }: Observers,
): Promise<Report> {
  const tally = new Tally()
  let count = 0
  let twiceCount = 0
  let hasOrder = true
  while (count < seeds.count && hasOrder) {
    const seed = seeds.from + seeds.step * count++
    const first = await runOne(kind, seed, { tally, log })
    ended?.(seed, first.sum)
    if (first.failure !== undefined) hasOrder = failed({ seed, text: first.failure })
    if (seed % TWICE_EVERY !== 0) continue
    twiceCount++
    const second = await runOne(kind, seed, { tally: new Tally(), log: silent })
    if (second.sum !== first.sum)
      hasOrder = failed({ seed, text: `the second run was different: ${first.sum}, ${second.sum}` })
  }
  return { count, twiceCount, tally }
}

async function runOne(
  kind: ScheduleKind,
  seed: number,
  notes: { readonly tally: Tally; readonly log: Logger },
): Promise<{ sum: string; failure: string | undefined }> {
  const trail = new Trail()
  try {
    await strictRun(() => kind.run(seed, { ...notes, trail }))
    return { sum: trail.sum, failure: undefined }
  } catch (error) {
    const failure = error instanceof Error ? (error.stack ?? error.message) : String(error)
    return { sum: trail.sum, failure }
  }
}
