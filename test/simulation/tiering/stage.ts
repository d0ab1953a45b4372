import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { World } from '../machine/machine.ts'
import type { SitePlan } from '../retention/retention-site.ts'
import type { Notes } from '../schedule-kind.ts'

/** What all parts of a schedule share. */
export type Stage = World & Notes

export interface RunPlan {
  readonly shape: SitePlan['shape']
  /** Whether the history becomes long enough for volumes. */
  readonly folds: boolean
  /** Whether files leave the disk only because it fills. */
  readonly isSmall: boolean
  readonly isBrief: boolean
}

export const BROKER_NAME = 'kept'
export const INTERVAL_MS = 1000
export const DELETE_DELAY_MS = 1000

/** For places where the program would handle an exception. See `strictRun`. */
export function failRun(error: unknown): void {
  void Promise.reject(error)
}

export function oneOf<Item>(random: Random, items: readonly Item[]): Item | undefined {
  return items[randomBelow(random, items.length)]
}

export function noteEvent({ log, tally }: Stage, event: string, fields: object = {}): void {
  log.info(fields, `EVENT ${event}`)
  tally.add(event)
}
