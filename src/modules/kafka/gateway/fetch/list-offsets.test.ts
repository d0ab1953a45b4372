import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestProducers } from '../../../../broker/test-kit/test-producers.ts'
import { fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { DeleteRecords } from '../topics/delete-records.ts'
import { Fetch } from './fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from './list-offsets-api.ts'
import { READ_COMMITTED } from './readable.ts'

const LARGE_FILES = { store: { commitLogFileBytes: 1024 * 1024, consumeQueueFileBytes: 20 * 1024 } }

/** Returns offset and time for each wanted time, in partition 0. */
async function list(
  kafka: TestKafka,
  times: readonly number[],
  { isolationLevel = 0, version = ListOffsets.versionMax } = {},
): Promise<number[][]> {
  const topics = [{ topic: 'orders', partitions: times.map((timestamp) => ({ timestamp })) }]
  const response = await kafka.ask(ListOffsets, { isolationLevel, topics }, version)
  return (response.topics[0]?.partitions ?? []).map(({ errorCode, offset, timestamp }) => {
    assert.equal(errorCode, 0)
    return [offset, timestamp]
  })
}

async function sendAt(kafka: TestKafka, times: readonly number[], bytes = 1): Promise<void> {
  const { clock } = kafka.test
  const body = Buffer.alloc(bytes)
  for (const timeMs of times) kafka.test.put({ topic: 'orders', body, clientAheadMs: timeMs - clock.nowMs() })
  await clock.settle()
}

describe('ListOffsets', () => {
  it('has no latest record while all times are negative', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    await sendAt(kafka, [-9, -5, -7])
    assert.deepEqual(await list(kafka, [SpecialTimestamp.MAX_TIMESTAMP]), [[-1, -1]])
    await sendAt(kafka, [0])
    assert.deepEqual(await list(kafka, [SpecialTimestamp.MAX_TIMESTAMP]), [[3, 0]])
  })

  it('has the start, the end, the latest record and the first one since a time, in each version', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const wanted = [
      SpecialTimestamp.EARLIEST,
      SpecialTimestamp.LATEST,
      SpecialTimestamp.MAX_TIMESTAMP,
      0,
      2000,
      2001,
      5001,
    ]
    assert.deepEqual((await list(kafka, wanted)).join(' '), '0,-1 0,-1 -1,-1 -1,-1 -1,-1 -1,-1 -1,-1')
    await sendAt(kafka, [2000, 1000, 5000, 3000, 5000])
    for (let version = ListOffsets.versionMin; version <= ListOffsets.versionMax; version++)
      assert.equal(
        (await list(kafka, wanted, { version })).join(' '),
        '0,-1 5,-1 2,5000 0,2000 0,2000 2,5000 -1,-1',
      )
    const topics = [
      { topic: 'orders', partitions: [{ partition: 4 }, { timestamp: -4 }] },
      { topic: 'missing', partitions: [{}] },
    ]
    assert.deepEqual(
      (await kafka.ask(ListOffsets, { topics }, 7)).topics.flatMap(({ partitions }) =>
        partitions.map((each) => each.errorCode),
      ),
      [
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNSUPPORTED_VERSION,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      ],
    )
  })

  it('ends at the last stable offset with read_committed, and never finds a marker', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const producers = new TestProducers(kafka.test)
    await sendAt(kafka, [1000])
    await producers.sendOpen(1, 'a')
    await sendAt(kafka, [2000])
    const wanted = [SpecialTimestamp.LATEST, SpecialTimestamp.MAX_TIMESTAMP, 1500, 2500]
    const committed = { isolationLevel: READ_COMMITTED }
    assert.equal((await list(kafka, wanted)).join(' '), '3,-1 2,2000 2,2000 -1,-1')
    assert.equal((await list(kafka, wanted, committed)).join(' '), '1,-1 0,1000 -1,-1 -1,-1')
    await producers.end(1, 'commit')
    assert.equal((await list(kafka, wanted, committed)).join(' '), '4,-1 2,2000 2,2000 -1,-1')
  })

  it('has no last stable offset before the start, if records of an open transaction are deleted', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    await new TestProducers(kafka.test).sendOpen(1, 'a')
    await sendAt(kafka, [1000, 2000])
    await kafka.ask(DeleteRecords, { topics: [{ name: 'orders', partitions: [{ offset: 2 }] }] })
    const committed = { isolationLevel: READ_COMMITTED }
    assert.equal(
      (await list(kafka, [SpecialTimestamp.EARLIEST, SpecialTimestamp.LATEST], committed)).join(' '),
      '2,-1 2,-1',
    )
    const [fetched] = partitionsOf(await kafka.ask(Fetch, { ...fetchOf('orders', [2]), ...committed }))
    assert.deepEqual([fetched?.errorCode, fetched?.lastStableOffset], [0, 2])
  })

  it('agrees with a scan while the queue grows and expires [sweep]', async (t) => {
    const kafka = await TestKafka.open(t, LARGE_FILES)
    const { broker, clock, host } = kafka.test
    kafka.test.topic('orders')
    const times: number[] = []
    const grow = async (count: number): Promise<void> => {
      const added = Array.from(
        { length: count },
        (_, index) => 10 * (times.length + index) + (host.random.u32() % 500),
      )
      times.push(...added)
      await sendAt(kafka, added, 32 * 1024)
    }
    const compare = async (): Promise<number> => {
      const [[start = 0] = []] = await list(kafka, [SpecialTimestamp.EARLIEST])
      const wanted = Array.from({ length: 6 }, () => host.random.u32() % (10 * times.length + 600))
      const scanned = [...wanted, Math.max(...times.slice(start))].map((timeMs) => {
        const offset = times.findIndex((each, index) => index >= start && each >= timeMs)
        return [offset, times[offset] ?? -1]
      })
      const all = [...wanted, SpecialTimestamp.MAX_TIMESTAMP]
      const other = await kafka.connect()
      const topics = [{ topic: 'orders', partitions: [{ timestamp: 2 ** 40 }] }]
      const concurrent = other.ask(ListOffsets, { topics })
      assert.deepEqual(await list(kafka, all), scanned)
      assert.equal((await kafka.settled(concurrent)).topics[0]?.partitions[0]?.offset, -1)
      return start
    }
    await grow(100)
    await compare()
    times.push(99_000)
    await sendAt(kafka, [99_000])
    await grow(50)
    await clock.advance(11_000)
    clock.sleep(100 * 3_600_000)
    await grow(100)
    await compare()
    await clock.advanceUntilSettled(broker.store.deleteExpired(), 60_000)
    const start = await compare()
    assert.ok(start > 101, `${start}`)
    const [expired] = partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [start - 1])))
    assert.equal(expired?.errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  })
})
