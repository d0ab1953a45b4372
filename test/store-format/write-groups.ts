import assert from 'node:assert/strict'
import type { Client, MessageQueue } from '#ternmq/client/index.ts'
import { until } from '../harness/eventually.ts'
import type { CommittedOffset, Content, LedgerMessage } from './ledger.ts'
import { MINUTE_MS, type Writing } from './writing.ts'

const BROKER = 'broker-a'

/**
 * Retry delays: one message is retried while the store is being written and ends up in the retry
 * topic, the other is retried much later.
 */
const RETRY_MS: Readonly<Record<string, number>> = { 'order 3': 5000, 'order 4': 10 * MINUTE_MS }

/** A group that has consumed all orders except those waiting for a retry and one dead letter. */
export async function writeRetries(writing: Writing): Promise<void> {
  const { client, messages, retries } = writing
  const { Reject, Retry } = writing.library
  const orders = messages.filter(({ topic }) => topic === 'orders')
  const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' })
  const seen: string[] = []
  const beganMs = Date.now()
  const running = consumer.run(({ text }) => {
    seen.push(text)
    const retryMs = RETRY_MS[text]
    if (retryMs !== undefined) throw new Retry({ ms: retryMs })
    if (text === 'order 5') throw new Reject('no such customer')
  })
  await until(() => seen.length === orders.length)
  await consumer.close()
  await running
  assert.equal(seen.length, orders.length)
  for (const [body, retryMs] of Object.entries(RETRY_MS)) {
    const content = contentIn(orders, body)
    retries.push({ ...content, group: 'billing', reconsumeTimes: 1, dueMs: beganMs + retryMs })
  }
  const { messageId } = find(orders, 'order 5')
  const place = { topic: '%DLQ%billing', queueId: 0, queueOffset: 0, messageId }
  messages.push({ ...contentIn(orders, 'order 5'), ...place })
  await until(async () => (await client.admin.maxOffset(queueOf('%RETRY%billing'))) === 1)
}

/** A group with an SQL92 filter. */
export async function writeFilter({ client, library, messages }: Writing): Promise<void> {
  const expected = messages.filter(
    ({ topic, properties }) => topic === 'orders' && Number(properties?.price) > 30,
  )
  const filter = library.sql`price > 30`
  const consumer = client.consumer({ group: 'pricing', topic: 'orders', filter, from: 'earliest' })
  const seen: string[] = []
  const running = consumer.run(({ text }) => {
    seen.push(text)
  })
  await until(() => seen.length === expected.length)
  await consumer.close()
  await running
}

/** A group that consumes in order and holds the lock of its queue until the program ends. */
export async function writeOrdered(writing: Writing): Promise<void> {
  const { client } = writing
  for (let step = 0; step < 5; step++) await writing.send({ topic: 'steps', body: `step ${step}` })
  const options = { group: 'stepping', topic: 'steps', from: 'earliest', ordered: true } as const
  void client.consumer(options).run(() => undefined)
  await until(async () => (await client.admin.committedOffset('stepping', queueOf('steps'))) === 5)
}

/** A group whose offsets an administrator has reset. */
export async function writeReset({ program }: Writing): Promise<void> {
  const place = ['--broker', BROKER, '--queue', '1', '--offset', '2']
  await program.run('offset', 'reset', 'auditors', 'orders', ...place)
}

/** Returns all offsets that these groups have committed for these topics. */
export async function committedOffsets(
  client: Client,
  groups: readonly string[],
  topics: readonly string[],
): Promise<CommittedOffset[]> {
  const found: CommittedOffset[] = []
  for (const topic of topics) {
    for (const queue of await client.admin.queues(topic)) {
      for (const group of groups) {
        const offset = await client.admin.committedOffset(group, queue)
        if (offset !== undefined) found.push({ group, topic, queueId: queue.queueId, offset })
      }
    }
  }
  return found
}

function queueOf(topic: string): MessageQueue {
  return { topic, brokerName: BROKER, queueId: 0 }
}

function find(messages: readonly LedgerMessage[], body: string): LedgerMessage {
  const message = messages.find((each) => each.body === body)
  assert(message, `${body} was not sent`)
  return message
}

/** Returns the contents of a message, for a copy of it. */
function contentIn(messages: readonly LedgerMessage[], text: string): Content {
  const { topic, body, tag, keys, flag, properties } = find(messages, text)
  return { topic, body, tag, keys, flag, properties }
}
