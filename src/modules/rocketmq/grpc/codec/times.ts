import type { Duration, Timestamp } from './generated/definition.ts'

/** The end of the year 9999. Clients fail on later timestamps. */
const TIME_MS_MAX = 253_402_300_799_999

/** Converts a protobuf Duration or Timestamp to milliseconds. */
export function msOf({ nanos, seconds }: Duration | Timestamp): number {
  return seconds * 1000 + Math.trunc(nanos / 1e6)
}

/** Converts milliseconds to a protobuf Duration or Timestamp, clamped to the valid range. */
export function timeOf(givenMs: number): Duration & Timestamp {
  const ms = givenMs > 0 ? Math.min(Math.floor(givenMs), TIME_MS_MAX) : 0
  return { seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 }
}
