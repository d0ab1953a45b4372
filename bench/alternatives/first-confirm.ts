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
  const attempt = async (): Promise<Publisher> => {
    const publisher = await open(body)
    try {
      await publishOne(publisher)
      return publisher
    } catch (error) {
      publisher.close()
      throw error
    }
  }
  return processes.poll(attempt, {
    what: `${label} to confirm a message`,
    withinMs: START_MS_MAX,
    everyMs: 3,
  })
}
