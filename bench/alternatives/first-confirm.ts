import { pause } from '../peer/interruption.ts'
import type { Alternative } from './alternative.ts'
import { type Publisher, publishOne } from './publisher.ts'

const START_MS_MAX = 120_000

/** Starts the processes and tries every 3 ms until the first message is confirmed. */
export async function startAlternative(
  { processes, commands, open, label }: Alternative,
  body: Buffer,
): Promise<Publisher> {
  for (const [i, command] of commands.entries()) {
    processes.start(command)
    if (i < commands.length - 1) await processes.awaitPort(command, START_MS_MAX)
  }
  let lastFailure: unknown
  for (const deadlineMs = performance.now() + START_MS_MAX; performance.now() < deadlineMs; await pause(3)) {
    processes.check()
    let publisher: Publisher | undefined
    try {
      publisher = await open(body)
      await publishOne(publisher)
      return publisher
    } catch (error) {
      lastFailure = error // expected while the server starts
      publisher?.close()
    }
  }
  throw new Error(`${label} does not confirm messages`, { cause: lastFailure })
}
