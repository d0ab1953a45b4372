import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Consumer, MessageQueue } from '#ternmq/client/index.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { connectLine, type LineClient } from './line-client.ts'
import { lineModule } from './line-protocol.ts'

/** Starts a broker with both gateways, a topic, and one client per gateway. */
async function start(t: TestContext, queueCount = 1) {
  const system = await TestSystem.start(t, { moreModules: [lineModule], settings: { linePort: '0' } })
  const client = await system.client()
  await client.admin.createTopic({ topic: 'orders', queueCount })
  await untilTopic(client, 'orders')
  const line = await connectLine(system.addressOf('line'))
  t.after(() => line.close())
  return { system, client, line }
}

/** Parses `message <topic> <queueId> <offset> <text>`. */
function parse(response: string) {
  const [, topic = '', queueId, offset, ...text] = response.split(' ')
  return { topic, queueId: Number(queueId), offset: Number(offset), text: JSON.parse(text.join(' ')) }
}

describe('two gateways of one broker', () => {
  it('deliver messages of each other to waiting consumers', async (t) => {
    const { client, line } = await start(t)
    const waiting = line.ask('receive', 'lines', 'orders')
    await until(() => client.admin.queues('orders').then(() => true))
    await client.producer().send({ topic: 'orders', body: 'from RocketMQ\n"quoted" é' })
    const message = parse(await waiting)
    assert.deepEqual(message, { topic: 'orders', queueId: 0, offset: 0, text: 'from RocketMQ\n"quoted" é' })
    assert.equal(await line.ask('ack', 'lines', 'orders', 0, 0), 'acked')

    const texts: string[] = []
    const consumer = client.consumer({ group: 'rocketmq', topic: 'orders', from: 'earliest' })
    void consumer.run(({ text }) => void texts.push(text))
    await until(() => texts.length === 1)
    assert.equal(await line.ask('send', 'orders', '"from a line"'), 'sent 0 1')
    await until(() => texts.length === 2)
    assert.deepEqual(texts, ['from RocketMQ\n"quoted" é', 'from a line'])
  })

  it('distribute the queues of a group among its members', async (t) => {
    const { client, line } = await start(t, 4)
    const [byRocketmq, byLines]: [string[], string[]] = [[], []]
    const consumer = client.consumer({ group: 'g', topic: 'orders', from: 'earliest', ordered: true })
    void consumer.run(({ text }) => void byRocketmq.push(text))
    await until(() => queuesOf(consumer).length === 4)
    const receiving = receiveAll(line, 'g', byLines)
    await until(() => queuesOf(consumer).length === 2)
    const sent = Array.from({ length: 40 }, (_, index) => `m${index}`)
    const queues = await client.admin.queues('orders')
    const producer = client.producer()
    for (const [index, body] of sent.entries()) {
      const queue = queues[index % 4]
      assert.ok(queue)
      await producer.send({ topic: 'orders', body }, { queue })
    }
    await until(() => byRocketmq.length + byLines.length >= 40)
    assert.deepEqual([byRocketmq.length, byLines.length], [20, 20])
    assert.deepEqual([...byRocketmq, ...byLines].sort(), sent.sort())
    // the other member gets all queues
    await line.close()
    await receiving
    await until(() => queuesOf(consumer).length === 4)
    for (const queue of queues) await producer.send({ topic: 'orders', body: 'after' }, { queue })
    await until(() => byRocketmq.length === 24)
  })

  it('keep the locks and waiting requests of other clients when a connection closes', async (t) => {
    const { client, line, system } = await start(t, 2)
    const texts: string[] = []
    const consumer = client.consumer({ group: 'g', topic: 'orders', from: 'earliest', ordered: true })
    void consumer.run(({ text }) => void texts.push(text))
    await until(() => queuesOf(consumer).length === 2)
    const [other, pending] = [await connectLine(system.addressOf('line')), line.ask('receive', 'g', 'orders')]
    const waiting = other.ask('receive', 'lines', 'orders')
    await until(() => queuesOf(consumer).length === 1)
    const [kept] = queuesOf(consumer)
    const holderOf = (queueId: number) =>
      system.broker?.feature(rocketmqModel).locks.holder('g', { topic: 'orders', queueId }, Date.now())
        ?.clientId
    const queueId = kept?.queueId ?? -1
    await until(() => holderOf(1 - queueId)?.startsWith('line-') === true)
    const holder = holderOf(queueId)
    assert.ok(holder !== undefined && !holder.startsWith('line-'))
    await line.close()
    await until(() => holderOf(1 - queueId) !== undefined && !holderOf(1 - queueId)?.startsWith('line-'))
    assert.equal(holderOf(queueId), holder)
    await client.producer().send({ topic: 'orders', body: 'm' })
    assert.equal(parse(await waiting).text, 'm')
    await until(() => texts.length === 1)
    await other.close()
    assert.equal(await pending, '')
  })

  it('have common values in /metrics and ternmq top [sweep]', async (t) => {
    const { client, line, system } = await start(t)
    await client.producer().send({ topic: 'orders', body: 'a' })
    await line.ask('send', 'orders', '"b"')
    for (const offset of [0, 1]) {
      assert.equal(parse(await line.ask('receive', 'g', 'orders')).offset, offset)
      await line.ask('ack', 'g', 'orders', 0, offset)
    }
    const { text } = await metricsPage(system.broker)
    const readValue = (name: string, label: string): number =>
      Number(new RegExp(`^${name}\\{.*${label}.*\\} (\\d+)$`, 'm').exec(text)?.[1])
    assert.equal(readValue('rocketmq_messages_in_total', 'topic="orders"'), 2)
    assert.equal(readValue('rocketmq_messages_out_total', 'consumer_group="g"'), 2)
    assert.equal(readValue('rocketmq_consumer_connections', 'protocol_type="line"'), 1)
    const cli = new TestCli(system)
    const looking = cli.run('top', '--interval-seconds', '1', '--times', '1')
    for (let i = 0; i < 10; i++) await line.ask('send', 'orders', '"c"')
    const { out, error } = await looking
    assert.equal(error, '')
    assert.match(out, /^ *orders +\d+ +12 *$/m, out)
  })
})

/** Queues of the topic that are assigned to a consumer. */
function queuesOf({ queues }: Consumer): readonly MessageQueue[] {
  return queues.filter(({ topic }) => topic === 'orders')
}

/** Receives and acknowledges until the connection is closed. */
async function receiveAll(line: LineClient, group: string, texts: string[]): Promise<void> {
  for (;;) {
    const response = await line.ask('receive', group, 'orders')
    if (response === '') return
    const { topic, queueId, offset, text } = parse(response)
    texts.push(text)
    await line.ask('ack', group, topic, queueId, offset)
  }
}
