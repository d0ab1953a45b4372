import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runtimeInfo } from '#ternmq/broker/admin/runtime-info.ts'
import type { Client } from '#ternmq/client/index.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { type TestSlave, TestSystem, untilTopic } from '../harness/test-system.ts'

const topic = 'orders'
const COUNT = 20

/** A master and a slave from which clients may read, with a topic of one queue. */
async function startPair(t: TestContext): Promise<{ system: TestSystem; slave: TestSlave; client: Client }> {
  const system = await TestSystem.start(t, { settings: { slaveReadEnable: 'true' } })
  const slave = await system.startSlave()
  const client = await system.client()
  await client.admin.createTopic({ topic, queueCount: 1 })
  await untilTopic(client, topic)
  return { system, slave, client }
}

async function send(client: Client, count: number): Promise<void> {
  const bodies = Array.from({ length: count }, (_, i) => `${i}`)
  await client.producer().sendBatch(bodies.map((body) => ({ topic, body })))
}

function offsetAt(broker: TestSlave['broker'] | undefined, group = 'g'): number | undefined {
  return broker?.offsets.find(group, topic)?.get(0)
}

function endAt(broker: TestSlave['broker'] | undefined): number {
  return broker?.queries.max({ topic, queueId: 0 }) ?? 0
}

/** Reads from the group's offset, and commits. @returns the first body */
async function read(system: TestSystem, count: number): Promise<string | undefined> {
  const consumer = (await system.client()).consumer({ group: 'g', topic, from: 'earliest', manualAck: true })
  const messages = await consumer.pull({ max: count, waitMs: 10_000 })
  assert.equal(messages.length, count)
  for (const message of messages) consumer.ack(message)
  await consumer.close()
  return messages[0]?.text
}

describe('of a reset at the master and a commit at the slave, the later one counts:', () => {
  async function startRead(t: TestContext) {
    const { system, slave, client } = await startPair(t)
    await send(client, COUNT)
    await read(system, 5)
    await until(() => offsetAt(slave.broker) === 5)
    return { system, slave }
  }

  it('the commit', async (t) => {
    const { system, slave } = await startRead(t)
    system.broker?.offsets.reset('g', topic, 0, 1)
    await until(() => offsetAt(slave.broker) === 1)
    await system.stopBroker()
    assert.equal(await read(system, 10), '1')
    await system.startBroker()
    assert.equal(offsetAt(system.broker), 11)
    assert.equal(await read(system, 1), '11')
  })

  it('the reset, also after the group has read since, and the master has restarted [sweep]', async (t) => {
    const { system, slave } = await startRead(t)
    await system.stopBroker()
    await read(system, 10)
    await slave.stop()
    await system.startBroker()
    system.broker?.offsets.reset('g', topic, 0, 1)
    assert.equal(await read(system, 2), '1')
    await system.stopBroker()
    const { broker } = await system.startSlave()
    assert.equal(broker.tableCopies.ownCommits()[0]?.offset, 15)
    await system.startBroker()
    await until(() => offsetAt(broker) === 3)
    assert.equal(offsetAt(system.broker), 3)
  })
})

describe('a slave', () => {
  it('forgets a consumer that was closed, which would keep its queues while the master is down', async (t) => {
    const { system, slave, client } = await startPair(t)
    await send(client, COUNT)
    const consumer = (await system.client()).consumer({ group: 'g', topic, from: 'earliest' })
    await consumer.pull({ waitMs: 10_000 })
    const count = () => slave.broker.clients.consumerGroup('g')?.clients.length ?? 0
    await until(() => count() === 1)
    await consumer.close()
    assert.equal(count(), 0)
  })

  it('is reported by its master when it is gone, until it returns', async (t) => {
    const { system, slave } = await startPair(t)
    const cli = new TestCli(system)
    const states = () => system.broker?.replication?.status().slaves.map(({ isInSync }) => isInSync)
    await until(() => String(states()) === 'true')
    await slave.stop()
    await until(() => String(states()) === 'false')
    assert.match((await cli.run('check', 'brokers')).out, /^WARNING.*not connected any more/s)
    assert.match((await cli.run('doctor')).out, /slave 1 of .*not connected any more/s)
    await system.startSlave()
    await until(() => String(states()) === 'true')
  })

  it('ignores the deletion of a topic without an error, as RocketMQ sends it to all brokers', async (t) => {
    const { slave, client } = await startPair(t)
    const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic } }
    await until(() => slave.broker.topics.get(topic) !== undefined)
    const { remark } = await client.admin.ask(`127.0.0.1:${slave.port}`, request)
    assert.match(remark ?? '', /copies topics from its master/)
    assert.ok(slave.broker.topics.get(topic))
  })

  it('reports what it has copied in the form of RocketMQ [sweep]', async (t) => {
    const { slave, client } = await startPair(t)
    await send(client, COUNT)
    await client.producer().send({ topic, body: 'later', delayLevel: 1 })
    await client.producer().send({ topic, body: 'timer', delayMs: 100 })
    const reported = (name: string): string | undefined => runtimeInfo(slave.broker).get(name)
    await until(() => endAt(slave.broker) === COUNT + 2)
    assert.ok(Number(reported('putMessageTimesTotal')) >= COUNT + 2)
    assert.ok(Number(reported('putMessageAverageSize')) > 100)
    assert.equal(reported('timerOffsetBehind'), '0')
    await until(() => reported('scheduleMessageOffset_1') === '1,1')
  })

  it('serves consumers while the master is down, which then takes over their offsets [sweep]', async (t) => {
    const { system, slave, client } = await startPair(t)
    await send(client, COUNT)
    await until(() => endAt(slave.broker) === COUNT)
    await system.stopBroker()

    const cli = new TestCli(system)
    assert.match((await cli.run('group', 'list')).out, /No groups exist/)

    const reader = await system.client()
    const seen: string[] = []
    const consumer = reader.consumer({ group: 'g', topic, from: 'earliest' })
    void consumer.run(({ body }) => {
      seen.push(body.toString())
    })
    await until(() => seen.length === COUNT)
    await consumer.close()
    assert.equal(offsetAt(slave.broker), COUNT)
    const progress = await cli.json<{ committed: number }[]>('group', 'progress', 'g')
    assert.equal(progress[0]?.committed, COUNT, JSON.stringify(progress))

    await slave.stop()
    const again = await system.startSlave()
    await system.startBroker()
    // before the slave connects
    assert.equal(offsetAt(system.broker), COUNT)
    await until(() => again.broker.tableCopies.ownCommits().length === 0)
  })

  it('lets clients read as soon as slaveReadEnable is on', async (t) => {
    const system = await TestSystem.start(t)
    const { broker, port } = await system.startSlave()
    const client = await system.client()
    assert.equal(broker.settings.slaveReadEnable, false)
    const body = Buffer.from('slaveReadEnable=true')
    await client.admin.ask(`127.0.0.1:${port}`, { code: RequestCode.UPDATE_BROKER_CONFIG, body })
    assert.equal(broker.settings.slaveReadEnable, true)
  })

  it('is read by groups whose settings say so, while their offsets go to the master', async (t) => {
    const { system, slave, client } = await startPair(t)
    system.broker?.groups.put(subscriptionGroupConfig('g', { brokerId: 1 }))
    await send(client, COUNT)
    let count = 0
    const consumer = client.consumer({ group: 'g', topic, from: 'earliest' })
    void consumer.run(() => {
      count++
    })
    // the response to the first pull names the slave
    await until(() => count === COUNT)
    await send(client, COUNT)
    await until(() => count === 2 * COUNT)
    assert.ok(slave.broker.counters.fetched >= COUNT, `${slave.broker.counters.fetched} from the slave`)
    await consumer.close()
    assert.equal(offsetAt(system.broker), 2 * COUNT)
    assert.deepEqual(slave.broker.tableCopies.ownCommits(), [])
  })

  it('is left by a running consumer when the master returns [sweep]', async (t) => {
    const { system, slave, client } = await startPair(t)
    await send(client, COUNT)
    const seen: number[] = []
    const consumer = client.consumer({ group: 'g', topic, from: 'earliest' })
    void consumer.run(({ queueOffset }) => {
      seen.push(queueOffset)
    })
    await until(() => seen.length === COUNT)
    await until(() => endAt(slave.broker) === COUNT)
    await system.stopBroker()
    await until(() => slave.broker.clients.consumerGroup('g') !== undefined)
    await system.startBroker()
    const other = await system.client()
    await untilTopic(other, topic)
    await send(other, COUNT)
    await until(() => seen.length === 2 * COUNT)
    assert.deepEqual(
      seen,
      seen.map((_, index) => index),
    )
    await consumer.close()
    await until(() => offsetAt(system.broker) === 2 * COUNT)
    await until(() => offsetAt(slave.broker) === 2 * COUNT)
  })

  it('gets the last messages that its master stores while it stops', async (t) => {
    const { system, slave, client } = await startPair(t)
    const producer = client.transactionProducer({ group: 'shop', check: () => 'unknown' })
    // the end of a transaction is noted seconds later, or when the broker stops
    await producer.send({ topic, body: 'paid' }, () => 'commit')
    await until(() => endAt(slave.broker) === 1)
    const master = system.broker?.store
    const end = master?.log.end ?? 0
    await system.stopBroker()
    assert.ok((master?.log.end ?? 0) > end, 'the master stored nothing')
    assert.equal(slave.broker.store.log.end, master?.log.end)
  })

  it('sends offsets to a master that returned before the client noticed it', async (t) => {
    const { system, slave, client } = await startPair(t)
    await send(client, COUNT)
    await until(() => endAt(slave.broker) === COUNT && slave.broker.replication?.isMasterUp === true)
    const { broker } = slave
    broker.groups.getOrCreate('g')
    broker.feature(rocketmqModel).members.commit(1, 'g', { topic, queueId: 0 }, 7)
    system.broker?.groups.getOrCreate('g')
    await until(() => offsetAt(system.broker) === 7, { withinMs: 10_000 })
  })
})
