import type { Duration, Timestamp } from './generated/definition.ts'

/** The end of the year 9999. Clients fail on later timestamps. */
const TIME_MS_MAX = 253_402_300_799_999

/** Converts a duration, or a time since 1970, to milliseconds. */
export function msOf({ nanos, seconds }: Duration | Timestamp): number {
  return seconds * 1000 + Math.trunc(nanos / 1e6)
}

/** The reverse of `msOf`. Moves a value that protobuf does not allow to the nearest one that it does. */
export function timeOf(givenMs: number): Duration & Timestamp {
  const ms = givenMs > 0 ? Math.min(Math.floor(givenMs), TIME_MS_MAX) : 0
  return { seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 }
}
