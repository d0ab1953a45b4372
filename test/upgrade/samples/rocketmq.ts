import assert from 'node:assert/strict'
import type { Client, MessageQueue, ReceivedMessage } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { eventually, untilOrTimeout } from '../../harness/eventually.ts'
import { clientAt, PATIENT, type Site } from '../group.ts'
import { type Check, END, type Sample } from './sample.ts'

/** Long enough to be pending at the next stop. test/store-format has delays of hours. */
const DELAY_MS = 5000
const LEVEL_OF_DELAY = 2

export const rocketmqSamples: readonly Sample[] = [
  { about: 'RocketMQ messages, keys and offsets', level: 1, protocols: [], write: writeMessages },
  { about: 'RocketMQ delayed messages', level: 1, protocols: [], write: writeDelayed },
  { about: 'RocketMQ half messages', level: 1, protocols: [], write: writeHalves },
  {
    about: 'a topic with a long name',
    level: 4,
    protocols: [],
    write: (site, name) => writeMessages(site, name.padEnd(140, 'x'), name),
  },
]

/** Creates a topic with one queue on the group of the site. */
export async function createQueue(
  { brokerName }: Site,
  client: Client,
  topic: string,
): Promise<MessageQueue> {
  await eventually(() => client.admin.createTopic({ topic, queueCount: 1, brokerName }))
  return { topic, brokerName, queueId: 0 }
}

/** Reads from the offset of the group, or else from the start, until it has `count` messages or a minute has passed. */
export async function readQueue(
  site: Site,
  queue: MessageQueue,
  { count, group = 'auditors' }: { count: number; group?: string },
): Promise<ReceivedMessage[]> {
  await using client = await clientAt(site)
  await eventually(() => client.admin.maxOffset(queue))
  await using reader = client.litePull({ group, from: 'earliest', autoCommit: false })
  await reader.assign([queue])
  const messages: ReceivedMessage[] = []
  for (let polls = 0; polls < 120 && messages.length < count; polls++)
    messages.push(...(await reader.pull({ max: 100, waitMs: 500 })))
  return messages
}

async function writeMessages(site: Site, topic: string, group = topic): Promise<Check> {
  await using client = await clientAt(site)
  const queue = await createQueue(site, client, topic)
  const producer = client.producer(PATIENT)
  const first = { body: 'first', tag: 'new', keys: ['k1', 'k2'], properties: { region: 'Köln' } }
  const { messageId } = await producer.send({ topic, ...first })
  const compressed = 'compressed '.repeat(500)
  await producer.send({ topic, body: compressed })
  await producer.sendBatch(['batch 1', 'batch 2'].map((body) => ({ topic, body })))
  const extFields = { consumerGroup: group, topic, queueId: '0', commitOffset: '2' }
  await site.cli.json('group', 'create', group)
  await eventually(() =>
    client.admin.ask(site.address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, extFields }),
  )

  return async (later) => {
    await using reader = await clientAt(later)
    await eventually(() => reader.admin.maxOffset(queue))
    await reader.producer(PATIENT).send({ topic, body: END })
    const all = await readQueue(later, queue, { count: 5 })
    assert.deepEqual(
      all.map(({ queueOffset, text }) => [queueOffset, text]),
      [...[first.body, compressed, 'batch 1', 'batch 2', END].entries()],
    )
    const [head] = all
    assert.deepEqual(
      [head?.messageId, head?.tag, head?.keys, head?.properties.get('region')],
      [messageId, first.tag, first.keys, first.properties.region],
    )
    const rest = await readQueue(later, queue, { count: 3, group })
    assert.deepEqual(textsOf(rest), ['batch 1', 'batch 2', END])
    const { body } = await reader.admin.ask(later.address, {
      code: RequestCode.QUERY_MESSAGE,
      extFields: { topic, key: 'k2', maxNum: '8', beginTimestamp: '0', endTimestamp: String(Date.now()) },
    })
    assert.ok(body.includes(messageId), 'the query by key lacks the message')
  }
}

async function writeDelayed(site: Site, topic: string): Promise<Check> {
  await using client = await clientAt(site)
  const queue = await createQueue(site, client, topic)
  const dueMs = Date.now() + DELAY_MS
  await client.producer(PATIENT).send({ topic, body: 'in an hour', delayMs: 3_600_000 })
  await client.producer(PATIENT).send({ topic, body: 'level', delayLevel: LEVEL_OF_DELAY })
  await client.producer(PATIENT).send({ topic, body: 'timer', delayMs: DELAY_MS })

  return async (later) => {
    const messages = await readQueue(later, queue, { count: 2 })
    assert.deepEqual(textsOf(messages).sort(), ['level', 'timer'])
    for (const { storedMs, text } of messages) assert.ok(storedMs >= dueMs, `${text} was delivered early`)
  }
}

async function writeHalves(site: Site, topic: string): Promise<Check> {
  await using client = await clientAt(site)
  const queue = await createQueue(site, client, topic)
  const producer = client.transactionProducer({ ...PATIENT, group: topic, check: () => 'unknown' })
  for (const body of ['rollback', 'commit']) await producer.send({ topic, body }, () => 'unknown')

  return async (later) => {
    await using checker = await clientAt(later)
    const asked = new Set<string>()
    const outcomeOf = (text: string): 'commit' | 'rollback' => (text === 'rollback' ? text : 'commit')
    const resolver = checker.transactionProducer({
      ...PATIENT,
      group: topic,
      check: ({ text }) => asked.add(text) && outcomeOf(text),
    })
    await eventually(() => checker.admin.maxOffset(queue))
    // a broker knows a producer only after its first message
    await resolver.send({ topic, body: END }, () => 'commit')
    const isAsked = (): boolean => asked.has('commit') && asked.has('rollback')
    await untilOrTimeout(isAsked, { withinMs: 60_000, everyMs: 20, signal: later.t.signal })
    assert.ok(isAsked(), `the broker has checked only [${[...asked]}]`)
    assert.deepEqual(textsOf(await readQueue(later, queue, { count: 2 })).sort(), ['commit', END])
  }
}

export function textsOf(messages: readonly ReceivedMessage[]): string[] {
  return messages.map(({ text }) => text)
}
