/** Longer delays would fire at once. */
const TIMER_MS_MAX = 2_147_483_647

/** A promise has not settled in time. */
export class HangError extends Error {}

/**
 * Waits for a promise that has no time limit of its own. The work continues after a timeout.
 * @param what names what is awaited. It is called at the timeout
 * @throws HangError
 */
export function within<Result>(limitMs: number, work: Promise<Result>, what: () => string): Promise<Result> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new HangError(`timeout after ${limitMs} ms while waiting for ${what()}`))
    const timer = setTimeout(fail, Math.min(limitMs, TIMER_MS_MAX)).unref()
    work.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
