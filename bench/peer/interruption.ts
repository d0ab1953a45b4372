import { setTimeout as sleep } from 'node:timers/promises'
import { eventually, type PollOptions } from '../../test/harness/eventually.ts'

const controller = new AbortController()

/**
 * Aborted by Ctrl+C and SIGTERM. Ends the clients, and lets the program run its `finally` blocks.
 */
export const interrupted: AbortSignal = controller.signal

/** Makes Ctrl+C and SIGTERM abort `interrupted` instead of ending the process at once. */
export function interruptOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => controller.abort(new Error(`interrupted by ${signal}`)))
  }
}

/**
 * Waits for a number of milliseconds.
 * @throws Error if interrupted meanwhile
 */
export async function pause(delayMs: number): Promise<void> {
  await sleep(delayMs, undefined, { signal: interrupted })
}

/** `eventually` that ends at an interruption. By default, each error of the attempt ends it too. */
export function poll<Result>(
  attempt: () => Result | false | Promise<Result | false>,
  { isFinal = () => true, ...options }: PollOptions & { readonly what: string },
): Promise<Result> {
  return eventually<Result>(
    () => {
      interrupted.throwIfAborted()
      return attempt()
    },
    { ...options, isFinal: (error) => interrupted.aborted || isFinal(error) },
  )
}
