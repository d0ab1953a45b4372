import { durationMsOf } from '../base/written/amounts.ts'
import { invalidValueError } from '../client/checks.ts'

/** A duration: milliseconds, or a number with a unit (`250ms`, `10s`, `10m`, `2h`, `3d`). */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`

/** @throws ClientError invalidParameter for an invalid duration */
export function durationMs(duration: Duration, name = 'duration'): number {
  const ms = typeof duration === 'number' ? duration : durationMsOf(String(duration))
  if (ms !== undefined && Number.isFinite(ms) && ms >= 0) return ms
  throw invalidValueError(name, { expected: "a number of milliseconds or a text such as '10m'" }, duration)
}
