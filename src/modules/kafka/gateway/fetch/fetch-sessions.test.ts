import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testUsers } from '../../../../access/test-kit/test-users.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { idOf } from '../../../../broker/tables/metadata/topic-ids.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { TestProducers } from '../../../../broker/test-kit/test-producers.ts'
import type { TestKafkaClient } from '../../test-kit/test-client.ts'
import { fetchedBatches, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { encodeAssignment, encodeSubscription } from '../groups/consumer-protocol.ts'
import { JoinGroup, SyncGroup } from '../groups/member-calls.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import {
  FETCH_BY_ID_SINCE,
  Fetch,
  type FetchRequest,
  type FetchResponse,
  type PartitionResponse,
} from './fetch-api.ts'
import { CHECKED_TOPICS_MAX } from './fetch-session.ts'
import { EVICTION_MS } from './fetch-sessions.ts'

const NOT_FOUND = ErrorCode.FETCH_SESSION_ID_NOT_FOUND

/** Sends the id and the epochs of a session. */
class Consumer {
  sessionId = 0
  sessionEpoch = 0
  readonly #kafka: TestKafka
  readonly #client: TestKafkaClient

  constructor(kafka: TestKafka, client = kafka.client) {
    this.#kafka = kafka
    this.#client = client
  }

  async send(request: Draft<FetchRequest>, version?: number): Promise<FetchResponse> {
    const { sessionEpoch, sessionId } = this
    const response = await this.#client.ask(
      Fetch,
      { minBytes: 1, sessionId, sessionEpoch, ...request },
      version,
    )
    if (response.errorCode !== ErrorCode.NONE) return response
    this.sessionId = response.sessionId
    this.sessionEpoch = response.sessionId === 0 ? 0 : sessionEpoch + 1
    return response
  }

  fetch(request: Draft<FetchRequest> = {}, version?: number): Promise<FetchResponse> {
    return this.#kafka.settled(this.send(request, version))
  }
}

const fromStart = (count: number): Draft<FetchRequest> => fetchOf('orders', Array(count).fill(0))
const numbersOf = (response: FetchResponse): number[] => partitionsOf(response).map((each) => each.partition)
const errorsOf = (response: FetchResponse): number[] => partitionsOf(response).map((each) => each.errorCode)

function topicsAt(offsets: Iterable<readonly [number, number]>) {
  const partitions = [...offsets].map(([partition, fetchOffset]) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: 200,
  }))
  return [{ topic: 'orders', partitions }]
}

async function logIn(kafka: TestKafka, user: string, client = kafka.client): Promise<Consumer> {
  await kafka.settled(client.ask(SaslHandshake, { mechanism: 'PLAIN' }))
  await kafka.settled(client.ask(SaslAuthenticate, { authBytes: Buffer.from(`\0${user}\0${user}`) }))
  return new Consumer(kafka, client)
}

describe('a fetch session', () => {
  it('refuses wrong ids, epochs and versions, and ends as in Kafka', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const consumer = new Consumer(kafka)
    for (const ending of [
      { sessionEpoch: -1 },
      { forgottenTopics: [{ topic: 'orders', partitions: [0, 1] }] },
    ]) {
      assert.deepEqual(numbersOf(await consumer.fetch(fromStart(2))), [0, 1])
      const { sessionId } = consumer
      assert.equal((await consumer.fetch({ sessionId: sessionId + 1 })).errorCode, NOT_FOUND)
      assert.equal(
        (await consumer.fetch({ sessionEpoch: 2 })).errorCode,
        ErrorCode.INVALID_FETCH_SESSION_EPOCH,
      )
      assert.equal(
        (await consumer.fetch({}, FETCH_BY_ID_SINCE)).errorCode,
        ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
      )
      assert.deepEqual(await consumer.fetch(), { throttleTimeMs: 0, errorCode: 0, sessionId, topics: [] })
      assert.deepEqual(await consumer.fetch(ending), {
        throttleTimeMs: 0,
        errorCode: 0,
        sessionId: 0,
        topics: [],
      })
      assert.equal((await consumer.fetch({ sessionId, sessionEpoch: 2 })).errorCode, NOT_FOUND)
    }
  })

  it('cannot be used or closed by another user, and ends with its connection', async (t) => {
    const { authority, grant } = testUsers('ann', 'bob')
    for (const user of ['ann', 'bob']) grant(user, 'Allow All *')
    const kafka = await TestKafka.open(t, { authority })
    kafka.test.topic('orders')
    const [ann, bob] = [await logIn(kafka, 'ann'), await logIn(kafka, 'bob', await kafka.connect())]
    const { sessionId } = await ann.fetch(fromStart(1))
    assert.equal((await bob.fetch({ sessionId, sessionEpoch: 1 })).errorCode, NOT_FOUND)
    await bob.fetch({ sessionId, sessionEpoch: -1 })
    assert.equal((await ann.fetch()).sessionId, sessionId)
    const queue = new TestProducers(kafka.test).queue()
    assert.equal(queue.waiterCount, 1)
    kafka.client.close()
    await kafka.until(() => queue.waiterCount === 0)
  })

  it('looks only at the changed partitions of 1,000, and counts for the group', async (t) => {
    const kafka = await TestKafka.open(t)
    const { broker, clock } = kafka.test
    kafka.test.topic('orders', 1000)
    const consumer = new Consumer(kafka)
    await consumer.fetch(fromStart(1000))
    const protocols = [{ name: 'range', metadata: encodeSubscription(['orders']) }]
    const joining = { groupId: 'billing', sessionTimeoutMs: 30_000, protocolType: 'consumer', protocols }
    const { generation, memberId } = await kafka.ask(JoinGroup, joining, 0)
    const assignments = [{ memberId, assignment: encodeAssignment([{ topic: 'orders', partitions: [700] }]) }]
    await kafka.ask(SyncGroup, { groupId: 'billing', generation, memberId, assignments })
    broker.offsets.of('billing', 'orders').commit(700, 0)
    const views = t.mock.method(broker.views, 'of')
    for (const topics of [[], topicsAt([[700, 1]])]) {
      const waiting = consumer.send({ maxWaitMs: 60_000, topics })
      await clock.advance(50)
      await kafka.test.send({ topic: 'orders', queueId: 700 })
      assert.deepEqual(numbersOf(await kafka.settled(waiting)), [700])
    }
    await consumer.fetch({ topics: topicsAt([[700, 2]]) })
    assert.deepEqual(numbersOf(await consumer.fetch({ maxWaitMs: 20 })), [])
    assert.equal(views.mock.callCount(), 3)
    assert.equal(broker.offsets.find('billing', 'orders')?.gets.count, 2)
  })

  it('lets partitions take turns when a response has room for one', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const consumer = new Consumer(kafka)
    for (const queueId of [0, 1, 2]) await kafka.test.send({ topic: 'orders', queueId })
    await consumer.fetch({ ...fromStart(3), maxBytes: 1 })
    for (const next of [1, 2, 0, 1])
      assert.deepEqual(numbersOf(await consumer.fetch({ maxBytes: 1 })), [next])
  })

  it('ends its wait when a topic is deleted, and does not read its successor by id', async (t) => {
    const kafka = await TestKafka.open(t)
    const topicId = Buffer.from(idOf(kafka.test.topic('orders')), 'base64url')
    const consumer = new Consumer(kafka)
    const topics = topicsAt([[0, 0]]).map((each) => ({ ...each, topicId }))
    assert.deepEqual(errorsOf(await consumer.fetch({ topics }, FETCH_BY_ID_SINCE)), [0])
    const waiting = consumer.send({ maxWaitMs: 60_000 }, FETCH_BY_ID_SINCE)
    await kafka.test.clock.advance(50)
    kafka.test.broker.topics.deleteAll(['orders'])
    kafka.test.topic('orders')
    const response = await kafka.settled(waiting)
    assert.deepEqual(
      [response.topics[0]?.topicId, errorsOf(response)],
      [topicId, [ErrorCode.UNKNOWN_TOPIC_ID]],
    )
  })

  it('sends the client to the new leader', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('orders')
    const consumer = new Consumer(kafka)
    await consumer.fetch(fromStart(1))
    const waiting = consumer.send({ maxWaitMs: 100 })
    await kafka.test.clock.advance(50)
    kafka.cluster.isLeader = false
    assert.equal((await kafka.settled(waiting)).errorCode, NOT_FOUND)
    assert.equal((await consumer.fetch()).errorCode, NOT_FOUND)
    const full = await consumer.fetch({ ...fromStart(1), sessionEpoch: 0 })
    assert.deepEqual([full.sessionId, errorsOf(full)], [0, [ErrorCode.NOT_LEADER_OR_FOLLOWER]])
  })

  it('reviews many idle topics in turns, and returns no record of a denied one meanwhile', async (t) => {
    const { authority, grant } = testUsers('ann')
    grant('ann', 'Allow All *')
    const kafka = await TestKafka.open(t, { authority })
    const names = Array.from({ length: 3 * CHECKED_TOPICS_MAX }, (_, index) => `t${index}`)
    for (const name of names) kafka.test.topic(name)
    const consumer = await logIn(kafka, 'ann')
    await consumer.fetch({ topics: names.flatMap((name) => fetchOf(name, [0]).topics ?? []) })
    grant('ann', 'Deny Sub Topic:*')
    await kafka.test.send({ topic: 't0', queueId: 0 })
    for (const count of [CHECKED_TOPICS_MAX + 1, 2 * CHECKED_TOPICS_MAX + 1, names.length])
      assert.deepEqual(
        errorsOf(await consumer.fetch()),
        Array(count).fill(ErrorCode.TOPIC_AUTHORIZATION_FAILED),
      )
  })

  it('is refused while the cache is full of sessions in use', async (t) => {
    // room for four sessions of 39 partitions
    const kafka = await TestKafka.open(t, { host: { ...testHost(), memoryBytes: 4 * 1024 * 1024 } })
    kafka.test.topic('orders', 50)
    const [first, late] = [new Consumer(kafka), new Consumer(kafka, await kafka.connect())]
    assert.equal((await first.fetch(fromStart(50))).sessionId, 0)
    await first.fetch(fromStart(39))
    for (let count = 0; count < 3; count++)
      await new Consumer(kafka, await kafka.connect()).fetch(fromStart(39))
    const without = await late.fetch(fromStart(39))
    assert.deepEqual([without.sessionId, numbersOf(without).length], [0, 39])
    await kafka.test.clock.advance(EVICTION_MS)
    assert.notEqual((await late.fetch(fromStart(39))).sessionId, 0)
    assert.equal((await first.fetch()).errorCode, NOT_FOUND)
    assert.equal((await late.fetch(fromStart(50))).errorCode, NOT_FOUND)
  })

  for (const seed of [1, 2, 3])
    it(`tells a client all that full fetches do, seed ${seed} [sweep]`, async (t) => {
      const random = new SeededRandom(seed)
      const below = (end: number): number => random.u32() % end
      const { authority, grant } = testUsers('ann')
      grant('ann', 'Allow Sub Topic:orders')
      const kafka = await TestKafka.open(t, { authority })
      const { test } = kafka
      const { retained, topics } = test.broker
      const producers = new TestProducers(test)
      const consumer = await logIn(kafka, 'ann')
      const { config } = test.topic('orders')
      const offsets = new Map([0, 1, 2].map((partition) => [partition, 0]))
      const changed = new Map(offsets)
      const known = new Map<number, PartitionResponse>()
      const forgotten: number[] = []
      let isolationLevel = 1
      const actions: ((queueId: number) => unknown)[] = [
        () => undefined,
        (queueId) => test.send({ topic: 'orders', queueId: queueId % 3 }),
        () => producers.sendOpen(1 + below(2), 'a', 'b'),
        () => producers.end(1 + below(2), below(2) ? 'commit' : 'abort'),
        (queueId) =>
          retained.starts.raise('orders', new Map([[queueId, producers.queue(queueId).maxOffset]])),
        (queueId) => changed.set(queueId, below(4)),
        (queueId) => queueId > 0 && forgotten.push(queueId),
        () => grant('ann', `${below(5) ? 'Allow' : 'Deny'} Sub Topic:orders`),
        () => topics.put({ ...config, perm: below(5) ? config.perm : 0 }),
        () => {
          isolationLevel = below(2)
          if (below(4) > 0) return
          topics.deleteAll(['orders'])
          test.topic('orders')
        },
      ]
      const consume = (each: PartitionResponse): void => {
        const { errorCode, partition } = each
        const next = errorCode
          ? producers.queue(partition).maxOffset
          : fetchedBatches(each).at(-1)?.nextOffset
        if (next !== undefined && below(4) > 0) changed.set(partition, next)
        known.set(partition, { ...each, errorCode: 0, records: [], abortedTransactions: null })
      }
      for (let step = 0; step < 150; step++) {
        if (step > 0) await actions[below(actions.length)]?.(below(5))
        applyChanges({ changed, forgotten, known, offsets })
        const forgottenTopics = [{ topic: 'orders', partitions: forgotten.splice(0) }]
        const response = await consumer.fetch({ isolationLevel, topics: topicsAt(changed), forgottenTopics })
        changed.clear()
        for (const each of partitionsOf(response)) known.set(each.partition, each)
        const full = partitionsOf(await kafka.ask(Fetch, { isolationLevel, topics: topicsAt(offsets) }))
        assert.deepEqual(comparable([...known.values()]), comparable(full), `step ${step}`)
        full.forEach(consume)
      }
    })
})

function comparable(partitions: readonly PartitionResponse[]): PartitionResponse[] {
  return partitions
    .map((each) => ({ ...each, abortedTransactions: each.abortedTransactions ?? [] }))
    .sort((a, b) => a.partition - b.partition)
}

function applyChanges(client: {
  changed: ReadonlyMap<number, number>
  forgotten: readonly number[]
  known: Map<number, PartitionResponse>
  offsets: Map<number, number>
}): void {
  const { changed, forgotten, known, offsets } = client
  for (const entry of changed) offsets.set(...entry)
  for (const partition of forgotten) for (const map of [offsets, known]) map.delete(partition)
}
