import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { cleanLog, sortEarly } from '../../../../broker/test-kit/test-reclaim.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../../../../protocol/model/names.ts'
import type { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { BranchStage } from '../../test-kit/branch-stage.ts'
import { fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { committedRecords } from '../../test-kit/test-transactions.ts'
import { commit, fill, Stage } from '../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'

const { NONE, PRODUCER_FENCED } = ErrorCode

/** Lets a broker delete its present messages as on a full disk. */
async function deleteForSpace(test: ModuleFixture): Promise<void> {
  const { log, settings } = test.broker.store
  const { end, files } = log
  test.topic('junk', 1)
  for (let i = 0; i < 5; i++) await test.send({ topic: 'junk', body: Buffer.alloc(files.fileBytes / 3, 1) })
  const before = { ...settings.retention }
  Object.assign(settings.retention, { isCleanForciblyEnabled: true, cleanForciblyRatio: 0 })
  await test.clock.advance(21_000)
  Object.assign(settings.retention, before)
  assert.ok(log.minOffset >= end)
}

describe('A Kafka transaction whose records are deleted', () => {
  for (const restarts of [false, true])
    it(`for space is aborted at its commit${restarts ? ', also after a restart' : ''}`, async (t) => {
      const stage = await Stage.open(t)
      const producer = await stage.producer()
      await fill(producer, 'deleted', 1)
      await deleteForSpace(stage.kafka.test)
      if (restarts) await stage.restart('kill')
      assert.equal(await producer.send('out', 0, ['last']), NONE)
      assert.equal(await producer.end(true), PRODUCER_FENCED)
      const [partition] = partitionsOf(
        await stage.kafka.ask(Fetch, fetchOf('out', [1], { isolationLevel: 1 })),
      )
      assert.deepEqual([partition?.lastStableOffset, committedRecords(partition)], [3, []])
      assert.equal(await stage.offset(), -1)
      assert.equal(await producer.init(), NONE)
      await commit(producer, 'again', 1)
    })

  it('at one of its broker groups is aborted at all of them', async (t) => {
    const stage = await BranchStage.open(t, { store: { commitLogFileBytes: 64 * 1024 } })
    await stage.fill('deleted', 1)
    await deleteForSpace(stage.cluster.at('c').test)
    assert.equal(await stage.producer.end(true), PRODUCER_FENCED)
    await stage.cluster.clock.advance(50)
    assert.deepEqual(await stage.read(['a', 'b']), [[], []])
  })

  for (const isFreed of [false, true])
    it(`by a request is aborted at its commit${isFreed ? ', also when their space is freed' : ''}`, async (t) => {
      const stage = await Stage.open(t)
      const { test } = stage.kafka
      const producer = await stage.producer()
      await fill(producer, 'purged', 1)
      test.broker.retained.starts.raise('out', new Map([[0, 1]]))
      if (isFreed) await sortEarly(test)
      assert.equal(await producer.end(true), PRODUCER_FENCED)
    })

  it('by a request cannot commit its later records alone', async (t) => {
    const stage = await Stage.open(t)
    const { test } = stage.kafka
    const producer = await stage.producer()
    await fill(producer, 'purged', 1)
    test.broker.topicRetention.deleteRecords('out', new Map([[0, 1]]))
    await sortEarly(test)
    await test.clock.advance(20_000)
    await producer.send('out', 0, ['later'])
    assert.equal(await producer.end(true), PRODUCER_FENCED)
  })

  it('is not one whose partition loses only earlier records', async (t) => {
    const stage = await Stage.open(t)
    const [open, other] = [await stage.producer('open'), await stage.producer('other')]
    assert.equal(await open.add('out', [0]), NONE)
    await commit(other, 'earlier', 1)
    assert.equal(await open.send('out', 0, ['kept']), NONE)
    stage.kafka.test.broker.topicRetention.deleteRecords('out', new Map([[0, 2]]))
    await stage.kafka.test.clock.advance(100)
    assert.equal(await open.end(true), NONE)
  })
})

describe('An open Kafka transaction', () => {
  it('keeps its records beyond the retention of their topic, until it ends', async (t) => {
    const stage = await Stage.open(t)
    const { test } = stage.kafka
    const start = () => test.broker.views.at({ topic: 'out', queueId: 0 }, 'topic')?.start
    test.broker.policies.set('out', new Map([['retention.ms', '1000']]))
    const producer = await stage.producer()
    await fill(producer, 'expired', 1)
    await test.clock.advance(2000)
    await sortEarly(test)
    assert.equal(start(), 0)
    assert.equal(await producer.end(true), NONE)
    await test.clock.advance(2000)
    await sortEarly(test)
    assert.ok((start() ?? 0) > 0)
  })
})

describe('The space of Kafka transactions', () => {
  it('is freed while a fetch waits with aborted records, which it still reports', async (t) => {
    const stage = await Stage.open(t)
    const { client, test } = stage.kafka
    const producer = await stage.producer()
    await fill(producer, 'aborted', 1)
    await sortEarly(test)
    assert.equal(await producer.end(false), NONE)
    await commit(producer, 'committed', 2)
    const waiting = client.ask(
      Fetch,
      fetchOf('out', [0], { isolationLevel: 1, minBytes: 100_000, maxWaitMs: 20_000 }),
    )
    await test.clock.advance(10)
    await sortEarly(test)
    await test.clock.advance(2000)
    assert.deepEqual(test.broker.store.segments.firstUndecided(), [])
    const [partition] = partitionsOf(await test.clock.advanceUntilSettled(waiting, 30_000))
    assert.deepEqual(
      committedRecords(partition).map(({ value }) => value),
      ['committed'],
    )
  })

  it('shrinks to the last record of each id, from which a start can take back a lost commit', async (t) => {
    const stage = await Stage.open(t)
    const [idle, busy] = [await stage.producer('idle'), await stage.producer('busy')]
    assert.equal(await idle.add('in', [0]), NONE)
    const values = Array.from({ length: 40 }, (_, index) => `v${index}`)
    for (const value of values) await commit(busy, value, 5)
    const { test } = stage.kafka
    await sortEarly(test)
    await cleanLog(test)
    const { queues, segments } = test.broker.store
    const queue = queues.existing(PRODUCER_TRANSACTION_TOPIC, 0) ?? assert.fail()
    const stored = Array.from({ length: queue.maxOffset }, (_, at) => queue.entrySync(at)).filter(Boolean)
    assert.equal(stored.length, 2)
    assert.equal(segments.sealedEnd(queue), queue.maxOffset)
    await stage.restart('kill')
    assert.equal(await idle.end(true), NONE)
    await stage.kafka.test.clock.advance(6000)
    await commit(busy, 'lost', 6)
    stage.sync('/store/ternmq/journal')
    await stage.restart('lost')
    await stage.expect(values, 5)
  })
})
