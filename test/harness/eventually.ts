import { setTimeout as pause } from 'node:timers/promises'
import { HangError, within } from './within.ts'

/** An attempt may take this long, also if `withinMs` is shorter. */
const ATTEMPT_MS = 300_000

export interface PollOptions {
  /** What is awaited, for the message of a timeout. */
  readonly what?: string
  /** Only a failure waits this long. Default: 60 s. */
  readonly withinMs?: number
  /** Pause between attempts. Default: a twentieth of the time waited so far, from 5 to 250 ms. */
  readonly everyMs?: number
  /** Selects the errors after which another attempt cannot succeed. Default: none. */
  readonly isFinal?: (error: unknown) => boolean
}

/**
 * Repeats an attempt while it throws or returns `false`.
 * @returns the result of the successful attempt
 * @throws Error at the timeout, with the last error as its cause; HangError if an attempt does not end
 */
export async function eventually<Result>(
  attempt: () => Result | false | Promise<Result | false>,
  { what, withinMs = 60_000, everyMs, isFinal }: PollOptions = {},
): Promise<Result> {
  const beganMs = performance.now()
  const named = (): string => `one attempt of ${what ?? attempt}`
  const limited = (begun: ReturnType<typeof attempt>): ReturnType<typeof attempt> =>
    begun instanceof Promise ? within(Math.max(withinMs, ATTEMPT_MS), begun, named) : begun
  const isOver = (error: unknown): boolean => error instanceof HangError || isFinal?.(error) === true
  for (;;) {
    let cause: unknown
    try {
      const result = await limited(attempt())
      if (result !== false) return result
    } catch (error) {
      if (isOver(error)) throw error
      cause = error
    }
    const waitedMs = performance.now() - beganMs
    if (waitedMs > withinMs) {
      const text = `timeout after ${withinMs} ms while waiting for ${what ?? attempt}`
      throw cause === undefined ? new Error(text) : new Error(`${text}: ${cause}`, { cause })
    }
    await pause(everyMs ?? Math.min(250, Math.max(5, waitedMs / 20)))
  }
}

/** `eventually` for a condition that must not throw: its first error fails the wait. */
export async function until(
  isDone: () => boolean | Promise<boolean>,
  options: Omit<PollOptions, 'isFinal'> = {},
): Promise<void> {
  await eventually(async () => Boolean(await isDone()), {
    what: `${isDone}`,
    ...options,
    isFinal: () => true,
  })
}

/** `until` that returns at the timeout, for a benchmark that then reports what is missing. */
export function untilOrTimeout(
  isDone: () => boolean,
  { withinMs, everyMs, signal }: { withinMs: number; everyMs: number; signal: AbortSignal },
): Promise<void> {
  const endMs = performance.now() + withinMs
  const isOver = (): boolean => {
    signal.throwIfAborted()
    return isDone() || performance.now() >= endMs
  }
  return until(isOver, { withinMs: Number.POSITIVE_INFINITY, everyMs })
}
