import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost, testSettings } from '../../../../broker/test-kit/broker-fixture.ts'
import { fetchedBatches, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { Fetch } from './fetch-api.ts'

const MIB = 1024 * 1024
const [PARTITIONS, ROUNDS, BODY_BYTES] = [400, 24, 1500]
const LOG_BYTES = PARTITIONS * ROUNDS * BODY_BYTES

/** Returns a restarted broker whose partitions have taken turns in the log. Each body names its partition and offset. */
async function backlog(t: TestContext, hotDistanceBytes: number) {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const readLimits = { ...testSettings().readLimits, hotDistanceBytes }
  const store = {
    commitLogFileBytes: 32 * MIB,
    consumeQueueFileBytes: 2000,
    cacheBytesMax: 6 * MIB,
    readLimits,
  }
  const options = { host: testHost(disk, clock), store }
  const before = await TestKafka.open(t, options)
  before.test.topic('orders', PARTITIONS)
  for (let offset = 0; offset < ROUNDS; offset++) {
    for (let queueId = 0; queueId < PARTITIONS; queueId++)
      before.test.put({ topic: 'orders', queueId, body: Buffer.alloc(BODY_BYTES, `${queueId}/${offset} `) })
    await clock.settle()
  }
  await before.close()
  return { disk, kafka: await TestKafka.open(t, options) }
}

/** Fetches all partitions to their ends, and checks each record. @returns the number of records */
async function drain(kafka: TestKafka, offsets: number[]): Promise<number> {
  let count = 0
  for (let fetches = 0; offsets.some((offset) => offset < ROUNDS); fetches++) {
    assert.ok(fetches < 12, `no end at ${offsets}`)
    for (const each of partitionsOf(await kafka.ask(Fetch, fetchOf('orders', offsets))))
      for (const { nextOffset, records } of fetchedBatches(each)) {
        for (const { offset, value } of records) {
          assert.ok(offset >= (offsets[each.partition] as number))
          assert.ok(value?.equals(Buffer.alloc(BODY_BYTES, `${each.partition}/${offset} `)))
        }
        count += records.length
        offsets[each.partition] = nextOffset
      }
  }
  return count
}

describe('a fetch of many partitions with small records', () => {
  for (const [name, hotDistanceBytes] of [
    ['recent', 64 * MIB],
    ['old', 0],
  ] as const) {
    it(`reads ${name} records in few calls, although the partitions begin at different offsets`, async (t) => {
      const { kafka } = await backlog(t, hotDistanceBytes)
      // The first fetch of a partition also reads its last record.
      await kafka.ask(Fetch, fetchOf('orders', new Array(PARTITIONS).fill(ROUNDS)))
      const { files } = kafka.test.broker.store.log
      const reads = [t.mock.method(files, 'readRawSync'), t.mock.method(files, 'readRaw')]
      const offsets = Array.from({ length: PARTITIONS }, (_, partition) => partition % 4)
      assert.equal(await drain(kafka, offsets), PARTITIONS * (ROUNDS - 1.5))
      const sizes = reads.flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0].length))
      const bytes = sizes.reduce((sum, each) => sum + each)
      assert.ok(sizes.length < (PARTITIONS * ROUNDS) / 10, `${sizes.length} reads`)
      assert.ok(bytes < 1.5 * LOG_BYTES, `${bytes} bytes`)
    })
  }

  it('serves the other partitions while many are fetched from the same offset again and again', async (t) => {
    const { kafka } = await backlog(t, 64 * MIB)
    const offsets = Array.from({ length: PARTITIONS }, (_, partition) => (partition < 150 ? 0 : 20))
    for (let fetches = 0; fetches < 3; fetches++) {
      const all = partitionsOf(await kafka.ask(Fetch, fetchOf('orders', offsets)))
      assert.deepEqual(
        all.filter((each) => fetchedBatches(each).length === 0),
        [],
      )
    }
  })

  it('reads beyond a range if the client wants more bytes', async (t) => {
    const { kafka } = await backlog(t, 64 * MIB)
    const offsets = new Array(PARTITIONS).fill(0)
    const minBytes = 4 * MIB - 2 * BODY_BYTES
    // The second fetch finds all queue entries in the cache.
    for (let fetches = 0; fetches < 2; fetches++) {
      const all = partitionsOf(
        await kafka.ask(Fetch, fetchOf('orders', offsets, { minBytes, maxWaitMs: 500 })),
      )
      assert.ok(Buffer.concat(all.flatMap(({ records }) => records)).length >= minBytes)
    }
  })

  it('skips a damaged record, and no other', async (t) => {
    const { disk, kafka } = await backlog(t, 64 * MIB)
    const entry = kafka.test.broker.store.queues.existing('orders', 7)?.logEntry(15)
    assert.ok(entry)
    disk.corrupt(`/store/commitlog/${'0'.repeat(20)}`, entry.physicalOffset + 200, 1)
    assert.equal(await drain(kafka, new Array(PARTITIONS).fill(0)), PARTITIONS * ROUNDS - 1)
    assert.equal(kafka.test.broker.store.damaged.count, 1)
  })
})
