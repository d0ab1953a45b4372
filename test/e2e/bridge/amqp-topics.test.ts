import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { type ConfirmChannel, connect, type Message } from 'amqplib'
import kafkajs, { type KafkaMessage } from 'kafkajs'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import { eventually, until } from '../../harness/eventually.ts'
import { kafkaUser, STACK_TRACE, TOPIC } from '../../harness/kafka-user.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { TestSystem } from '../../harness/test-system.ts'

const PORTS = { amqpListenPort: '0', kafkaListenPort: '0' }
const STREAM = { arguments: { 'x-queue-type': 'stream' } }
const FANOUT = { arguments: { 'x-delayed-type': 'fanout' } }
const FIRST = { 'x-stream-offset': 'first' }
const BINARY = Buffer.of(0, 255)

/** The broker closes the connection at the end of the test. A refusal also rejects its call. */
async function channelAt(address = ''): Promise<ConfirmChannel> {
  const connection = (await connect(`amqp://${address}`)).on('error', () => undefined)
  return (await connection.createConfirmChannel()).on('error', () => undefined)
}

async function start(t: TestContext): Promise<{ system: TestSystem; channel: ConfirmChannel }> {
  const system = await TestSystem.start(t, { settings: PORTS })
  return { system, channel: await channelAt(system.addressOf('amqp')) }
}

async function subscribe(channel: ConfirmChannel, key: string): Promise<void> {
  await channel.assertQueue('q')
  await channel.bindQueue('q', 'amq.topic', key)
}

async function read(channel: ConfirmChannel, queue: string, count: number, table = {}): Promise<Message[]> {
  const got: Message[] = []
  await channel.prefetch(1000)
  await channel.consume(queue, (message) => message && got.push(message), { arguments: table })
  await until(() => got.length >= count)
  return got
}

describe('AMQP clients and topics', () => {
  it('exchange messages with KafkaJS, also through a stream', async (t) => {
    const { channel, system } = await start(t)
    await subscribe(channel, 'web%clicks.#')
    const { close, kafka, producer } = await kafkaUser(system.addressOf('kafka'))
    const consumer = kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 50 })
    try {
      const messages = [{ key: 'k', value: 'zipped', headers: { TAGS: 'a.b', raw: BINARY, CC: 'other' } }]
      await producer.send({ topic: TOPIC, messages, compression: kafkajs.CompressionTypes.GZIP })
      const byBody = new Map((await read(channel, 'q', 6)).map((each) => [String(each.content), each]))
      assert.equal(byBody.get('zipped')?.fields.routingKey, 'web%clicks.a.b')
      assert.deepEqual(
        ['zipped', '', 'dead letter'].map((body) => byBody.get(body)?.properties.headers),
        [
          { 'x-key': 'k', raw: BINARY, CC: 'other' },
          { 'x-key': 'gone' },
          { 'x-key': 'failed', trace: STACK_TRACE },
        ],
      )

      await channel.assertQueue('events', STREAM)
      await channel.bindQueue('events', 'amq.topic', '#')
      channel.publish('amq.topic', 'web%clicks.seen', BINARY, { headers: { 'x-key': 'own', DELAY: '3' } })
      const byTopic = new Map<string, KafkaMessage>()
      await consumer.subscribe({ topics: [TOPIC, 'amq.stream.events'], fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ message, topic }) =>
          void (String(message.key) === 'own' && byTopic.set(topic, message)),
      })
      await until(() => byTopic.size === 2)
      assert.deepEqual(
        Array.from(byTopic.values(), ({ value }) => value),
        [BINARY, BINARY],
      )
      assert.deepEqual(byTopic.get(TOPIC)?.headers, { DELAY: Buffer.from('3'), TAGS: Buffer.from('seen') })
    } finally {
      await Promise.all([consumer.disconnect(), close()])
    }
  })

  it('exchange messages with RocketMQ clients', async (t) => {
    const { channel, system } = await start(t)
    const client = await system.client()
    await client.admin.createTopic({ topic: 'orders', queueCount: 2 })
    await subscribe(channel, 'orders.large')
    const body = 'compressed '.repeat(2000)
    const { messageId } = await client.producer().send({ topic: 'orders', tag: 'large', body })
    const [got] = await read(channel, 'q', 1)
    assert.deepEqual([String(got?.content), got?.properties.messageId], [body, messageId])

    channel.publish('amq.topic', 'orders.paid', BINARY, { headers: { 'x-key': 'k' } })
    const seen: ReceivedMessage[] = []
    void client
      .consumer({ group: 'g', topic: 'orders', filter: 'paid', from: 'earliest' })
      .run((each) => void seen.push(each))
    await until(() => seen.length > 0)
    assert.deepEqual([seen[0]?.body, seen[0]?.keys], [BINARY, ['k']])
  })

  it('keep their delayed messages from the consumers of the timer topic', async (t) => {
    const { channel, system } = await start(t)
    const client = await system.client()
    await channel.assertExchange('later', 'x-delayed-message', FANOUT)
    channel.publish('later', '', BINARY, { headers: { 'x-delay': 600_000 } })
    await channel.waitForConfirms()
    await client.producer().send({ topic: 'orders', body: 'public', delayMs: 600_000 })
    const consumer = client.consumer({ group: 'g', topic: 'rmq_sys_wheel_timer', from: 'earliest' })
    const first = await new Promise<ReceivedMessage>((resolve) => void consumer.run(resolve))
    assert.equal(String(first.body), 'public')
  })

  it('leave their queue to a topic with `queue move`', async (t) => {
    const { channel, system } = await start(t)
    const cli = new TestCli(system)
    await cli.json('topic', 'create', 'orders', '--queues', '1')
    await channel.assertQueue('q')
    for (let index = 0; index < 1100; index++) channel.sendToQueue('q', BINARY)
    await channel.get('q')
    const { left, moved } = await cli.json<Record<string, number>>(
      'queue',
      'move',
      'q',
      '--topic',
      'orders',
      '--yes',
    )
    assert.deepEqual(
      [moved, left, system.broker?.store.queues.existing('orders', 0)?.maxOffset],
      [1099, 1, 1099],
    )
  })

  it('cannot bind a topic that spans brokers', async (t) => {
    const { channel, system } = await start(t)
    await system.addBroker('broker-b')
    const { admin } = await system.client()
    await admin.createTopic({ topic: 'orders', queueCount: 1 })
    await until(async () => (await admin.queues('orders')).length === 2)
    await assert.rejects(
      subscribe(channel, 'orders.#'),
      /406.*has queues on broker-b.*Run ternmq cluster upgrade/,
    )
  })

  it('get each message once over leader changes [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { amqpListenPort: '0' })
    const atLeader = (): Promise<ConfirmChannel> =>
      eventually(async () => channelAt((await group.settled()).system?.listeners?.port('amqp').address))
    let channel = await atLeader()
    const producer = (await group.topic()).producer()
    await subscribe(channel, 'orders')
    await channel.assertExchange('later', 'x-delayed-message', FANOUT)
    await channel.assertQueue('due')
    await channel.bindQueue('due', 'later', '')
    await channel.assertQueue('a stream', STREAM)
    channel.sendToQueue('a stream', Buffer.from('deleted'))
    await channel.deleteQueue('a stream')
    await channel.assertQueue('a stream', STREAM)
    for (const round of 'abc') {
      channel.sendToQueue('a stream', Buffer.from(round))
      channel.publish('later', '', Buffer.from(round), { headers: { 'x-delay': 300 } })
      await channel.waitForConfirms()
      const sends = Array.from({ length: 50 }, (_, index) =>
        eventually(() => producer.send({ topic: 'orders', body: round + index })),
      )
      await sends[0]
      const leader = await group.settled()
      await leader.crash()
      await leader.start()
      await Promise.all(sends)
      channel = await atLeader()
    }
    const expected = { q: group.leader?.texts() ?? assert.fail(), due: [...'abc'], 'a stream': [...'abc'] }
    for (const [queue, bodies] of Object.entries(expected)) {
      const got = await read(channel, queue, bodies.length, queue === 'a stream' ? FIRST : {})
      assert.deepEqual(
        got.map(({ content }) => String(content)),
        bodies,
      )
    }
  })
})
