import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '#ternmq/base/steps.ts'
import { TestAmqp } from '#ternmq/modules/amqp/amqp091/test-kit/test-amqp.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { OPERATOR } from '#ternmq/modules/amqp/model/types/clients.ts'
import { TestStomp } from '#ternmq/modules/amqp/stomp/test-kit/test-stomp.ts'
import type { TestGateway } from '#ternmq/modules/contract/test-kit/test-gateway.ts'
import { TestMqtt } from '#ternmq/modules/mqtt/gateway/test-kit/test-mqtt.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'

const LIMIT = 400_000
const SMALL = { memory: { objectBytes: LIMIT } }
const STORED = { properties: { sessionExpiry: 600 } }

const usageOf = ({ budget }: TestGateway) => budget.memory.heap.usage()
const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index))
const countOf = (texts: string[], start: string) => texts.filter((text) => text.startsWith(start)).length

function assertWithinLimit(gateway: TestGateway): void {
  const bytes = Object.values(usageOf(gateway)).reduce((sum, each) => sum + each)
  assert.ok(bytes > LIMIT / 2 && bytes <= LIMIT, `${bytes} bytes`)
}

describe('the memory budget with AMQP clients', () => {
  it('pauses a consumer without a prefetch, serves another one, and loses nothing', async (t) => {
    const amqp = await TestAmqp.open(t, SMALL)
    const [status, quietStatus] = [amqp.queue('q'), amqp.queue('quiet')]
    const [greedy, quiet] = [await amqp.connect(), await amqp.connect()]
    greedy.publish('q', ...numbers(5000))
    greedy.send('basic.consume', { queue: 'q' })
    await amqp.pass(2)
    let tag = countOf(greedy.take(), 'basic.deliver')
    assert.ok(tag > 1000 && tag < 2100, `${tag} deliveries`)
    assertWithinLimit(amqp)

    quiet.publish('quiet', ...numbers(20))
    quiet.send('basic.consume', { queue: 'quiet' })
    await amqp.pass(1)
    assert.equal(quietStatus().unacked, 20)
    greedy.send('channel.open', {}, 2)
    greedy.send('basic.get', { queue: 'q' }, 2)
    await amqp.expect(greedy, 'channel.open-ok', 'channel.close 406')

    for (let round = 0; round < 4; round++) {
      greedy.send('basic.ack', { deliveryTag: 0, multiple: true })
      await amqp.clock.advance(100)
      tag += countOf(greedy.take(), 'basic.deliver')
    }
    assert.deepEqual([tag, status().ready, status().unacked], [5000, 0, 0])
    quiet.connection.destroy()
    await amqp.pass(1)
    assert.equal(usageOf(amqp).deliveries, 0)
  })

  it('refuses the transaction that has most, and commits the others', async (t) => {
    const amqp = await TestAmqp.open(t, SMALL)
    const status = amqp.queue('q')
    const [large, small] = [await amqp.connect(), await amqp.connect()]
    for (const client of [large, small]) client.send('tx.select')
    small.publish('q', 'small')
    large.publish('q', ...numbers(50).map(() => Buffer.alloc(10_000)))
    await amqp.clock.advance(100)
    assert.match(JSON.stringify(large.methods), /no memory for more transactions \(setting memoryBytesMax\)/)
    small.send('tx.commit')
    await amqp.expect(small, 'tx.select-ok', 'tx.commit-ok')
    assert.deepEqual([status().ready, usageOf(amqp).transactions], [1, 0])
  })

  const definitions = {
    queues: (name: string) => ['queue.declare', { queue: name, durable: true }] as const,
    exchanges: (name: string) => ['exchange.declare', { exchange: name, type: 'direct' }] as const,
    bindings: (name: string) =>
      ['queue.bind', { queue: 'q', exchange: 'amq.topic', routingKey: `${name}.#` }] as const,
  }
  for (const [what, methodOf] of Object.entries(definitions))
    it(`refuses new ${what}, serves the old ones, and counts nothing after the deletion of their host`, async (t) => {
      const amqp = await TestAmqp.open(t, SMALL)
      const status = amqp.queue('q')
      const [greedy, quiet] = [await amqp.connect(), await amqp.connect()]
      for (const number of numbers(2000)) {
        const [name, fields] = methodOf(number)
        greedy.send(name, fields)
      }
      await amqp.pass(2)
      assert.equal(greedy.take().at(-1), 'channel.close 406')
      assertWithinLimit(amqp)
      quiet.send('queue.declare', { queue: 'q', durable: true })
      quiet.send('queue.declare', { queue: 'replies', exclusive: true })
      quiet.send('queue.bind', { queue: 'replies', exchange: 'amq.direct', routingKey: 'r' })
      quiet.publish('q', 'message')
      await amqp.expect(quiet, 'queue.declare-ok', 'queue.declare-ok', 'queue.bind-ok')
      assert.equal(status().ready, 1)
      await amqp.clock.advanceUntilSettled(amqp.test.broker.feature(amqpModel).vhosts.delete('/'), 10_000)
      await amqp.pass(1)
      const { bindings, definitions } = usageOf(amqp)
      assert.deepEqual([bindings, definitions], [0, 0])
    })

  it('refuses further consumers and channels', async (t) => {
    const amqp = await TestAmqp.open(t, SMALL)
    amqp.queue('q')
    const [consumers, channels] = [await amqp.connect(), await amqp.connect()]
    for (const consumerTag of numbers(400)) consumers.send('basic.consume', { queue: 'q', consumerTag })
    await amqp.pass(1)
    assert.equal(consumers.take().at(-1), 'channel.close 406')
    for (let number = 2; number < 400; number++) channels.send('channel.open', {}, number)
    await amqp.pass(1)
    assert.ok(channels.take().includes('connection.close 506'))
  })

  it('blocks the publishers of long backlogs until these are purged', async (t) => {
    const amqp = await TestAmqp.open(t, { memory: { objectBytes: 60_000 } })
    const [one, quietStatus] = [amqp.queue('one'), amqp.queue('quiet')]
    amqp.queue('two')
    const [greedy, quiet] = [await amqp.connect(), await amqp.connect()]
    // the ids of each queue have gaps, so that they take memory
    for (let round = 0; round < 12; round++, await amqp.clock.advance(100))
      for (const body of numbers(1000)) for (const queue of ['one', 'two']) greedy.publish(queue, body)
    const { ready } = one()
    assert.ok(ready > 2000 && ready < 12_000, `${ready} messages`)
    quiet.publish('quiet', 'message')
    await amqp.pass(1)
    assert.deepEqual([one().ready, quietStatus().ready], [ready, 1])
    const { queues } = amqp.test.broker.feature(amqpModel).vhosts.get('/')
    const purged = queues.purge('one', OPERATOR)
    queues.purge('two', OPERATOR)
    await amqp.pass(5)
    assert.equal(purged + one().ready, 12_000)
  })
})

describe('the memory budget with STOMP clients', () => {
  it('keeps a durable subscription whose replacement is refused', async (t) => {
    const stomp = await TestStomp.open(t, SMALL)
    const subscribe = async (headers: object) => {
      const client = await stomp.connect({ 'client-id': 'c' })
      client.send('SUBSCRIBE', {
        id: 1,
        destination: '/topic/t',
        'activemq.subscriptionName': 'd',
        ...headers,
      })
      await stomp.pass(1)
      return client
    }
    await stomp.leave(await subscribe({}))
    const sender = await stomp.connect()
    sender.publish('/topic/t', ['kept'], { persistent: 'true' })
    await stomp.pass(1)
    stomp.budget.memory.heap.track({ other: () => LIMIT })
    assert.match((await subscribe({ selector: 'a = 1' })).text, /memoryBytesMax/)
    assert.deepEqual((await subscribe({})).take(), ['kept'])
  })

  it('pauses deliveries, and refuses a large transaction', async (t) => {
    const stomp = await TestStomp.open(t, SMALL)
    const sender = await stomp.connect()
    sender.publish('/queue/q', numbers(3000))
    const headers = { ack: 'client', 'activemq.prefetchSize': 30_000 }
    const consumer = await stomp.subscriber('/queue/q', headers)
    await stomp.pass(2)
    const bodies = consumer.take()
    assert.ok(bodies.length > 300 && bodies.length < 2100, `${bodies.length} deliveries`)
    assertWithinLimit(stomp)
    for (let round = 0; round < 12; round++) {
      consumer.settle('ACK', bodies.at(-1) ?? '')
      await stomp.clock.advance(100)
      bodies.push(...consumer.take())
      if (bodies.length === 3000) break
    }
    assert.deepEqual(bodies, numbers(3000))
    await stomp.leave(consumer)

    sender.send('BEGIN', { transaction: 't' })
    sender.publish('/queue/other', numbers(2000), { transaction: 't' })
    await stomp.pass(1)
    assert.match(sender.text, /no memory for more transactions/)
    const { consumers, deliveries, transactions } = usageOf(stomp)
    assert.deepEqual([consumers, deliveries, transactions], [0, 0, 0])
  })
})

describe('the memory budget with MQTT clients', () => {
  it('refuses new stored state, and still serves known and clean sessions', async (t) => {
    const mqtt = await TestMqtt.open(t, SMALL)
    const greedy = await mqtt.connect({ clientId: 'greedy', ...STORED })
    for (const name of numbers(3000)) greedy.subscribe(`commands/${name}`, 1)
    await mqtt.pass(2)
    assert.equal(greedy.take().at(-1), 'suback 0x97')
    greedy.publish(
      ...numbers(500).map((topic) => ({ topic, qos: 1, isRetained: true, payload: 'x' }) as const),
    )
    await mqtt.pass(2)
    assert.equal(greedy.take().at(-1), 'puback 0x97')
    assertWithinLimit(mqtt)

    const clean = await mqtt.subscriber('commands/0')
    clean.publish({ topic: 'commands/0', payload: 'go' })
    await mqtt.expect(clean, 'publish commands/0 go')
    await mqtt.expect(greedy, 'publish commands/0 go')
    const back = await mqtt.connect({ clientId: 'greedy', isCleanStart: false, ...STORED })
    assert.ok(back.packets[0]?.isResumed)

    mqtt.test.broker.feature(mqttModel).sessions.delete('greedy')
    await mqtt.pass(1)
    await mqtt.subscriber('other', { clientId: 'new', ...STORED })
  })

  it('drops only the copy of a slow subscriber if QoS 0 meets a full backlog', async (t) => {
    const mqtt = await TestMqtt.open(t, { memory: { objectBytes: 60_000 } })
    for (const filter of ['t', 'gap']) {
      const slow = await mqtt.connect({ properties: { receiveMaximum: 1 } })
      slow.subscribe(filter, 1)
    }
    const sender = await mqtt.connect()
    for (let round = 0; round < 6; round++, await mqtt.clock.advance(100))
      for (const payload of numbers(500))
        for (const topic of ['t', 'gap']) sender.publish({ topic, qos: 1, payload })
    const healthy = await mqtt.subscriber('t')
    mqtt.budget.memory.heap.count('connections', 60_000)
    assert.ok(mqtt.test.broker.queues.isBlocked)
    sender.publish({ topic: 't', payload: 'fresh' })
    await mqtt.expect(healthy, 'publish t fresh')
  })

  it('limits the messages in flight, and frees them with the connection', async (t) => {
    const mqtt = await TestMqtt.open(t, { memory: { objectBytes: 100_000 } })
    const [device, sender] = [await mqtt.subscriber('t'), await mqtt.connect()]
    sender.publish(...numbers(1000).map((payload) => ({ topic: 't', qos: 1, payload }) as const))
    await mqtt.pass(2)
    const count = device.take().length
    assert.ok(count > 100 && count < 520, `${count} in flight`)
    for (const { packetId, type } of device.packets) if (type === 'publish') device.ack('puback', packetId)
    await mqtt.pass(1)
    assert.ok(device.take().length > 100)
    device.connection.destroy()
    await mqtt.pass(1)
    assert.equal(usageOf(mqtt).deliveries, 0)
  })
})

describe('the memory budget with topics and groups', () => {
  it('renews the groups of a heartbeat beside one that is refused', async (t) => {
    const { test } = await TestAmqp.open(t, SMALL)
    const { clients, memory } = test.broker
    test.consume('old', ['orders'], 1)
    memory.track({ consumers: () => LIMIT })
    await test.clock.advance(100_000)
    assert.throws(() => test.consume('old', ['orders', 'more'], 1), { kind: 'outOfMemory' })
    await test.clock.advance(100_000)
    assert.ok(clients.consumerGroup('old')?.hasMember(1))
  })

  it('refuses new ones, and frees their memory when they are deleted', async (t) => {
    const gateway = await TestAmqp.open(t, SMALL)
    const { broker } = gateway.test
    const before = usageOf(gateway)
    const create = (name: string, queueNums: number) =>
      runToEnd(
        broker.definitions.puttingTopics([
          {
            name,
            next: ({ configs }) => ({
              config: topicConfig(name, { readQueueNums: queueNums, writeQueueNums: queueNums }),
              configs,
            }),
          },
        ]),
      )
    const refused = { kind: 'outOfMemory' }
    create('wide', 200)
    assert.throws(() => create('wide', 400), refused)
    assert.throws(() => numbers(100).map((name) => broker.topics.forSend(name, 'TBW102', 4)), refused)
    assert.throws(() => numbers(100).map((name) => broker.groups.getOrCreate(name)), refused)
    assert.throws(() => numbers(100).map((name) => broker.offsets.forClientRequest(name, 'wide')), refused)
    assertWithinLimit(gateway)
    create('wide', 200)
    await gateway.test.send({ topic: 'wide', body: 'message' })

    for (const name of numbers(100)) await broker.definitions.deleteGroup(name, true)
    for (const name of ['wide', ...numbers(100)]) broker.topics.deleteAll([name])
    const { groups, topics } = usageOf(gateway)
    assert.deepEqual([groups, topics], [before.groups, before.topics])
  })
})
