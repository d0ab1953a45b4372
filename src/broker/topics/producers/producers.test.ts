import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { ConsumeProgress } from '../../../modules/rocketmq/model/admin/consume-progress.ts'
import { messagesOf } from '../../../modules/rocketmq/model/pull/pulls.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { PRODUCER_MARK } from '../../../protocol/message/producer-mark.ts'
import { testSettings } from '../../../store/test-kit/test-store.ts'
import { type StoreSettings, TEST_START_MS, testHost } from '../../test-kit/broker-fixture.ts'
import { TEST_TOPIC, type TestBatch, TestProducers } from '../../test-kit/test-producers.ts'
import { lagIn } from '../offsets/unread.ts'
import { QUEUE_PRODUCERS_MAX } from './producer-ledger.ts'
import { PRODUCER_KEPT_MS } from './producer-queues.ts'

const QUEUE = { topic: TEST_TOPIC, queueId: 0 }
const LARGE_FILES = { commitLogFileBytes: 1 << 20, consumeQueueFileBytes: 200_000, index: undefined }

function setUp(
  t: TestContext,
  store: Partial<StoreSettings> = {},
  found?: FaultyDisk,
  nowMs = TEST_START_MS,
) {
  const clock = new VirtualClock(nowMs)
  const disk = found ?? new FaultyDisk({ clock })
  const test = ModuleFixture.open({ host: testHost(disk, clock), store })
  t.after(() => disk.crash())
  if (!found) test.topic(TEST_TOPIC, 2)
  const { broker } = test
  const kafka = new TestProducers(test)
  const kindOf = async (batch: TestBatch): Promise<string> => (await kafka.send(batch)).kind
  const killed = () => setUp(t, store, disk.afterProcessKill(), clock.nowMs() + 1000)
  return { test, broker, producers: broker.producers, clock, disk, kafka, kindOf, killed }
}

describe('idempotent producers', () => {
  it('get the first offsets again for their last five batches', async (t) => {
    const { test, kafka, kindOf } = setUp(t)
    await test.send({ topic: TEST_TOPIC })
    for (let index = 0; index < 6; index++) await kafka.send({ firstSequence: 2 * index, count: 2 })
    const repeated = await kafka.send({ firstSequence: 2, count: 2 })
    assert.deepEqual(repeated, { kind: 'duplicate', firstOffset: 3, endOffset: 5 })
    assert.equal(await kindOf({ firstSequence: 0, count: 2 }), 'outOfOrder')
    assert.equal(await kindOf({ firstSequence: 10, count: 3 }), 'outOfOrder')
    assert.equal(await kindOf({ firstSequence: 13 }), 'outOfOrder')
    assert.equal(await kindOf({ firstSequence: 10, count: 2, queueId: 1 }), 'new')
    assert.equal(kafka.queue().maxOffset, 13)
  })

  it('continue after a kill if the records after their saved state are deleted [sweep]', async (t) => {
    const { test, broker, clock, kafka, killed, producers } = setUp(t, {
      retention: { ...testSettings().retention, fileReservedHours: 0 },
    })
    await kafka.send()
    await clock.advance(125_000)
    await kafka.send({ firstSequence: 1 })
    for (let count = 0; count < 60; count++) await test.send({ topic: TEST_TOPIC, queueId: 1 })
    await clock.advance(11_000)
    await clock.advanceUntilSettled(broker.store.deleteExpired(), 20_000)
    assert.deepEqual([producers.table.get(QUEUE)?.next, kafka.queue().localStart], [1, 2])
    const next = killed()
    await next.clock.advance(100)
    assert.equal(await next.kindOf({ firstSequence: 2 }), 'new')
    assert.equal(await next.kindOf({ firstSequence: 2 }), 'duplicate')
  })

  it('may have the id 0, also after a restart', async (t) => {
    const { kafka, kindOf, killed } = setUp(t)
    assert.deepEqual([await kindOf({ producerId: 0 }), await kindOf({ producerId: 0 })], ['new', 'duplicate'])
    await kafka.sendOpen(0, 'aborted')
    await kafka.end(0, 'abort')
    const next = killed()
    await next.clock.advance(100)
    assert.deepEqual(await next.kafka.bodies(), ['0:0'])
    assert.deepEqual(
      next.producers.producersOf(next.kafka.queue()).map(({ producerId }) => producerId),
      [0],
    )
  })

  it('may begin at any sequence, wrap around, and begin a new epoch at 0', async (t) => {
    const { kindOf } = setUp(t)
    assert.equal(await kindOf({ firstSequence: 2 ** 31 - 2, count: 3 }), 'new')
    assert.equal(await kindOf({ firstSequence: 1 }), 'new')
    assert.equal(await kindOf({ epoch: 1, firstSequence: 2 }), 'outOfOrder')
    assert.equal(await kindOf({ epoch: 1 }), 'new')
    assert.equal(await kindOf({ epoch: 0, firstSequence: 1 }), 'oldEpoch')
  })

  it('get the result of a duplicate with that of the original, and of its copies', async (t) => {
    const { broker, clock, kafka } = setUp(t)
    let copiedEnd = 0
    broker.store.copyRule = { waits: true, stored: () => undefined, copiedEnd: () => copiedEnd }
    const outcomes: string[] = []
    const repeat = async (): Promise<void> => {
      kafka.put({}, (outcome) => outcomes.push(outcome))
      await clock.settle()
    }
    await kafka.send()
    await repeat()
    assert.equal(outcomes.length, 0)
    broker.store.confirmUncopied(broker.store.log.end)
    await clock.settle()
    copiedEnd = broker.store.log.end
    await repeat()
    assert.deepEqual(outcomes, ['replicaTimeout', 'stored'])
  })

  it('repeat batches whose write has failed, and the second cannot overtake the first', async (t) => {
    const { clock, disk, kafka, kindOf } = setUp(t)
    const outcomes: string[] = []
    const heal = disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog'), 'EIO')
    for (const firstSequence of [0, 1, 0]) kafka.put({ firstSequence }, (outcome) => outcomes.push(outcome))
    await clock.settle()
    assert.deepEqual(outcomes, ['notWritable', 'notWritable', 'notWritable'])
    heal()
    await clock.advance(12_000)
    assert.equal(await kindOf({ firstSequence: 1 }), 'outOfOrder')
    assert.deepEqual([await kindOf({}), await kindOf({ firstSequence: 1 })], ['new', 'new'])
    assert.deepEqual(await kafka.bodies(), ['1:0', '1:1'])
  })

  it('store only the rest of a batch that a crash has cut', async (t) => {
    const before = setUp(t)
    await before.kafka.send({ count: 3, cutAfter: 2 })
    const { test, clock, kafka, kindOf } = before.killed()
    assert.equal(kafka.put({ count: 3 }).kind, 'loading')
    await clock.advance(10)
    await test.send({ topic: TEST_TOPIC, body: 'other' })
    assert.equal(await kindOf({ firstSequence: 3 }), 'outOfOrder')
    assert.deepEqual(await kafka.send({ count: 3 }), { kind: 'rest', storedCount: 2, firstOffset: 0 })
    assert.deepEqual(await kafka.send({ count: 3 }), { kind: 'duplicate', firstOffset: 0, endOffset: 4 })
    assert.deepEqual(await kafka.bodies(), ['1:0', '1:1', 'other', '1:2'])
  })

  it('are forgotten after a day, but not because the clock is set', async (t) => {
    const { clock, kafka, kindOf, producers } = setUp(t)
    await kafka.send()
    clock.setWallMs(clock.nowMs() + 2 * PRODUCER_KEPT_MS)
    await clock.advance(2000)
    assert.equal(await kindOf({}), 'duplicate')
    clock.sleep(PRODUCER_KEPT_MS)
    await clock.advance(2000)
    assert.equal(producers.table.size, 0)
    assert.equal(await kindOf({ firstSequence: 9 }), 'new')
  })

  it('are limited in number, except those with an open transaction [sweep]', async (t) => {
    const { clock, kafka, producers } = setUp(t, LARGE_FILES)
    await kafka.sendOpen(0, 'open')
    for (let producerId = 1; producerId <= QUEUE_PRODUCERS_MAX; producerId++) kafka.put({ producerId })
    await clock.settle()
    const ids = producers.producersOf(kafka.queue()).map(({ producerId }) => producerId)
    assert.deepEqual([ids.length, ids[0], ids[1]], [QUEUE_PRODUCERS_MAX, 0, 2])
  })
})

describe('transactions of Kafka producers', () => {
  /** Offsets: 0 `a`, 1 `x`, 2 abort, 3 `b`, 4 commit of `a` and `b`, 5 `y`, 6 abort. */
  async function interleave(kafka: TestProducers): Promise<void> {
    await kafka.sendOpen(1, 'a')
    await kafka.sendOpen(2, 'x')
    await kafka.end(2, 'abort')
    await kafka.sendOpen(1, 'b')
    await kafka.end(1, 'commit')
    await kafka.sendOpen(1, 'y')
    await kafka.end(1, 'abort')
  }

  it('are fenced by a marker with a higher epoch, which may be repeated', async (t) => {
    const { kafka, kindOf, producers } = setUp(t)
    await kafka.sendOpen(1, 'x')
    assert.equal(await kindOf({ firstSequence: 1 }), 'openTransaction')
    assert.equal(await kindOf({ epoch: 1, isTransactional: true }), 'openTransaction')
    assert.deepEqual([await kafka.end(1, 'abort', 1), await kafka.end(1, 'abort', 1)], ['stored', 'stored'])
    assert.equal(await kindOf({ firstSequence: 1, isTransactional: true }), 'oldEpoch')
    await kafka.sendOpen(1, 'a')
    await kafka.end(1, 'abort', 0)
    const open = producers.openTransactions().map(({ epoch, firstOffset }) => [epoch, firstOffset])
    assert.deepEqual(open, [[1, 3]])
    assert.deepEqual(producers.abortedIn(kafka.queue(), 0, 9), [
      { producerId: 1, firstOffset: 0, markerOffset: 1 },
    ])
  })

  it('let a pull wait until they end, also for later messages of others', async (t) => {
    const { test, broker, kafka } = setUp(t)
    const told: string[] = []
    await kafka.sendOpen(1, 'a')
    await kafka.sendOpen(2, 'x')
    broker.feature(rocketmqModel).pulls.pull(kafka.pullRequest(0), 10_000, {
      peer: {
        id: 1,
        address: '127.0.0.1:1',
        isClosed: false,
        onWaitStart: () => undefined,
        onWaitEnd: () => undefined,
      },
      permit: undefined,
      pulled: (_, status, result) => told.push(`${status} ${messagesOf(result).map(({ body }) => body)}`),
      failed: ({ message }) => told.push(message),
    })
    await test.send({ topic: TEST_TOPIC, body: 'b' })
    await kafka.end(2, 'abort')
    assert.equal(told.length, 0)
    await kafka.end(1, 'commit')
    assert.deepEqual(told, ['FOUND a,b'])
  })

  it('show pops, filters and queries the committed records only', async (t) => {
    const { test, broker, kafka } = setUp(t)
    await interleave(kafka)
    await kafka.sendOpen(1, 'open')
    for (const isOrdered of [false, true])
      assert.deepEqual(await new TestPops(test, { group: `g${isOrdered}`, isOrdered }).bodies(), ['a', 'b'])
    assert.deepEqual(await kafka.bodies({ expressionType: 'SQL92', subscription: "KEYS <> 'a'" }), ['b'])
    const all = await test.messages(TEST_TOPIC)
    const shown = all.filter(({ commitLogOffset }) => broker.messages.at(commitLogOffset))
    assert.deepEqual(
      shown.map(({ queueOffset }) => queueOffset),
      [0, 3],
    )
    const query = { topic: TEST_TOPIC, countMax: 9, isUniqueKey: false, beginMs: 0, endMs: 2 * TEST_START_MS }
    const found = await Promise.all(['a', 'x', 'open'].map((key) => broker.messages.byKey({ ...query, key })))
    assert.deepEqual(
      found.map(({ length }) => length),
      [1, 0, 0],
    )
  })

  it('leave no lag after the last committed record', async (t) => {
    const { test, broker, kafka } = setUp(t)
    await interleave(kafka)
    const lagsAt = async (offset: number): Promise<number[]> => {
      const offsets = broker.offsets.of('billing', TEST_TOPIC)
      offsets.commit(0, offset)
      const { offsetTable } = await new ConsumeProgress(broker).ofGroup('billing', [], TEST_TOPIC)
      const ofTools = [...offsetTable.values()][0]?.consumerOffset ?? -1
      const told = broker.queries.consumerOffset('billing', QUEUE, false)
      const { maxOffset } = kafka.queue()
      return [lagIn(broker, offsets, kafka.queue()), maxOffset - ofTools, maxOffset - told]
    }
    assert.deepEqual(await lagsAt(3), [4, 4, 4])
    assert.deepEqual(await lagsAt(4), [0, 0, 0])
    assert.equal(broker.views.at(QUEUE)?.available(4), 0)
    await test.send({ topic: TEST_TOPIC })
    assert.deepEqual(await lagsAt(4), [1, 1, 1])
  })

  it('show nothing doubtful during the replay, which begins at the last snapshot', async (t) => {
    const before = setUp(t, LARGE_FILES)
    for (let round = 0; round < 100; round++) await interleave(before.kafka)
    await before.clock.advance(12_000)
    await interleave(before.kafka)
    const { clock, kafka, producers } = before.killed()
    assert.deepEqual([producers.isKnown(), producers.stableEnd(kafka.queue())], [false, 700])
    await clock.advanceUntilSettled(producers.whenKnown(), 1000)
    assert.equal((await kafka.bodies()).join(''), 'ab'.repeat(101))
  })

  it('are delivered again after a crash if they were popped, and not acknowledged [sweep]', async (t) => {
    const before = setUp(t)
    await interleave(before.kafka)
    assert.deepEqual(await new TestPops(before.test).bodies(), ['a', 'b'])
    const { test, clock } = before.killed()
    await clock.advance(12_000)
    assert.deepEqual(await new TestPops(test).bodies(), ['a', 'b'])
  })

  it('are found in the log if the table has not got their queue', async (t) => {
    const before = setUp(t)
    before.producers.table.onChange = () => undefined
    await interleave(before.kafka)
    const { clock, kafka } = before.killed()
    assert.deepEqual(await kafka.bodies(), [])
    await clock.advance(10)
    assert.deepEqual(await kafka.bodies(), ['a', 'b'])
  })

  it('write only their changes to the journal', async (t) => {
    const { clock, kafka, producers } = setUp(t, LARGE_FILES)
    for (let producerId = 10; producerId < 300; producerId++) {
      await kafka.sendOpen(producerId, 'x')
      await kafka.end(producerId, 'abort')
    }
    await clock.advance(75_000)
    const lines: string[] = []
    producers.table.onChange = (line) => lines.push(line)
    await interleave(kafka)
    await clock.advance(180_000)
    assert.equal(lines.length, 1)
    assert.ok(lines.join().length < 300, lines.join())
  })

  it('keep the log while they are open, and are forgotten with it [sweep]', async (t) => {
    const { test, broker, clock, kafka, producers } = setUp(t)
    const expire = async (): Promise<void> => {
      for (let count = 0; count < 60; count++) await test.send({ topic: TEST_TOPIC, queueId: 1 })
      await clock.advance(11_000)
      clock.sleep(100 * 3_600_000)
      await test.send({ topic: TEST_TOPIC, queueId: 1 })
      await clock.advanceUntilSettled(broker.store.deleteExpired(), 60_000)
      await clock.advance(2000)
    }
    await kafka.sendOpen(1, 'x')
    await expire()
    assert.deepEqual([kafka.queue().localStart, producers.openTransactions().length], [0, 1])
    await kafka.end(1, 'abort')
    await expire()
    assert.deepEqual([kafka.queue().localStart, producers.table.size], [2, 0])
  })
})

describe('a broker without Kafka producers', () => {
  it('drops the marks that clients send, and has no file for them', async (t) => {
    const { test, disk, producers } = setUp(t)
    await test.send({ topic: TEST_TOPIC, properties: { [PRODUCER_MARK]: 't 1 0 0 0', color: 'red' } })
    const [message] = await test.messages(TEST_TOPIC)
    assert.deepEqual(
      [message?.properties.get(PRODUCER_MARK), message?.properties.get('color')],
      [undefined, 'red'],
    )
    await test.close()
    assert.equal(disk.statSync(`/store/config/${producers.table.fileName}`), undefined)
  })
})

describe('a copy of a record of a Kafka producer', () => {
  it('has no mark', async (t) => {
    const { test, broker, clock, kafka } = setUp(t)
    await kafka.sendOpen(1, 'a')
    await kafka.end(1, 'commit')
    const back = {
      group: 'billing',
      physicalOffset: 0,
      delayLevel: -1,
      reconsumeTimesMax: 0,
      isUnitMode: false,
    }
    await clock.advanceUntilSettled(broker.feature(rocketmqModel).retry.sendBack(back), 1000)
    const letters = await test.messages('%DLQ%billing')
    assert.deepEqual(
      letters.map(({ body, properties }) => [`${body}`, properties.has(PRODUCER_MARK)]),
      [['a', false]],
    )
  })
})
