import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { messagesOf } from '../../../modules/rocketmq/model/pull/pulls.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { decodeMessages } from '../../../protocol/message/message-codec.ts'
import { popRetryTopicOf } from '../../../protocol/model/names.ts'
import { asOlderSettings } from '../../test-kit/older-settings.ts'
import { TestRetention } from '../../test-kit/test-retention.ts'
import { TestSource } from '../../test-kit/test-source.ts'

const SCOPES = ['log', 'topic', 'all'] as const
const ONE = { countMax: 1, bytesMax: 1_000_000, filter: undefined }

/** The retained records have the offsets 0 to 29, a source has 10 to 29, and the log has 30 to 39. */
async function setUp(t: TestContext, { isExpired = true } = {}) {
  const kept = new TestRetention()
  const { broker, clock, test } = kept
  t.after(() => test.close())
  const queue = kept.topic('orders', { 'retention.ms': '-1' })
  asOlderSettings(broker)
  const times: number[] = []
  const send = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      const n = times.push(clock.nowMs()) - 1
      await test.send({ topic: 'orders', body: `m${n}`, properties: { TAGS: `t${n % 3}`, n: String(n) } })
      await clock.advance(10)
    }
  }
  await send(30)
  const source = new TestSource(broker, clock, queue, 10)
  broker.views.addSource(source)
  if (isExpired) await kept.expire()
  await send(10)
  const settled = async <Value>(promise: Promise<Value>): Promise<Value> => {
    await clock.advanceUntilSettled(Promise.allSettled([promise]), 60_000)
    return promise
  }
  return {
    kept,
    broker,
    clock,
    queue,
    source,
    times,
    settled,
    views: broker.views,
    reader: broker.store.reader,
  }
}

describe('QueueView', () => {
  it('has the start and the lag of its scope, without a call of a source', async (t) => {
    const { broker, queue, reader, source, views } = await setUp(t)
    for (const [topicStart, ...starts] of [
      [0, 10, 0, 0],
      [5, 10, 5, 5],
      [20, 10, 20, 10],
      [35, 10, 35, 10],
    ] as const) {
      broker.retained.starts.set('orders', new Map([[0, topicStart]]))
      for (const [index, start] of starts.entries()) {
        const view = views.of(queue, SCOPES[index])
        assert.deepEqual(
          [view.start, view.end, view.lag(), view.lag(38), view.lag(41)],
          [start, 40, 40 - start, 2, 0],
        )
        assert.equal(view.read({ ...ONE, queueOffset: start - 1 }, reader), 'OFFSET_TOO_SMALL')
        assert.deepEqual([reader.nextBeginOffset, reader.minOffset], [start, start])
      }
    }
    assert.equal(source.callCount, 0)
  })

  it('returns each matching record once and in order, with any limits, gaps and failures', async (t) => {
    const { broker, queue, reader, settled, source, times, views } = await setUp(t)
    const isThere = (n: number): boolean => n < 14 || n > 22
    source.records = source.records.filter(({ offset }) => isThere(offset))
    const filters = [
      [undefined, () => true],
      [broker.feature(rocketmqModel).filters.ofRequest('TAG', 't1'), (n: number) => n % 3 === 1],
      [
        broker.feature(rocketmqModel).filters.ofRequest('SQL92', 'n < 12 OR n > 27'),
        (n: number) => n < 12 || n > 27,
      ],
    ] as const
    let failureCount = 0
    for (let seed = 0; seed < 90; seed++) {
      const random = new SeededRandom(seed)
      const below = (end: number): number => random.u32() % end
      source.fails = () => below(3) === 0
      const view = views.of(queue, SCOPES[below(3)])
      const [filter, matches] = filters[seed % 3] ?? assert.fail()
      const [from, end] = [view.start + below(15), 25 + below(16)]
      const found: number[] = []
      for (let queueOffset = from; queueOffset < end; ) {
        const [countMax, bytesMax] = [1 + below(6), below(1200)]
        const status = view.read({ queueOffset, countMax, bytesMax, filter }, reader, end)
        assert.ok(reader.count <= countMax && (reader.count <= 1 || reader.slices.bytes <= bytesMax))
        found.push(...messagesOf(reader).map((message) => message.queueOffset))
        queueOffset = reader.nextBeginOffset
        if (status !== 'loading') continue
        await settled(reader.load()).catch((error) => {
          assert.ok(error instanceof MqError && error.kind === 'busy')
          failureCount++
        })
      }
      const expected = [...times.keys()].filter((n) => n >= from && n < end && isThere(n) && matches(n))
      assert.deepEqual(found, expected, `seed ${seed}`)
    }
    assert.ok(failureCount > 0)
  })

  it('loads a block once for several small reads', async (t) => {
    const { queue, reader, settled, source, views } = await setUp(t)
    for (let queueOffset = 10; queueOffset < 30; queueOffset++)
      while (views.of(queue).read({ ...ONE, queueOffset }, reader) === 'loading') await settled(reader.load())
    assert.equal(source.callCount, 5)
  })

  it('refuses a block that makes no progress, or would skip records of the log', async (t) => {
    const { queue, reader, source, views } = await setUp(t)
    for (const next of [10, 31]) {
      source.load = async () => ({ records: Buffer.alloc(0), next })
      views.of(queue).read({ ...ONE, queueOffset: 10 }, reader)
      await assert.rejects(reader.load(), { kind: 'busy', message: /from 11 to 30/ })
    }
  })

  it('finds times and single records in all sources [sweep]', async (t) => {
    const { queue, settled, source, times, views } = await setUp(t)
    const view = views.of(queue, 'topic')
    for (const [offset, timeMs] of times.entries()) {
      assert.equal(await settled(view.offsetAt(timeMs)), offset)
      assert.equal(await settled(view.offsetAt(timeMs + 1)), offset + 1)
      assert.equal(await settled(view.offsetAt(timeMs, 'UPPER')), offset)
      assert.equal(await settled(views.of(queue).offsetAt(timeMs)), Math.max(offset, 10))
      assert.equal(await settled(view.storedMsFrom(offset)), timeMs)
      const record = (await settled(view.recordAt(offset))) ?? assert.fail()
      assert.equal(
        decodeMessages(record)
          .map(({ body }) => body)
          .join(),
        `m${offset}`,
      )
    }
    source.fails = () => true
    await assert.rejects(settled(view.offsetAt(times[12] ?? 0)), { kind: 'busy' })
    await assert.rejects(settled(view.storedMsFrom(12)), { kind: 'busy' })
    await assert.rejects(settled(view.recordAt(12)), { kind: 'busy' })
  })

  it('finds a time whose record leaves the log during the search', async (t) => {
    const { broker, kept, queue, settled, times, views } = await setUp(t, { isExpired: false })
    const expired = kept.expire()
    const { search } = broker.store
    t.mock.method(search, 'offsetByTime', () => expired.then(() => queue.localStart), { times: 1 })
    const found = views.of(queue).offsetAt(times[12] ?? 0)
    await expired
    assert.equal(await settled(found), 12)
  })

  it('delivers a popped message again when its source is back', async (t) => {
    const { broker, clock, kept, source } = await setUp(t, { isExpired: false })
    broker.offsets.of('billing', 'orders').commit(0, 10)
    const pops = new TestPops(kept.test, { countMax: 2, invisibleMs: 30_000 })
    assert.deepEqual(await pops.bodies(), ['m10', 'm11'])
    await kept.expire()
    const retries = (): Promise<string[]> => kept.test.bodies(popRetryTopicOf('billing', 'orders'))
    source.fails = () => true
    await clock.advance(40_000)
    assert.deepEqual(await retries(), [])
    source.fails = () => false
    await clock.advance(2000)
    assert.deepEqual([await retries(), broker.counters.skipped], [['m10', 'm11'], 0])
  })
})
