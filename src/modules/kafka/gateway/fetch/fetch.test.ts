import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost, testSettings } from '../../../../broker/test-kit/broker-fixture.ts'
import { TestProducers } from '../../../../broker/test-kit/test-producers.ts'
import { BatchFlag } from '../../../../protocol/batch/batch-layout.ts'
import { Permission } from '../../../../protocol/model/permission.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { fetchedBatches, fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { encodeAssignment, encodeSubscription } from '../groups/consumer-protocol.ts'
import { JoinGroup, SyncGroup } from '../groups/member-calls.ts'
import { FETCH_BY_ID_SINCE, Fetch, type FetchResponse } from './fetch-api.ts'
import { RESPONSE_BYTES_MAX } from './fetch-reader.ts'
import { READ_COMMITTED } from './readable.ts'

const KIB = 1024

const LARGE_FILES = { store: { commitLogFileBytes: 1024 * KIB, consumeQueueFileBytes: 20 * KIB } }

async function fill(kafka: TestKafka, queueId: number, count: number, bytes: number): Promise<void> {
  const body = Buffer.alloc(bytes, 'x')
  for (let index = 0; index < count; index++) kafka.test.put({ topic: 'orders', queueId, body })
  await kafka.test.clock.settle()
}

function countsOf(response: FetchResponse): number[] {
  return partitionsOf(response).map((partition) => fetchedRecords(partition).length)
}

function errorsOf(response: FetchResponse): number[] {
  return partitionsOf(response).map(({ errorCode }) => errorCode)
}

function bytesOf(response: FetchResponse): number[] {
  return partitionsOf(response).map(({ records }) => Buffer.concat(records).length)
}

/** The offsets of a response with read_committed, and the first offsets of its aborted transactions. */
async function committedFrom(kafka: TestKafka, offset: number) {
  const request = fetchOf('orders', [offset], { isolationLevel: READ_COMMITTED })
  const [partition] = partitionsOf(await kafka.ask(Fetch, request))
  return {
    offsets: fetchedRecords(partition).map((record) => record.offset),
    aborted: partition?.abortedTransactions?.map(({ firstOffset }) => firstOffset),
  }
}

/** A fetch of the first client that may wait for 5 s. */
class Waiting {
  response: FetchResponse | undefined
  readonly #kafka: TestKafka

  constructor(kafka: TestKafka, offsets: number[], given: Parameters<typeof fetchOf>[2] = {}) {
    this.#kafka = kafka
    void kafka.client
      .ask(Fetch, fetchOf('orders', offsets, { maxWaitMs: 5000, ...given }))
      .then((response) => {
        this.response = response
      })
  }

  async goesOn(ms = 200): Promise<void> {
    await this.#kafka.test.clock.advance(ms)
    assert.equal(this.response, undefined)
  }

  /** The time covers the slow transfers of the simulated network. */
  async ends(): Promise<FetchResponse> {
    await this.#kafka.test.clock.advance(200)
    return this.response ?? assert.fail('it still waits')
  }
}

describe('Fetch', () => {
  it('returns messages as records, in each version', async (t) => {
    const kafka = await TestKafka.open(t)
    const { broker, clock } = kafka.test
    kafka.test.topic('orders%created')
    const nowMs = clock.nowMs()
    const properties = { KEYS: 'k1', TAGS: 'paid' }
    kafka.test.put({ topic: 'orders%created', body: 'skipped' })
    kafka.test.put({ topic: 'orders%created', body: 'one', properties })
    kafka.test.put({ topic: 'orders%created', body: 'two', clientAheadMs: -5000 })
    await kafka.test.send({ topic: 'orders%created', body: 'three', clientAheadMs: 2 ** 33 })
    for (let version = Fetch.versionMin; version < FETCH_BY_ID_SINCE; version++) {
      const [first, second] = partitionsOf(await kafka.ask(Fetch, fetchOf('orders.created', [1, 0]), version))
      assert.deepEqual(
        fetchedRecords(first).map((each) => [
          each.offset,
          each.timeMs - nowMs,
          `${each.key} ${each.value} ${each.headers}`,
        ]),
        [
          [1, 0, 'k1 one TAGS,paid'],
          [2, -5000, 'null two '],
          [3, 2 ** 33, 'null three '],
        ],
      )
      assert.deepEqual(
        fetchedBatches(first).map(({ maxMs, nextOffset, producerId }) => [
          nextOffset,
          maxMs - nowMs,
          producerId,
        ]),
        [
          [3, 0, -1],
          [4, 2 ** 33, -1],
        ],
      )
      assert.deepEqual(
        [first?.highWatermark, first?.lastStableOffset, first?.logStartOffset],
        [4, 4, version < 5 ? -1 : 0],
      )
      assert.deepEqual([second?.errorCode, second?.highWatermark, second?.records], [0, 0, []])
    }
    assert.deepEqual([broker.counters.fetched, broker.counters.userFetched], [27, 27])
  })

  it('reports each partition that it cannot read, without waiting', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders', 3)
    await fill(kafka, 2, 1, 10)
    const waiting = { maxWaitMs: 30_000, minBytes: KIB }
    const { NONE, OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode
    const response = await kafka.ask(Fetch, fetchOf('orders', [1, -1, 0, 0], waiting))
    assert.deepEqual(errorsOf(response), [
      OFFSET_OUT_OF_RANGE,
      OFFSET_OUT_OF_RANGE,
      NONE,
      UNKNOWN_TOPIC_OR_PARTITION,
    ])
    assert.equal(fetchedRecords(partitionsOf(response)[2]).length, 1)
    assert.deepEqual(errorsOf(await kafka.ask(Fetch, fetchOf('other', [0], waiting))), [
      UNKNOWN_TOPIC_OR_PARTITION,
    ])
    const inSession = await kafka.ask(Fetch, { sessionId: 7, sessionEpoch: 1 })
    assert.equal(inSession.errorCode, ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
  })

  it('keeps the limits of the client, except for the first record', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    for (const queueId of [1, 2, 3]) await fill(kafka, queueId, 10, KIB)
    const counts = async (limits: { maxBytes?: number; partitionMaxBytes?: number }): Promise<number[]> =>
      countsOf(await kafka.ask(Fetch, fetchOf('orders', [0, 0, 0, 0], limits)))
    assert.deepEqual(await counts({ partitionMaxBytes: 4 * KIB }), [0, 3, 3, 3])
    assert.deepEqual(await counts({ maxBytes: 14 * KIB }), [0, 10, 3, 0])
    assert.deepEqual(await counts({ maxBytes: 0 }), [0, 1, 0, 0])
    assert.deepEqual(await counts({ maxBytes: 100 * KIB, partitionMaxBytes: 1 }), [0, 1, 0, 0])
    assert.deepEqual((await counts({ partitionMaxBytes: 1 })).sort(), [0, 0, 0, 1])
  })

  it('shares a response that reaches the limit of the broker between the partitions [sweep]', async (t) => {
    const kafka = await TestKafka.open(t, LARGE_FILES)
    kafka.test.topic('orders', 6)
    for (let queueId = 0; queueId < 6; queueId++) await fill(kafka, queueId, 128, 8 * KIB)
    const bytes = bytesOf(await kafka.ask(Fetch, fetchOf('orders', [0, 0, 0, 0, 0, 0])))
    const total = bytes.reduce((sum, each) => sum + each)
    assert.ok(total >= RESPONSE_BYTES_MAX - 32 * KIB && total <= RESPONSE_BYTES_MAX + 9 * KIB, `${total}`)
    assert.ok(Math.min(...bytes) > 512 * KIB, `${bytes}`)
  })

  it('lets each partition have a record that is larger than all limits [sweep]', async (t) => {
    const kafka = await TestKafka.open(t, LARGE_FILES)
    kafka.test.topic('orders', 3)
    for (let queueId = 0; queueId < 3; queueId++) await fill(kafka, queueId, 1, 300 * KIB)
    const served = new Set<number>()
    for (let round = 0; served.size < 3; round++) {
      assert.ok(round < 30)
      const response = await kafka.ask(Fetch, fetchOf('orders', [0, 0, 0], { partitionMaxBytes: KIB }))
      assert.deepEqual(countsOf(response).sort(), [0, 0, 1])
      served.add(countsOf(response).indexOf(1))
    }
  })

  it('gives the time of the broker to a topic with LogAppendTime', async (t) => {
    const kafka = await TestKafka.open(t)
    const { broker, clock } = kafka.test
    kafka.test.topic('orders')
    broker.policies.set('orders', new Map([['message.timestamp.type', 'LogAppendTime']]))
    const nowMs = clock.nowMs()
    await kafka.test.send({ topic: 'orders', clientAheadMs: 77 })
    await clock.advance(10)
    await fill(kafka, 0, 2, 1)
    const batches = fetchedBatches(partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [0])))[0])
    assert.deepEqual(
      batches.map(({ attributes, maxMs, nextOffset }) => [attributes, maxMs - nowMs, nextOffset]),
      [
        [BatchFlag.APPEND_TIME, 0, 1],
        [BatchFlag.APPEND_TIME, 10, 3],
      ],
    )
  })

  it('refuses a topic or a broker that is not readable', async (t) => {
    const writeOnly = await TestKafka.open(t, { settings: { brokerPermission: Permission.WRITE } })
    writeOnly.test.topic('orders')
    const kafka = await TestKafka.open(t)
    kafka.test.broker.topics.put(topicConfig('orders', { perm: Permission.WRITE }))
    for (const each of [writeOnly, kafka])
      assert.deepEqual(errorsOf(await each.ask(Fetch, fetchOf('orders', [0]))), [
        ErrorCode.TOPIC_AUTHORIZATION_FAILED,
      ])
  })

  it('reads from files, skips damaged records, and reports a failing disk', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const host = testHost(disk, clock)
    const readLimits = { ...testSettings().readLimits, hotDistanceBytes: 0 }
    const options = { host, store: { ...LARGE_FILES.store, readLimits } }
    const before = await TestKafka.open(t, options)
    before.test.topic('orders')
    const places: number[] = []
    for (const bytes of [100, 100, 200 * KIB, 70 * KIB, 70 * KIB, 100])
      places.push(await before.test.send({ topic: 'orders', body: Buffer.alloc(bytes, places.length) }))
    await before.test.send({ topic: 'orders', queueId: 1 })
    await before.close()
    const kafka = await TestKafka.open(t, options)
    for (const index of [1, 5])
      disk.corrupt(`/store/commitlog/${'0'.repeat(20)}`, (places[index] ?? 0) + 100, 1)
    // first, because records that were read stay in the cache
    const mend = disk.fail(({ kind, path }) => kind === 'read' && path.includes('/commitlog/'), 'EIO')
    assert.deepEqual(errorsOf(await kafka.ask(Fetch, fetchOf('orders', [2]))), [
      ErrorCode.KAFKA_STORAGE_ERROR,
    ])
    mend()
    const [partition] = partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [0])))
    const records = fetchedRecords(partition)
    assert.deepEqual(
      records.map(({ offset, value }) => [offset, value?.length, value?.every((byte) => byte === offset)]),
      [0, 2, 3, 4].map((offset, index) => [offset, [100, 200 * KIB, 70 * KIB, 70 * KIB][index], true]),
    )
    assert.deepEqual(
      [fetchedBatches(partition).at(-1)?.nextOffset, kafka.test.broker.store.damaged.count],
      [6, 2],
    )
    const [gap] = partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [5])))
    assert.deepEqual(
      fetchedBatches(gap).map(({ nextOffset, records: none }) => [nextOffset, none]),
      [[6, []]],
    )
    assert.deepEqual(countsOf(await kafka.ask(Fetch, fetchOf('orders', [2]))), [3])
  })

  it('makes small responses while memory is scarce, and returns all of it', async (t) => {
    const kafka = await TestKafka.open(t, { ...LARGE_FILES, memoryBytesMax: 4096 * KIB })
    const { memory } = kafka.budget
    kafka.test.topic('orders')
    await fill(kafka, 0, 100, 8 * KIB)
    assert.deepEqual(countsOf(await kafka.ask(Fetch, fetchOf('orders', [0]))), [100])
    memory.count(3072 * KIB)
    assert.ok(memory.isScarce)
    assert.deepEqual(
      countsOf(await kafka.ask(Fetch, fetchOf('orders', [0], { minBytes: 900 * KIB, maxWaitMs: 30_000 }))),
      [8],
    )
    memory.count(-3072 * KIB)
    assert.equal(memory.usedBytes, 0)
  })
})

describe('a fetch that waits', () => {
  it('ends with the first record in any of its partitions, or when its time is up', async (t) => {
    const kafka = await TestKafka.open(t)
    const { queues } = kafka.test.topic('orders')
    const first = new Waiting(kafka, [0, 0, 0])
    await first.goesOn()
    await fill(kafka, 3, 1, 10)
    await first.goesOn()
    await fill(kafka, 2, 1, 10)
    assert.deepEqual(countsOf(await first.ends()), [0, 0, 1])
    const second = new Waiting(kafka, [0, 0, 1])
    await second.goesOn(4990)
    assert.deepEqual(countsOf(await second.ends()), [0, 0, 0])
    assert.deepEqual(
      queues.queues.map((queue) => queue?.waiterCount),
      [0, 0, 0, 0],
    )
  })

  it('collects records until it has minBytes, and reads each once', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    await fill(kafka, 0, 1, KIB)
    const waiting = new Waiting(kafka, [0, 0], { minBytes: 3 * KIB })
    await waiting.goesOn()
    await fill(kafka, 1, 1, KIB)
    await waiting.goesOn()
    await fill(kafka, 0, 1, KIB)
    assert.deepEqual([countsOf(await waiting.ends()), kafka.test.broker.counters.fetched], [[2, 1], 3])
    const few = new Waiting(kafka, [0, 0], { minBytes: 4 * KIB })
    await few.goesOn(4990)
    assert.deepEqual(countsOf(await few.ends()), [2, 1])
    const full = new Waiting(kafka, [0, 0], { minBytes: 4 * KIB, partitionMaxBytes: 2 * KIB })
    assert.deepEqual(countsOf(await full.ends()), [1, 1])
  })

  it('ends when its topic is deleted, and when the broker stops', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const deleted = new Waiting(kafka, [0])
    await deleted.goesOn()
    kafka.test.broker.deletions.deleteTopic('orders')
    kafka.test.topic('orders')
    assert.deepEqual(errorsOf(await deleted.ends()), [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    const stopped = new Waiting(kafka, [0])
    await stopped.goesOn()
    void kafka.gateway.drain()
    assert.deepEqual(errorsOf(await stopped.ends()), [ErrorCode.NOT_LEADER_OR_FOLLOWER])
  })

  it('leaves nothing behind when its client goes', async (t) => {
    const kafka = await TestKafka.open(t)
    const { queues } = kafka.test.topic('orders')
    await fill(kafka, 0, 1, KIB)
    kafka.client.tell(Fetch, fetchOf('orders', [0], { maxWaitMs: 60_000, minBytes: 9 * KIB }))
    await kafka.until(() => queues.queues[0]?.waiterCount === 1)
    assert.ok(kafka.budget.memory.usedBytes > KIB)
    kafka.client.close()
    await kafka.until(() => queues.queues[0]?.waiterCount === 0)
    assert.equal(kafka.budget.memory.usedBytes, 0)
  })
})

describe('a fetch of records with producer ids', () => {
  const { CONTROL, TRANSACTIONAL } = BatchFlag

  it('has a batch for each run of a producer, and control records', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const producers = new TestProducers(kafka.test)
    await producers.send({ producerId: 2 ** 50, epoch: 3, count: 2 })
    await producers.send({ producerId: 2 ** 50, epoch: 3, firstSequence: 2 })
    await producers.sendOpen(7, 'a', 'b')
    await producers.end(7, 'commit')
    await producers.sendOpen(7, 'c')
    await producers.end(7, 'abort')
    const [partition] = partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [1])))
    const batches = fetchedBatches(partition)
    assert.deepEqual(
      batches.map((each) => [
        each.baseOffset,
        each.attributes,
        each.producerId,
        each.epoch,
        each.baseSequence,
      ]),
      [
        [1, 0, 2 ** 50, 3, 1],
        [3, TRANSACTIONAL, 7, 0, 0],
        [5, TRANSACTIONAL | CONTROL, 7, 0, -1],
        [6, TRANSACTIONAL, 7, 0, 2],
        [7, TRANSACTIONAL | CONTROL, 7, 0, -1],
      ],
    )
    const controls = [batches[2], batches[4]].flatMap((batch) => batch?.records ?? [])
    assert.deepEqual(
      controls.map(({ key, value }) => `${key?.toString('hex')} ${value?.toString('hex')}`),
      ['00000001 000000000000', '00000000 000000000000'],
    )
    assert.deepEqual([partition?.abortedTransactions, batches[1]?.records[0]?.headers], [null, []])
  })

  it('ends at the last stable offset with read_committed, and waits until that moves', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const producers = new TestProducers(kafka.test)
    await producers.sendOpen(1, 'a')
    await producers.sendOpen(2, 'b')
    await producers.sendOpen(2, 'c')
    await producers.sendOpen(1, 'd')
    const waiting = new Waiting(kafka, [2], { isolationLevel: READ_COMMITTED })
    await producers.end(1, 'abort')
    await waiting.goesOn()
    await producers.sendOpen(3, 'open')
    await producers.end(2, 'abort')
    const [partition] = partitionsOf(await waiting.ends())
    assert.deepEqual(
      fetchedRecords(partition).map(({ offset }) => offset),
      [2, 3, 4],
    )
    assert.deepEqual([partition?.lastStableOffset, partition?.highWatermark], [5, 7])
    // in the order in which the response has their records
    assert.deepEqual(partition?.abortedTransactions, [
      { producerId: 2, firstOffset: 1 },
      { producerId: 1, firstOffset: 0 },
    ])
    assert.deepEqual(countsOf(await kafka.ask(Fetch, fetchOf('orders', [2]))), [5])
  })

  // clients drop the records of a listed producer until they see its abort marker
  it('lists no aborted transaction whose marker was deleted with its file', async (t) => {
    const retention = { ...testSettings().retention, fileReservedHours: 0, deleteWhen: [] }
    const kafka = await TestKafka.open(t, { store: { retention } })
    const { broker, clock } = kafka.test
    kafka.test.topic('orders')
    kafka.test.topic('filler')
    broker.policies.set('orders', new Map([['cleanup.policy', 'compact']]))
    const producers = new TestProducers(kafka.test)
    await producers.sendOpen(1, 'kept')
    await producers.end(1, 'commit')
    await producers.sendOpen(1, 'aborted')
    await producers.end(1, 'abort')
    for (let i = 0; i < 4; i++) await kafka.test.send({ topic: 'filler', body: 'x'.repeat(3000) })
    await clock.advance(11_000)
    await kafka.settled(broker.store.deleteExpired())
    await producers.sendOpen(1, 'committed')
    await producers.end(1, 'commit')
    const queue = producers.queue()
    assert.deepEqual([queue.logStart, broker.producers.abortedIn(queue, 0, 6).length], [4, 1])
    assert.deepEqual(await committedFrom(kafka, 0), { offsets: [0, 4, 5], aborted: [] })
  })

  it('ends before a damaged marker, so that the next transaction does not count as aborted', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const readLimits = { ...testSettings().readLimits, hotDistanceBytes: 0 }
    const options = { host: testHost(disk, clock), store: { readLimits } }
    const before = await TestKafka.open(t, options)
    before.test.topic('orders')
    const producers = new TestProducers(before.test)
    await producers.sendOpen(1, 'aborted')
    await producers.end(1, 'abort')
    const markerAt = producers.queue().lastRecordAt
    await producers.sendOpen(1, 'committed')
    await producers.end(1, 'commit')
    await before.close()
    const kafka = await TestKafka.open(t, options)
    disk.corrupt(`/store/commitlog/${'0'.repeat(20)}`, markerAt + 4, 1)
    assert.deepEqual(await committedFrom(kafka, 0), { offsets: [0], aborted: [0] })
    assert.deepEqual(await committedFrom(kafka, 1), { offsets: [2, 3], aborted: [] })
  })
})

describe('a fetch with quotas', () => {
  it('gets what the quota of its topic allows, and is told how long to pause', async (t) => {
    const kafka = await TestKafka.open(t, LARGE_FILES)
    kafka.test.topic('orders')
    kafka.test.topic('free')
    kafka.test.broker.quotas.setRules('pull topic:orders 16/s')
    await fill(kafka, 0, 200, 10)
    const first = await kafka.ask(Fetch, fetchOf('orders', [0]))
    assert.deepEqual([countsOf(first), Math.round(first.throttleTimeMs / 100)], [[32], 11])
    const topics = [fetchOf('orders', [32]), fetchOf('free', [0])].flatMap((each) => each.topics ?? [])
    const mixed = await kafka.ask(Fetch, { topics })
    assert.deepEqual([countsOf(mixed), mixed.throttleTimeMs], [[0, 0], 0])
    const waiting = new Waiting(kafka, [32])
    await waiting.goesOn(950)
    assert.deepEqual(countsOf(await waiting.ends()), [32])
  })

  it('counts for the group whose member has the same client id and the partition', async (t) => {
    const kafka = await TestKafka.open(t, LARGE_FILES)
    const { broker } = kafka.test
    kafka.test.topic('orders')
    broker.quotas.setRules('pull group:billing 16/s')
    await fill(kafka, 0, 100, 10)
    for (const groupId of ['audit', 'billing', 'ahead']) {
      const protocols = [{ name: 'range', metadata: encodeSubscription(['orders']) }]
      const joining = { groupId, sessionTimeoutMs: 30_000, protocolType: 'consumer', protocols }
      const { generation, memberId } = await kafka.ask(JoinGroup, joining, 0)
      const assignments = [{ memberId, assignment: encodeAssignment([{ topic: 'orders', partitions: [0] }]) }]
      await kafka.ask(SyncGroup, { groupId, generation, memberId, assignments })
    }
    broker.offsets.of('ahead', 'orders').commit(0, 90)
    const fetch = async (clientId: string, offset: number): Promise<number[]> => {
      const client = await kafka.connect()
      client.clientId = clientId
      return countsOf(await kafka.settled(client.ask(Fetch, fetchOf('orders', [offset]))))
    }
    const counts = [
      await fetch('other', 1),
      await fetch('test', 0),
      await fetch('test', 0),
      await fetch('test', 90),
    ]
    assert.deepEqual(counts.flat(), [99, 32, 100, 10])
    assert.deepEqual(
      ['billing', 'audit', 'ahead'].map((group) => broker.offsets.find(group, 'orders')?.gets.count),
      [32, 100, 10],
    )
    assert.equal(broker.counters.userFetched, 241)
  })
})
