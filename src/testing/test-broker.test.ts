import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { connect } from '../client/connect.ts'
import { TestCluster } from '../client/test-kit/test-cluster.ts'
import type { Duration } from './duration.ts'
import { createTestBroker } from './test-broker.ts'

describe('a test broker', () => {
  it('returns stored messages, and waits for further ones', async () => {
    await using broker = await createTestBroker({ topics: ['orders'] })
    const client = await broker.connect()
    const waiting = broker.waitFor('orders', { count: 2, where: ({ tag }) => tag === 'paid' })
    const producer = client.producer()
    for (const tag of ['new', 'paid', 'paid']) await producer.send({ topic: 'orders', body: tag, tag })
    assert.deepEqual(
      (await waiting).map(({ text }) => text),
      ['paid', 'paid'],
    )
    assert.deepEqual(
      broker.messages('orders').map(({ text }) => text),
      ['new', 'paid', 'paid'],
    )
    assert.equal(broker.lag('nobody', 'orders'), 3)
    await assert.rejects(broker.waitFor('orders', { count: 4, within: '10ms' }), /3 of 4/)
    assert.deepEqual(broker.messages('absent'), [])
  })

  it('delivers a delayed message after the time was moved forward [sweep]', async () => {
    await using broker = await createTestBroker({ topics: ['reminders'] })
    const client = await broker.connect()
    const startMs = broker.nowMs
    await client.producer().send({ topic: 'reminders', body: 'late', delayLevel: 14 }) // 10 minutes
    const seen: number[] = []
    void client.consumer({ group: 'g', topic: 'reminders', from: 'earliest' }).run(() => {
      seen.push(broker.nowMs - startMs)
    })
    await broker.advance('9m')
    assert.deepEqual(seen, [])
    await broker.advance('2m')
    assert.equal(seen.length, 1)
    assert.ok((seen[0] ?? 0) >= 10 * 60_000 && (seen[0] ?? 0) < 10 * 60_000 + 2000, `after ${seen[0]} ms`)
    assert.equal(broker.lag('g', 'reminders'), 0)
  })

  it('keeps its messages across a restart, and clients reconnect [sweep]', async () => {
    await using broker = await createTestBroker({ topics: ['orders'] })
    const client = await broker.connect()
    const producer = client.producer()
    await producer.send({ topic: 'orders', body: 'before' })
    const { address } = broker
    await broker.stop()
    await assert.rejects(producer.send({ topic: 'orders', body: 'lost' }), { retriable: true })
    await broker.start()
    assert.equal(broker.address, address)
    await producer.send({ topic: 'orders', body: 'after' })
    assert.deepEqual(
      broker.messages('orders').map(({ text }) => text),
      ['before', 'after'],
    )
  })

  it('accepts settings, and a client with its own clock', async () => {
    await using broker = await createTestBroker({ settings: { autoCreateTopicEnable: false }, clock: 'real' })
    await using client = await connect({ namesrv: broker.namesrv })
    const sent = client.producer().send({ topic: 'absent', body: 'x' })
    await assert.rejects(sent, { code: 'topicNotExist' })
    await broker.createTopic('there', 1)
    await client.producer({ group: 'other' }).send({ topic: 'there', body: 'x' })
    assert.equal((await broker.waitFor('there'))[0]?.text, 'x')
    await assert.rejects(broker.advance(1), /real clock/)
  })

  it("takes a Kafka topic's own name, and its alias", async () => {
    await using broker = await createTestBroker({ topics: ['shop.paid'] })
    await (await broker.connect()).producer().send({ topic: 'shop%paid', body: 'x' })
    for (const name of ['shop.paid', 'shop%paid']) {
      assert.deepEqual(
        (await broker.waitFor(name)).map(({ topic }) => topic),
        [name],
      )
      assert.equal(broker.lag('a.group', name), 1)
    }
  })

  it('rejects an invalid duration', async () => {
    await using broker = await createTestBroker()
    for (const wrong of ['10', '1w', -1, 'm5'] as Duration[]) {
      await assert.rejects(broker.advance(wrong), { code: 'invalidParameter' })
    }
  })

  it('connects clients by its address, also if the option is undefined', async () => {
    await using broker = await createTestBroker({ topics: ['orders'] })
    await using client = await connect(broker.namesrv)
    await client.producer().send({ topic: 'orders', body: 'x' })
    assert.equal(broker.messages('orders').length, 1)
    // An undefined address must not lead to the default address. The network is simulated, so that
    // a failure of this test reaches no other server.
    const cluster = new TestCluster()
    const options = Object({ namesrv: undefined, host: cluster.host('10.0.1.1') })
    await assert.rejects(cluster.result(broker.connect(options)), {
      code: 'connectionLost',
      message: `cannot reach any NameServer: ${broker.namesrv}`,
    })
  })

  it('names a wrong option or argument', async () => {
    // not typed, as in JavaScript
    const create = Object(createTestBroker)
    await using broker = await createTestBroker()
    const untyped = Object(broker)
    const calls: readonly (readonly [() => unknown, string])[] = [
      [() => create('orders'), 'options must be an object, got "orders"'],
      [() => create({ clock: 'fast' }), `clock must be 'virtual' or 'real', got "fast"`],
      [() => create({ topics: 'orders' }), 'topics must be an array of strings, got "orders"'],
      [
        () => create({ settings: { flushDiskType: undefined } }),
        'settings must be an object with strings, numbers and booleans, got an object',
      ],
      [
        () => create({ log: {} }),
        'log must be a logger with the methods debug, info, warn and error, got an object',
      ],
      [() => untyped.connect('here'), 'options must be an object, got "here"'],
      [() => untyped.createTopic(), 'topic must be a string, got undefined'],
      [() => untyped.createTopic('t', '4'), 'queueCount must be a whole number of at least 1, got "4"'],
      [() => untyped.messages(), 'topic must be a string, got undefined'],
      [() => untyped.waitFor('t', 3), 'options must be an object, got 3'],
      [() => untyped.waitFor('t', { count: '1' }), 'count must be a whole number of at least 0, got "1"'],
      [() => untyped.waitFor('t', { where: 'x' }), 'where must be a function, got "x"'],
      [
        () => untyped.waitFor('t', { within: 'soon' }),
        `within must be a number of milliseconds or a text such as '10m', got "soon"`,
      ],
      [() => untyped.lag(undefined, 't'), 'group must be a string, got undefined'],
      [
        () => untyped.advance(),
        `duration must be a number of milliseconds or a text such as '10m', got undefined`,
      ],
    ]
    for (const [call, message] of calls)
      await assert.rejects(async () => call(), { name: 'ClientError', code: 'invalidParameter', message })
  })
})
