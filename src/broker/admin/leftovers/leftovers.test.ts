import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { readFile } from '../../../base/atomic-file.ts'
import { runToEnd } from '../../../base/steps.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { sqlSubscription } from '../../../protocol/model/subscription-data.ts'
import { testSettings } from '../../../store/test-kit/test-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'

const RETRY = '%RETRY%billing'
const POP_RETRY = '%RETRY%billing_orders'

function open(t: TestContext, settings: Partial<BrokerSettings> = {}) {
  const store = { retention: { ...testSettings().retention, fileReservedHours: 0 } }
  const test = ModuleFixture.open({ settings, store })
  t.after(() => test.close())
  test.topic('orders', 1)
  test.broker.groups.getOrCreate('billing')
  return { test, broker: test.broker, clock: test.clock }
}

/** Lets all messages expire that were sent so far. */
async function expire(test: ModuleFixture): Promise<void> {
  const { store } = test.broker
  const { end } = store.log
  for (let i = 0; i < 6; i++) await test.send({ topic: 'orders', body: 'x'.repeat(1500) })
  await test.clock.advance(60_000)
  await test.clock.advanceUntilSettled(store.deleteExpired(), 10_000)
  assert.ok(store.log.minOffset > end)
}

describe('a deleted group', () => {
  it('takes the retry topics with it that it has read, but not its dead letters', async (t) => {
    const { broker, clock, test } = open(t)
    const pops = new TestPops(test, { invisibleMs: 1000 })
    await test.send({ topic: 'orders' })
    await pops.pop()
    await clock.advance(1500)
    for (const message of (await pops.pop()) ?? []) await pops.ack(message)
    for (const topic of [RETRY, '%DLQ%billing']) await test.send({ topic: test.topic(topic, 1).name })
    broker.offsets.of('billing', RETRY).commit(0, 1)
    assert.ok(broker.topics.get(POP_RETRY))
    await broker.deletions.deleteGroup('billing', false)
    assert.deepEqual([broker.topics.get(RETRY), broker.topics.get(POP_RETRY)], [undefined, undefined])
    assert.equal((await test.bodies('%DLQ%billing')).length, 1)
  })

  it('leaves unread and unacknowledged retries, and dead letters, until they expire', async (t) => {
    const { broker, clock, test } = open(t)
    const pops = new TestPops(test, { invisibleMs: 1000 })
    await test.send({ topic: 'orders' })
    await pops.pop()
    await clock.advance(1500)
    assert.equal((await pops.pop())?.length, 1)
    const topics = [RETRY, '%DLQ%billing', '%RETRY%other']
    for (const topic of topics) await test.send({ topic: test.topic(topic, 1).name })
    broker.groups.getOrCreate('other')
    await broker.deletions.deleteGroup('billing', false)
    const left = (): string[] => [POP_RETRY, ...topics].filter((name) => broker.topics.get(name))
    assert.deepEqual(left(), [POP_RETRY, ...topics])
    // the unacknowledged one is stored again
    await clock.advance(1500)
    await expire(test)
    assert.deepEqual(left(), ['%RETRY%other'])
  })

  it('leaves a retry topic that a consumer uses, or that can be that of another group', async (t) => {
    const { broker, test } = open(t)
    for (const topic of [RETRY, POP_RETRY]) test.topic(topic, 1)
    await broker.deletions.deleteGroup('billing_orders', false)
    test.consume('billing', ['orders'])
    await broker.deletions.deleteGroup('billing', true)
    assert.ok(broker.topics.get(RETRY) && broker.topics.get(POP_RETRY))
  })

  it('keeps a retry topic that gets a message before a Raft group has committed the deletion', async (t) => {
    const { broker, test } = open(t)
    test.topic(RETRY, 1)
    const committed = async (): Promise<void> => void (await test.send({ topic: RETRY }))
    broker.replication = { committed } as typeof broker.replication
    await broker.deletions.deleteGroup('billing', false)
    assert.equal((await test.bodies(RETRY)).length, 1)
    assert.equal(broker.announcedDeletions.all.size, 0)
  })

  for (const isUsed of [true, false])
    it(`${isUsed ? 'stays with a new message' : 'goes without one'} if the leader fails after the announcement`, async (t) => {
      const { broker, test } = open(t)
      test.topic(RETRY, 1)
      const lines: string[] = []
      const { announcedDeletions } = broker
      announcedDeletions.onChange = (line) => lines.push(line)
      broker.replication = { committed: () => new Promise(() => undefined) } as typeof broker.replication
      void broker.deletions.deleteGroup('billing', false)
      broker.replication = undefined
      if (isUsed) await test.send({ topic: RETRY })
      announcedDeletions.replay(`-${RETRY}`)
      for (const line of lines) announcedDeletions.replay(line)
      broker.deletions.finishAnnounced()
      assert.equal(broker.topics.get(RETRY) !== undefined, isUsed)
      assert.equal(announcedDeletions.all.size, 0)
    })
})

describe('a broker', () => {
  it('keeps nothing in memory for a deleted topic and its deleted group', async (t) => {
    const { broker, clock, test } = open(t)
    const { offsets, store } = broker
    const { consumerFilters, pops, requestModes } = broker.feature(rocketmqModel)
    await test.send({ topic: 'orders' })
    await new TestPops(test, { isOrdered: true }).pop()
    pops.popper.sourcesOf(pops.popper.begin(new TestPops(test).request))
    runToEnd(consumerFilters.registering('billing', [sqlSubscription('orders', 'a > 1', 1n)]))
    const setting = { topic: 'orders', consumerGroup: 'billing', mode: 'POP', popShareQueueNum: 0 } as const
    requestModes.set(setting)
    const lines: string[] = []
    requestModes.table.onChange = (line) => lines.push(line)
    broker.deletions.deleteTopic('orders')
    offsets.of('billing', 'named by a message')
    await clock.advance(1000)
    assert.deepEqual(
      [...store.queues.namesInMemory()].filter((name) => name.includes('orders')),
      [],
    )
    assert.deepEqual(
      [...offsets.all()].filter(({ group }) => group === 'billing'),
      [],
    )
    assert.deepEqual([consumerFilters.all(), pops.order.table.size, broker.stats.watchedCount], [[], 0, 0])
    assert.equal(requestModes.of('orders', 'billing').mode, 'PULL')
    // as a slave does
    requestModes.table.replay(JSON.stringify(setting))
    for (const line of lines) requestModes.table.replay(line)
    assert.equal(requestModes.of('orders', 'billing').mode, 'PULL')
  })

  it('does not count deleted topics and groups for the limits of automatic creation', async (t) => {
    const { broker } = open(t, { autoCreatedTopicsMax: 1, autoCreatedGroupsMax: 2 })
    for (const name of ['a', 'b']) {
      broker.topics.forSend(name, 'TBW102', 1)
      broker.groups.getOrCreate(name)
      assert.throws(() => broker.topics.forSend('c', 'TBW102', 1), /autoCreatedTopicsMax/)
      assert.throws(() => broker.groups.getOrCreate('c'), /autoCreatedGroupsMax/)
      broker.deletions.deleteTopic(name)
      await broker.deletions.deleteGroup(name, true)
    }
  })

  it('deletes the queue of a delayed message without a topic when it has expired, and tells its slaves', async (t) => {
    const { broker, clock, test } = open(t)
    await test.send({ topic: test.topic('gone').name, properties: { DELAY: '1' } })
    // as if the table had lost the topic: that is no deletion
    broker.topics.replay('-gone')
    await clock.advance(3000)
    assert.equal((await test.bodies('gone')).length, 1)
    const lines: string[] = []
    broker.tableCopies.follow(
      (text) => lines.push(...text.split('\n')),
      () => undefined,
    )
    await expire(test)
    assert.equal(broker.store.queues.has('gone'), false)
    assert.ok(lines.includes('t-gone'))
  })

  it('forgets the deletion of a topic when its messages have expired, also on disk', async (t) => {
    const { broker, test } = open(t)
    for (let i = 0; i < 150; i++) broker.deletions.deleteTopic(test.topic(`${'t'.repeat(120)}${i}`).name)
    await test.send({ topic: test.topic('again', 1).name })
    broker.deletions.deleteTopic('again')
    await test.send({ topic: test.topic('again', 1).name })
    await expire(test)
    assert.equal(broker.store.deletions.all.size, 0)
    const lines = (): string[] => String(readFile(test.host.disk, '/store/ternmq/queues')).split('\n').sort()
    assert.deepEqual(lines(), ['', 'again 0', 'orders 0'])
    broker.deletions.deleteTopic('again')
    assert.deepEqual(lines(), ['', `- again ${broker.store.log.end}`, 'again 0', 'orders 0'])
  })
})
