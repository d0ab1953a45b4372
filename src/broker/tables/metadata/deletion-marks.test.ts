import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import { ParkedCount } from '../../../modules/rocketmq/model/admin/parked-count.ts'
import { countDelays, listDelays } from '../../../modules/rocketmq/model/admin/pending-delays.ts'
import { TopicAdmin } from '../../../modules/rocketmq/model/admin/topic-admin.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestTransactions } from '../../../modules/rocketmq/test-kit/test-transactions.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import { QueueInventory } from '../../../store/consume-queue/queue-inventory.ts'

const WAITS: readonly Record<string, string>[] = [
  { DELAY: '3' },
  { TIMER_DELAY_SEC: '10' },
  { TIMER_DELAY_SEC: '50' },
]

function createAgain(test: ModuleFixture): void {
  test.broker.deletions.deleteTopic('orders')
  test.topic('orders', 2)
}

async function sendWaiting(test: ModuleFixture, body: string): Promise<void> {
  for (const properties of WAITS) await test.send({ topic: 'orders', body, properties })
}

describe('a topic that is created again', () => {
  for (const restart of ['no restart', 'killed', 'restarted'] as const)
    it(`gets, lists and counts only its own delayed messages (${restart})`, async () => {
      let tx = TestTransactions.open({ settings: { timerRollWindowSec: 20 } })
      await sendWaiting(tx.test, 'old')
      // a snapshot counts the old timers
      await tx.test.clock.advance(6000)
      createAgain(tx.test)
      await sendWaiting(tx.test, 'new')
      if (restart !== 'no restart') tx = await tx[restart]()
      const { broker, clock } = tx.test
      for (const ms of [100, 6000]) {
        await clock.advance(ms)
        assert.equal(broker.timers.counts().total, 2)
        const { entries } = await clock.advanceUntilSettled(
          listDelays(broker, () => true, 10),
          1000,
        )
        assert.equal(entries.length, 3)
        const counts = await clock.advanceUntilSettled(
          countDelays(broker, () => true),
          1000,
        )
        assert.deepEqual(
          counts.entries.map(({ pending }) => pending),
          [1, 2],
        )
        assert.equal(counts.entries[0]?.nextDueMs, entries.find(({ kind }) => kind === 'level')?.dueMs)
      }
      await clock.advance(60_000)
      assert.deepEqual(await tx.test.bodies('orders'), ['new', 'new', 'new'])
      await tx.close()
    })

  it('gets no open or parked transaction', async () => {
    const tx = TestTransactions.open({ settings: { transactionCheckMax: 1 } })
    const { transactions } = tx.test.broker.feature(rocketmqModel)
    await tx.prepare('parked')
    await tx.rounds(3)
    const [parked] = await tx.test.messages(SystemTopic.TRANS_CHECK_MAX_TIME)
    const open = await tx.prepare('open')
    createAgain(tx.test)
    assert.equal(await tx.commit(open), 'transactionRefused')
    assert.throws(() => transactions.resume(parked?.commitLogOffset ?? 0, assert.ifError), /was deleted/)
    assert.equal(await tx.commit(await tx.prepare('new')), 'ok')
    await tx.rounds(1)
    assert.deepEqual([transactions.count, tx.checks.length, await tx.bodies()], [0, 1, ['new']])
    await tx.close()
  })

  for (const isKilled of [false, true])
    it(`counts only its own parked transactions${isKilled ? ' after a kill' : ''}`, async () => {
      let tx = TestTransactions.open({ settings: { transactionCheckMax: 1 } })
      const count = () => tx.test.clock.advanceUntilSettled(new ParkedCount(tx.test.broker).read(), 1000)
      await tx.prepare('old')
      await tx.rounds(3)
      tx.test.broker.deletions.deleteTopic(tx.test.topic('other').name)
      await tx.rounds(1)
      assert.equal(await count(), 1)
      createAgain(tx.test)
      if (isKilled) tx = tx.killed()
      await (isKilled ? tx.rounds(1) : tx.test.clock.advance(100))
      assert.equal(await count(), 0)
      await tx.close()
    })

  it('has neither the deduplication keys nor the message ids of the old one', async () => {
    const { test } = TestTransactions.open({ settings: { dedupWindowMs: 60_000 } })
    const message = (body: string, key: string) => ({
      topic: 'orders',
      body,
      properties: { TERN_DEDUP_KEY: key },
    })
    const at = await test.send(message('old', 'stored'))
    test.put(message('old', 'unwritten'))
    createAgain(test)
    for (const body of ['new', 'repeated'])
      for (const key of ['unwritten', 'stored']) await test.send(message(body, key))
    assert.deepEqual(await test.bodies('orders'), ['new', 'new'])
    assert.equal(test.broker.messages.at(at), undefined)
    await test.close()
  })

  it('keeps the messages that replace a failed write before the deletion, and corrects its slaves [sweep]', async (t) => {
    const tx = TestTransactions.open()
    const { store, tableCopies } = tx.test.broker
    const slave = ModuleFixture.open({ settings: { isSlave: true, brokerId: 1 } })
    tableCopies.follow(
      (lines) => slave.broker.tableCopies.apply(lines),
      (name, content) => runToEnd(slave.broker.tableCopies.prepare(name, content))(),
    )
    await tx.test.send({ topic: 'orders' })
    const at = tx.test.put({ topic: 'orders', body: 'x'.repeat(1000) })
    t.mock.method(store.log, 'writeSync', () => assert.fail('the disk fails'), { times: 1 })
    createAgain(tx.test)
    await tx.test.clock.advance(30_000)
    assert.equal(slave.broker.store.deletions.all.get('orders'), at)
    await sendWaiting(tx.test, 'new')
    const { test } = tx.killed()
    await test.clock.advance(60_000)
    assert.deepEqual(await test.bodies('orders'), ['new', 'new', 'new'])
    await Promise.all([test.close(), slave.close()])
  })

  it('keeps the messages that replace a lost end of the log', async () => {
    const first = TestTransactions.open()
    await sendWaiting(first.test, 'old')
    first.test.put({ topic: 'orders', body: 'x'.repeat(1000) })
    createAgain(first.test)
    const second = first.killed()
    await sendWaiting(second.test, 'new')
    const { test } = second.killed()
    await test.clock.advance(60_000)
    assert.deepEqual(await test.bodies('orders'), ['new', 'new', 'new'])
    await test.close()
  })
})

it('a recall deletes only a message of its own topic, also after a restart', async () => {
  const tx = TestTransactions.open()
  const due = { TIMER_DELIVER_MS: String(Math.floor(tx.test.clock.nowMs() / 1000) * 1000 + 2900) }
  const keys = { a: 'b_k', a_b: 'k', c: 'b_k' }
  for (const [topic, key] of Object.entries(keys))
    await tx.test.send({ topic: tx.test.topic(topic).name, properties: { ...due, UNIQ_KEY: key } })
  for (const key of ['b_k', 'a_b_k'])
    await tx.test.send({ topic: 'a', properties: { ...due, TIMER_DEL_UNIQKEY: key } })
  await tx.test.clock.advance(Number(due.TIMER_DELIVER_MS) - tx.test.clock.nowMs() - 500)
  const { test } = await tx.restarted()
  await test.clock.advance(5000)
  for (const topic of Object.keys(keys))
    assert.equal((await test.bodies(topic)).length, topic === 'a' ? 0 : 1, topic)
  await test.close()
})

it('a topic with many groups is deleted with few syncs, also at a slave [sweep]', async (t) => {
  const { test } = TestTransactions.open()
  const { deletions, offsets, tableCopies, topics } = test.broker
  const slave = ModuleFixture.open({ settings: { isSlave: true, brokerId: 1 } })
  tableCopies.follow(
    (lines) => slave.broker.tableCopies.apply(lines),
    () => undefined,
  )
  await test.send({ topic: 'orders' })
  for (let group = 0; group < 1000; group++) {
    offsets.of(`g${group}`, 'orders').commit(0, 1)
    topics.ensure(`%RETRY%g${group}_orders`, {})
  }
  const { mock } = t.mock.method(QueueInventory.prototype, 'deleteTopics')
  deletions.deleteTopic('orders')
  assert.equal(mock.callCount(), 2 * 5)
  assert.equal(slave.broker.store.deletions.all.size, 1001)
  assert.deepEqual(slave.broker.store.deletions.all, test.broker.store.deletions.all)
  assert.ok(!slave.broker.topics.all().some(({ isRetry }) => isRetry))
  await Promise.all([test.close(), slave.close()])
})

for (const waitMs of [0, 11_000])
  it(`a group that expires keeps its ${waitMs ? 'unread' : 'waiting'} retry`, async () => {
    const { test } = TestTransactions.open()
    const physicalOffset = await test.send({ topic: 'orders', body: 'failed' })
    const request = { group: 'idle', physicalOffset, delayLevel: 3, reconsumeTimesMax: 16, isUnitMode: false }
    await test.clock.advanceUntilSettled(test.broker.feature(rocketmqModel).retry.sendBack(request), 1000)
    await test.clock.advance(waitMs)
    await test.broker.deletions.deleteGroup('idle', true, { keepsRetries: true })
    await test.clock.advance(11_000)
    assert.deepEqual(await test.bodies('%RETRY%idle'), ['failed'])
    await test.close()
  })

it('the cleanup of unused queues keeps the timers of a missing topic', async () => {
  const { test } = TestTransactions.open()
  await test.send({ topic: 'orders', body: 'first' })
  await test.send({ topic: 'orders', body: 'timer', properties: { TIMER_DELAY_SEC: '30' } })
  await test.clock.advance(15_000)
  test.broker.topics.replay('-orders')
  await test.clock.advanceUntilSettled(new TopicAdmin(test.broker).deleteUnusedQueues(), 1000)
  await test.clock.advance(20_000)
  assert.deepEqual(await test.bodies('orders'), ['first', 'timer'])
  await test.close()
})
