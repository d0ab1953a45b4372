import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DEFAULT_QUEUE_RULES } from '../broker/queues/model/queue-rules.ts'
import { TestProducers } from '../broker/test-kit/test-producers.ts'
import { messageWith, TestReceiver, textOf } from '../broker/test-kit/test-queues.ts'
import { putRecord, readRecords } from '../broker/test-kit/test-retention.ts'
import { queueEndAt } from '../broker/topics/offsets/log-epochs.ts'
import { storedMsAt } from '../broker/topics/offsets/stored-time.ts'
import { OPERATOR } from '../modules/amqp/model/types/clients.ts'
import { TestHosts, testMessage } from '../modules/amqp/test-kit/test-hosts.ts'
import { mqttModel } from '../modules/mqtt/model/mqtt-model.ts'
import { PERMIT_ALL } from '../modules/mqtt/model/types/permit.ts'
import { TestLink, topicMessage } from '../modules/mqtt/test-kit/test-sessions.ts'
import { rocketmqModel } from '../modules/rocketmq/model/rocketmq-model.ts'
import { LiteFixture } from '../modules/rocketmq/test-kit/test-lite.ts'
import { TestPops, waiterOf } from '../modules/rocketmq/test-kit/test-pops.ts'
import { TestTier } from './test-kit/test-tier.ts'

const queueOf = ({ store }: TestTier, topic = 'orders') => store.queues.queue(store.topic(topic), 0)

describe('consumers of remote messages', () => {
  for (const delayMs of [1, 60_000])
    it(`pop local queues while the bucket fails after ${delayMs} ms, and the others afterwards`, async () => {
      const tier = new TestTier()
      tier.test.topic('orders', 2)
      await tier.send('orders', 5)
      await tier.offload()
      await tier.test.send({ topic: 'orders', queueId: 1 })
      const reads = tier.setReads({ fault: 'failed', delayMs })
      const { request } = new TestPops(tier.test, { invisibleMs: 600_000 })
      const told: string[] = []
      for (const waitMs of [0, 20_000])
        tier.broker.feature(rocketmqModel).popRequests.pop(request, waitMs, waiterOf(1, told))
      await tier.clock.settle()
      assert.deepEqual(told, ['1 messages'])
      await tier.clock.advance(21_000)
      assert.ok(reads.count <= 22 && tier.problems.length <= 22)
      tier.setReads({ delayMs: 50 })
      await tier.clock.advance(45_000)
      tier.broker.feature(rocketmqModel).popRequests.pop(request, 0, waiterOf(1, told))
      await tier.clock.advance(500)
      assert.deepEqual(told, ['1 messages', 'none', '5 messages'])
    })

  it('keep popped messages over a start in an outage, and redeliver local ones first [sweep]', async () => {
    let tier = new TestTier()
    await tier.send('orders', 2, 0)
    await tier.offload()
    await tier.bodies('orders')
    const pops = new TestPops(tier.test, { invisibleMs: 5000 })
    await pops.pop({ countMax: 1 })
    const [dead] = (await pops.pop({ invisibleMs: 600_000 })) ?? []
    await tier.send('orders', 1, 0)
    await pops.pop()
    const reads = tier.setReads({ fault: 'failed', delayMs: 60_000 })
    tier = await tier.restart()
    assert.equal(reads.count, 0)
    await tier.clock.advance(7000)
    assert.deepEqual(await tier.bodies('%RETRY%billing_orders'), ['orders-2'])
    tier.setReads({ delayMs: 50 })
    await tier.clock.advance(70_000)
    assert.deepEqual(await tier.bodies('%RETRY%billing_orders'), ['orders-2', 'orders-0'])
    tier = await tier.restart()
    await tier.done(tier.broker.feature(rocketmqModel).pops.deadLetters.move(dead ?? assert.fail()))
    assert.deepEqual(await tier.bodies('%DLQ%billing'), ['orders-1'])
  })

  it('deliver and expire the backlogs of queues after an outage [sweep]', async () => {
    const tier = new TestTier()
    const engine = tier.broker.queues
    const dead: string[] = []
    engine.owner = {
      rulesOf: () => ({ ...DEFAULT_QUEUE_RULES, hasDeadLetters: true }),
      deadLetter: (_, message) => dead.push(textOf(message)) > 0,
    }
    const shape = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' } as const
    const queues = Array.from({ length: 12 }, (_, index) => engine.create(`q${index}`, shape))
    engine.publish(messageWith('old'), queues)
    engine.publish(messageWith('due', { ttlMs: 30_000 }), [engine.create('short', shape)])
    await tier.offload()
    const reads = tier.setReads({ fault: 'failed', delayMs: 1 })
    const receiver = Object.assign(new TestReceiver(), { credit: 1000 })
    for (const queue of queues) engine.subscribe(queue, receiver)
    for (let count = 0; count < 50; count++) {
      engine.publish(messageWith('new'), queues.slice(0, 1))
      await tier.clock.advance(10)
    }
    assert.ok(reads.count < 10, `${reads.count} requests`)
    await tier.clock.advance(10_000)
    assert.deepEqual([receiver.bodies, dead], [[], []])
    tier.setReads({ delayMs: 50 })
    await tier.clock.advance(3000)
    assert.deepEqual([receiver.bodies.length, dead, engine.totals.lost], [62, ['due'], 0])
  })

  it('resume sessions in an outage, and send their backlog and retained messages afterwards [sweep]', async () => {
    let tier = new TestTier()
    const connect = async (name: string, filter: string) => {
      const link = new TestLink(tier.broker.feature(mqttModel).sessions, name)
      await tier.clock.advance(10)
      link.client.resume()
      link.subscribe(filter)
      return link
    }
    await connect('away', 'a')
    tier = await tier.restart()
    await tier.clock.advance(100)
    tier.broker.feature(mqttModel).sessions.publish(topicMessage('a', 'kept'), 1, true, {
      clientId: '',
      user: '',
      address: '',
      permit: PERMIT_ALL,
    })
    await tier.offload()
    tier.setOutage(true)
    tier = await tier.restart()
    await tier.clock.advance(100)
    const links = [await connect('away', 'b'), await connect('new', 'a')]
    await tier.clock.advance(5000)
    assert.deepEqual(
      links.map(({ bodies }) => bodies),
      [[], []],
    )
    tier.setOutage(false)
    await tier.clock.advance(5000)
    assert.deepEqual(
      links.map(({ bodies }) => bodies),
      [['kept'], ['kept']],
    )
  })
})

describe('work that needs no bucket', () => {
  it('finds the times and the earlier end of a remote queue [sweep]', async () => {
    const tier = new TestTier()
    const storedMs = tier.clock.nowMs()
    await tier.send('orders', 100)
    await tier.offload()
    const reads = tier.setReads({ fault: 'failed' })
    const queue = queueOf(tier)
    assert.equal(await tier.done(storedMsAt(tier.store, queue, 99)), storedMs)
    assert.equal(queueEndAt(queue, tier.store.log.end), 100)
    assert.equal(await tier.done(tier.store.search.positionFrom(queue, 0)), 0)
    assert.equal(tier.store.localRecordAt(0), undefined)
    assert.equal(await tier.done(tier.store.loadRecord(0, 100)), undefined)
    await tier.clock.advance(120_000)
    assert.equal(reads.count, 0)
  })

  it('recognizes repeated sends whose originals are remote', async () => {
    let tier = new TestTier({ settings: { dedupWindowMs: 600_000 } })
    tier.topic('orders')
    const message = { topic: 'orders', properties: { UNIQ_KEY: 'A1', TERN_DEDUP_KEY: 'A1' } }
    const first = await tier.test.send(message)
    await new TestProducers(tier.test).send()
    await tier.offload()
    const reads = tier.setReads({ fault: 'failed' })
    tier = await tier.restart()
    tier.test.loseSlaves()
    assert.equal(await tier.test.send(message), first)
    assert.equal((await new TestProducers(tier.test).send()).kind, 'duplicate')
    assert.equal(reads.count, 0)
  })

  it('knows a repeated batch after a kill, without the bucket', async () => {
    let tier = new TestTier()
    tier.topic('orders')
    await new TestProducers(tier.test).send()
    await tier.offload()
    const reads = tier.setReads({ fault: 'failed' })
    tier = tier.afterKill()
    await tier.clock.advance(100)
    assert.deepEqual([(await new TestProducers(tier.test).send()).kind, reads.count], ['duplicate', 0])
  })

  it('moves starts within remote runs in the background, and over whole runs in an outage [sweep]', async () => {
    const tier = new TestTier()
    tier.topic('orders', { 'retention.ms': '900000' })
    await tier.send('orders', 2)
    await tier.clock.advance(500_000)
    await tier.send('orders', 2)
    await tier.offload()
    const view = tier.broker.views.of(queueOf(tier), 'topic')
    const reads = tier.setReads({ delayMs: 50 })
    await tier.clock.advance(370_000)
    assert.deepEqual([view.start, reads.count], [0, 0])
    await tier.clock.advance(36_000)
    assert.equal(view.start, 2)
    tier.setOutage(true)
    await tier.clock.advance(500_000)
    assert.equal(view.start, 4)
  })
})

describe('remote runs', () => {
  it('stay in a topic that becomes compacted, with the tombstones of their values [sweep]', async () => {
    const tier = new TestTier()
    const { broker, store } = tier
    tier.topic('orders')
    const queue = queueOf(tier)
    putRecord(broker, queue, { key: 'a', value: 'remote' })
    await tier.offload()
    tier.topic('orders', { 'cleanup.policy': 'compact', 'delete.retention.ms': '1000' })
    for (const value of ['replaced', null]) putRecord(broker, queue, { key: 'a', value })
    const reads = tier.setReads({})
    const compact = async () => {
      await tier.offload()
      await tier.done(store.deleteExpired())
      return store.segments.runsOf(queue).map(({ segment }) => segment.name)
    }
    const values = async () => (await tier.done(readRecords(broker, queue))).map(({ value }) => value)
    assert.deepEqual(await compact(), await compact())
    assert.equal(reads.count, 0)
    assert.deepEqual(await values(), ['remote', null])
    broker.retained.starts.raise('orders', new Map([[0, 1]]))
    await compact()
    assert.deepEqual(await values(), [])
  })

  it('serve lite topics after a start in an outage [sweep]', async () => {
    let tier = new TestTier()
    const fixture = () => Object.assign(new LiteFixture(), { test: tier.test })
    await fixture().declare().send('a1', 'a2')
    await tier.offload()
    const reads = tier.setReads({ fault: 'failed', delayMs: 5000 })
    tier = await tier.restart()
    const lite = fixture()
    await tier.clock.advance(120_000)
    await lite.send('b1')
    assert.equal(reads.count, 0)
    assert.deepEqual(await lite.texts('b'), ['b1'])
    await assert.rejects(lite.texts('a'), { kind: 'busy' })
    tier.setReads({ delayMs: 50 })
    assert.deepEqual(await lite.texts('a'), ['a1', 'a2'])
  })

  it('reach a stream consumer after an outage', async (t) => {
    const tier = new TestTier()
    const hosts = new TestHosts(t, tier.test)
    const { queues } = hosts.host
    hosts.queue('s', { 'x-queue-type': 'stream' })
    hosts.host.publisher.publish(testMessage('', ['s']), OPERATOR)
    await tier.offload()
    const reads = tier.setReads({ fault: 'failed' })
    const receiver = Object.assign(new TestReceiver(), { credit: 1 })
    const options = {
      isExclusive: false,
      needsAck: true,
      prefetch: 1,
      arguments: { 'x-stream-offset': 'first' },
    }
    queues.subscribe(queues.get('s', OPERATOR), receiver, options, OPERATOR)
    await tier.clock.advance(4500)
    assert.deepEqual([receiver.got.length, reads.count], [0, 5])
    tier.setOutage(false)
    await tier.clock.advance(2000)
    assert.equal(receiver.got.length, 1)
  })

  it('have blocks of the same rough size in a volume [sweep]', async () => {
    const tier = new TestTier({ tier: { runsMax: 1 }, store: { commitLogFileBytes: 1024 * 1024 } })
    for (let round = 0; round < 24; round++) {
      await tier.send('orders', 50, 20_000)
      await tier.clock.advance(12_000)
    }
    const queue = queueOf(tier)
    const runs = tier.store.segments.runsOf(queue)
    const [folded, plain] = [true, false].map((isVolume) => {
      const run = runs.find(({ segment }) => (segment.members !== undefined) === isVolume) ?? assert.fail()
      return queue.roughEntry(run.from)?.bytes ?? 0
    })
    assert.ok(folded && plain && folded < 2 * plain, `${folded} and ${plain} bytes`)
  })

  it('let timers and delays continue after a kill in an outage [sweep]', async () => {
    let tier = new TestTier({ capacityBytes: 4 * 1024 * 1024, store: { commitLogFileBytes: 262_144 } })
    tier.topic('due')
    for (const properties of [{ TIMER_DELAY_SEC: '100' }, { DELAY: '6' }, { DELAY: '1' }])
      await tier.test.send({ topic: 'due', properties })
    for (let round = 0; round < 40; round++) {
      await tier.send('orders', 3, 40_000)
      await tier.clock.advance(1000)
    }
    assert.ok(tier.store.sealed.remoteEnd(queueOf(tier, 'due')) > 0)
    const reads = tier.setReads({ fault: 'failed' })
    tier = tier.afterKill()
    await tier.clock.advance(100_000)
    assert.deepEqual([queueOf(tier, 'due').maxOffset, reads.count], [3, 0])
  })
})
