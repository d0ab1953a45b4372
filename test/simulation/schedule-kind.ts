import type { Logger } from '#ternmq/base/host.ts'
import type { Tally } from './tally.ts'
import type { Trail } from './trail.ts'

/** With `--short`, and so in CI, each kind runs at least this number of schedules. */
export const SHORT_COUNT_MIN = 20

/** Records of a schedule. */
export interface Notes {
  readonly trail: Trail
  readonly tally: Tally
  readonly log: Logger
}

/** A kind of simulation. */
export interface ScheduleKind {
  readonly name: string
  /** Description for `--help`. */
  readonly about: string
  /** Number of schedules in a run. */
  readonly count: number
  /** Number of schedules with `--short`, if that is more than `SHORT_COUNT_MIN`. */
  readonly shortCount?: number
  /** Events that must happen at least once in a run. */
  readonly expected: readonly string[]
  /** The same for events that a run with `--short` may miss. */
  readonly rare?: readonly string[]
  /** Lines that follow a run of several schedules. */
  readonly summary?: (tally: Tally) => string[]
  /** @throws an error if an invariant is violated */
  run(seed: number, notes: Notes): Promise<void>
}
