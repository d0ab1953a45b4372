import * as polling from '#ternmq/test/harness/eventually.ts'

/** Enough for the start of a JVM on a busy machine. */
const WAIT_MS_MAX = 180_000

/** Polls slowly, because many attempts start a program. A `FinalError` ends the wait. */
export function eventually(attempt) {
  const isFinal = (error) => error instanceof FinalError
  return polling.eventually(attempt, { withinMs: WAIT_MS_MAX, everyMs: 500, isFinal })
}

/** An error after which another attempt cannot succeed. */
export class FinalError extends Error {}
