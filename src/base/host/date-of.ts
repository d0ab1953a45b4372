import type { Clock } from '../host.ts'

/** Returns the time of a clock for a library that wants a `Date`. */
export function dateOf(clock: Clock): Date {
  return new Date(clock.nowMs())
}
