import { poll } from '../peer/interruption.ts'
import { sendFields } from '../peer/remoting.ts'
import { ask, askMany } from './bench-client.ts'
import { fillAndExpire, type LoadParts, readMetrics } from './loads.ts'
import { topicName } from './tables.ts'

const BODY = Buffer.alloc(100, 'e')
const EXPIRY_MS_MAX = 900_000

/**
 * Sends a message with a key to each topic, reads what tools read, and waits until checkpoints have
 * saved all these queues and retention has walked over them.
 */
export async function useEveryTopic(parts: LoadParts): Promise<void> {
  const { brokers, connection, sizes } = parts
  await askMany(connection, { count: sizes.topics * sizes.usedQueues, window: 50 }, (index) => [
    310,
    {
      ...sendFields(topicName(index % sizes.topics), Math.floor(index / sizes.topics)),
      i: `KEYS\u0001order-${index}\u0002`,
    },
    BODY,
  ])
  await readMetrics(parts)
  await askMany(connection, { count: sizes.topics, window: 32 }, (index) => [
    202,
    { topic: topicName(index) },
  ])
  const last = { topic: topicName(sizes.topics - 1), queueId: sizes.usedQueues - 1 }
  const end = (await ask(connection, [30, last])).fields.offset
  await fillLogUntil(parts, async () => (await ask(connection, [31, last])).fields.offset === end)
  const walkCount = (): number => brokers.logLines(/deleted old messages/).length
  // the next walk begins when everything that follows this one has ended
  const before = walkCount()
  await fillLogUntil(parts, async () => walkCount() >= before + 2)
  await readMetrics(parts)
  // deletes the queues of topics that do not exist
  await ask(connection, [316, {}])
}

async function fillLogUntil(parts: LoadParts, isDone: () => Promise<boolean>): Promise<void> {
  const attempt = async (): Promise<boolean> => {
    if (await isDone()) return true
    await fillAndExpire({ ...parts, round: 9 })
    return false
  }
  await poll(attempt, { what: 'the messages to expire', withinMs: EXPIRY_MS_MAX, everyMs: 500 })
}
