import { MqError } from './errors.ts'
import type { Clock } from './host.ts'

/** Waits for `work`, and rejects with `lateError` after the time limit. The work is not cancelled. */
export function withTimeout<Value>(
  clock: Clock,
  work: Promise<Value>,
  limitMs: number,
  lateError = (): Error => new MqError('timeout', `no response within ${limitMs} ms`),
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(limitMs, () => reject(lateError()))
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
