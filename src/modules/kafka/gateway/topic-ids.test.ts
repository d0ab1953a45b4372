import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Principal } from '../../../auth/principal.ts'
import { RELEASE_0_2 } from '../../../base/release.ts'
import { idOf } from '../../../broker/tables/metadata/topic-ids.ts'
import { batchOf } from '../test-kit/test-batches.ts'
import { fetchedRecords, partitionsOf } from '../test-kit/test-fetches.ts'
import { TestKafka } from '../test-kit/test-kafka.ts'
import { ApiVersions } from './api-versions.ts'
import { ErrorCode } from './codec/error-code.ts'
import { Fetch } from './fetch/fetch-api.ts'
import { PRODUCE } from './produce/produce-api.ts'
import { SaslAuthenticate, SaslHandshake } from './sasl/sasl-api.ts'
import { CreateTopics } from './topics/create-topics.ts'
import { DeleteTopics } from './topics/delete-topics.ts'
import { Metadata } from './topics/metadata.ts'

async function create(kafka: TestKafka, name: string) {
  const [created] = (await kafka.ask(CreateTopics, { topics: [{ name }] })).topics
  assert.ok(created)
  return created
}

function fetchOf(topicId: Buffer, fetchOffset = 0, maxWaitMs = 0) {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }]
  return { minBytes: 1, maxWaitMs, topics: [{ topicId, partitions }] }
}

async function fetched(kafka: TestKafka, topicId: Buffer) {
  const response = await kafka.ask(Fetch, fetchOf(topicId), 13)
  assert.deepEqual(response.topics[0]?.topicId, topicId)
  return partitionsOf(response)[0]
}

describe('topic ids', () => {
  it('keep a consumer from reading on in a topic that was created again', async (t) => {
    const kafka = await TestKafka.open(t)
    const { topicId } = await create(kafka, 'a.b')
    await kafka.test.send({ topic: 'a%b' })
    assert.equal(fetchedRecords(await fetched(kafka, topicId)).length, 1)
    const waiting = (await kafka.connect()).ask(Fetch, fetchOf(topicId, 1, 500), 13)
    await kafka.test.clock.advance(50)
    const deleted = await kafka.ask(DeleteTopics, { topics: [{ topicId, name: null }] })
    assert.deepEqual(deleted.topics, [{ name: 'a.b', topicId, errorCode: 0, errorMessage: null }])
    const second = await create(kafka, 'a.b')
    for (const body of ['one', 'two']) await kafka.test.send({ topic: 'a%b', body })
    const stale = [
      partitionsOf(await kafka.settled(waiting))[0],
      await fetched(kafka, topicId),
      ...(await kafka.ask(DeleteTopics, { topics: [{ topicId, name: null }] })).topics,
    ]
    for (const each of stale) assert.equal(each?.errorCode, ErrorCode.UNKNOWN_TOPIC_ID)
    assert.equal(fetchedRecords(await fetched(kafka, second.topicId)).length, 2)
    kafka.cluster.isLeader = false
    assert.equal((await fetched(kafka, second.topicId))?.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  })

  it('find a topic in Metadata, which answers repeated ids and names once', async (t) => {
    const kafka = await TestKafka.open(t)
    const [{ topicId }, unknown] = [await create(kafka, 't'), Buffer.alloc(16, 1)]
    const asked = [{ topicId: unknown, name: null }, { topicId, name: '' }, { name: 't' }]
    const { topics } = await kafka.ask(Metadata, { topics: [...asked, ...asked] })
    assert.deepEqual(
      topics.map((each) => [each.name, each.topicId, each.errorCode]),
      [
        [null, unknown, ErrorCode.UNKNOWN_TOPIC_ID],
        ['t', topicId, ErrorCode.NONE],
      ],
    )
  })

  it('give a user without permission neither access nor the name', async (t) => {
    const user: Principal = {
      ...{ name: 'app', secret: 'pw', isSuper: false },
      mayDo: () => false,
      verdict: () => assert.fail('only for people'),
      refusal: () => undefined,
    }
    const kafka = await TestKafka.open(t, { authority: { principal: () => user } })
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0app\0pw') })
    const topicId = Buffer.from(idOf(kafka.test.topic('secret')), 'base64url')
    const request = { topics: [{ topicId, name: null }] }
    for (const { topics } of [await kafka.ask(Metadata, request), await kafka.ask(DeleteTopics, request)]) {
      assert.equal(topics[0]?.errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      assert.doesNotMatch(JSON.stringify(topics), /secret/)
    }
    assert.equal((await fetched(kafka, topicId))?.errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  })

  it('appear with feature level 4', async (t) => {
    const kafka = await TestKafka.open(t)
    const versions = async () => {
      const { apiKeys } = await kafka.ask(ApiVersions, {
        softwareName: 'platformatic-kafka',
        softwareVersion: '1',
      })
      return [Fetch, Metadata].map((api) => apiKeys.find(({ key }) => key === api.key)?.versionMax)
    }
    kafka.test.broker.store.features.admit(RELEASE_0_2)
    assert.deepEqual([(await create(kafka, 't')).topicId, await versions()], [Buffer.alloc(16), [12, 9]])
    kafka.test.broker.store.features.upgrade(4)
    assert.deepEqual(await versions(), [13, 12])
    const [topic] = (await kafka.ask(Metadata, { topics: null })).topics
    assert.ok(topic)
    assert.equal((await fetched(kafka, topic.topicId))?.errorCode, ErrorCode.NONE)
  })
})

describe('a topic name of 249 characters', () => {
  it('is refused with advice below feature level 4, and then carries records', async (t) => {
    const kafka = await TestKafka.open(t)
    const [name, { features }] = ['a.B'.repeat(83), kafka.test.broker.store]
    features.admit(RELEASE_0_2)
    const refused = await create(kafka, name)
    assert.match(refused.errorMessage ?? '', /ternmq cluster upgrade/)
    for (const { errorCode } of [refused, ...(await kafka.ask(Metadata, { topics: [{ name }] })).topics])
      assert.equal(errorCode, ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.throws(() => kafka.test.broker.topics.forAllTypes('x'.repeat(128)), /ternmq cluster upgrade/)
    features.upgrade(4)
    await create(kafka, name.slice(0, 127))
    assert.equal(features.state.used.length, 0)
    const { topicId } = await create(kafka, name)
    assert.deepEqual(features.state.used, ['long-names'])
    const partitions = [
      {
        index: 0,
        records: batchOf([
          { key: 'k', value: 'v' },
          { key: 'l', value: 'w' },
        ]),
      },
    ]
    await kafka.ask(PRODUCE, { acks: -1, timeoutMs: 1000, topics: [{ name, partitions }] })
    assert.deepEqual(
      fetchedRecords(await fetched(kafka, topicId)).map(({ key, value }) => `${key}${value}`),
      ['kv', 'lw'],
    )
  })
})
