import { JsonFields, readInteger } from '../json/json-fields.ts'
import type { GroupRetryPolicy } from './subscription-group-config.ts'

/** Default parameters of the exponential retry backoff, as in RocketMQ. */
const EXPONENTIAL = { initial: 5000, max: 7_200_000, multiplier: 2 }
const DELAYS_MS = [1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200].map(
  (seconds) => seconds * 1000,
)

export type Exponential = Readonly<typeof EXPONENTIAL>

/** The retry delays in ms: exponential, or a list whose last delay applies to all further retries. */
export type Backoff = Exponential | { readonly next: readonly number[] }

/**
 * Reads the parameters of a group's policy.
 * @throws MqError badBody
 */
export function readBackoff({
  customizedRetryPolicy,
  exponentialRetryPolicy,
  type,
}: GroupRetryPolicy): Backoff {
  if (type === 'EXPONENTIAL') {
    const fields = new JsonFields(exponentialRetryPolicy ?? {}, 'exponentialRetryPolicy')
    const read = (name: keyof Exponential): number => fields.number(name, EXPONENTIAL[name])
    return { initial: read('initial'), max: read('max'), multiplier: read('multiplier') }
  }
  const own = new JsonFields(customizedRetryPolicy ?? {}, 'customizedRetryPolicy').list('next', readInteger)
  return { next: own.length > 0 ? own : DELAYS_MS }
}

/** Returns the delay before the next retry. @param attempt the number of the failed attempt, from 1 */
export function delayMsOf(backoff: Backoff, attempt: number): number {
  if ('next' in backoff) return backoff.next[Math.min(attempt, backoff.next.length) - 1] ?? 0
  return Math.min(backoff.initial * backoff.multiplier ** (attempt - 1), backoff.max)
}
