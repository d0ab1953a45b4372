import { setTimeout as pause } from 'node:timers/promises'

/** Enough for the start of a JVM on a busy machine. */
const WAIT_MS_MAX = 180_000

/** Repeats `attempt` until it throws no error. @throws its last error */
export async function eventually(attempt) {
  const deadlineMs = Date.now() + WAIT_MS_MAX
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      if (error instanceof FinalError || Date.now() > deadlineMs) throw error
    }
    await pause(500)
  }
}

/** An error after which another attempt cannot succeed. */
export class FinalError extends Error {}
