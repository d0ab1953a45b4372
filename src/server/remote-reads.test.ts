import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '../base/steps.ts'
import { TestProducers } from '../broker/test-kit/test-producers.ts'
import { ErrorCode } from '../modules/kafka/gateway/codec/error-code.ts'
import { Fetch } from '../modules/kafka/gateway/fetch/fetch-api.ts'
import { OffsetForLeaderEpoch } from '../modules/kafka/gateway/fetch/leader-epochs.ts'
import { ListOffsets, SpecialTimestamp } from '../modules/kafka/gateway/fetch/list-offsets-api.ts'
import { IncrementalAlterConfigs } from '../modules/kafka/gateway/topics/alter-configs.ts'
import { CreateTopics } from '../modules/kafka/gateway/topics/create-topics.ts'
import { kafkaState } from '../modules/kafka/model/kafka-state.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '../modules/kafka/test-kit/test-fetches.ts'
import { TestKafka } from '../modules/kafka/test-kit/test-kafka.ts'
import { configureShare, TestSharer } from '../modules/kafka/test-kit/test-sharer.ts'
import { TopicAdmin } from '../modules/rocketmq/model/admin/topic-admin.ts'
import { TestGateway } from '../modules/rocketmq/remoting/test-kit/test-gateway.ts'
import { findUnsearchedRemark } from '../protocol/body/unsearched.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { TestTier } from '../tiering/test-kit/test-tier.ts'

const topic = 'orders'

describe('Kafka clients of remote records', () => {
  const newTier = () => new TestTier({ features: [kafkaState] })

  for (const sessionEpoch of [-1, 0])
    it(`fetch local partitions at once, and remote ones side by side (session epoch ${sessionEpoch})`, async (t) => {
      const tier = newTier()
      tier.test.topic(topic, 3)
      for (const queueId of [0, 1]) {
        await tier.test.send({ topic, queueId })
        await tier.offload()
      }
      await tier.test.send({ topic, queueId: 2 })
      const kafka = await TestKafka.open(t, { test: tier.test })
      const counts = async (offsets: number[], maxWaitMs: number) => {
        const response = await tier.done(
          kafka.client.ask(Fetch, fetchOf(topic, offsets, { maxWaitMs, sessionEpoch }), 12),
        )
        return partitionsOf(response).map((each) => fetchedRecords(each).length)
      }
      const reads = tier.setReads({ fault: 'failed', delayMs: 5000 })
      const beganMs = tier.clock.monoMs()
      assert.deepEqual(await counts([0, 0, 0], 500), [0, 0, 1])
      assert.deepEqual(await counts([0, 0, 1], 500), [0, 0, 0])
      assert.equal(reads.count, 2)
      tier.setReads({ delayMs: 50 })
      assert.deepEqual(await counts([0, 1, 1], 60_000), [1, 0, 0])
      assert.ok(tier.clock.monoMs() - beganMs < 60_000)
      assert.deepEqual(await counts([1, 0, 1], 0), [0, 1, 0])
    })

  it('read committed records across the gaps of markers, and find the end of an epoch [sweep]', async (t) => {
    let tier = newTier()
    tier.topic(topic)
    const leaderEpoch = tier.broker.history.epoch
    for (const [index, result] of (['commit', 'abort', 'commit'] as const).entries()) {
      const producers = new TestProducers(tier.test)
      await producers.sendOpen(1, `record ${index}`)
      await producers.end(1, result)
      if (index === 0) tier = await tier.restart()
      else await tier.offload()
    }
    const kafka = await TestKafka.open(t, { test: tier.test })
    tier.setReads({ delayMs: 50 })
    const ends = await kafka.ask(OffsetForLeaderEpoch, { topics: [{ topic, partitions: [{ leaderEpoch }] }] })
    assert.equal(ends.topics[0]?.partitions[0]?.errorCode, 0)
    const request = fetchOf(topic, [0], { isolationLevel: 1, maxWaitMs: 1000, minBytes: 10_000 })
    const [partition] = partitionsOf(await kafka.ask(Fetch, request, 12))
    assert.deepEqual(
      fetchedRecords(partition).map(({ value }) => String(value)),
      ['record 0', 'record 2'],
    )
  })

  it('find a remote record whose time is far ahead', async (t) => {
    const tier = newTier()
    await tier.send(topic, 70)
    const timestamp = tier.clock.nowMs() + 86_400_000
    await tier.test.send({ topic, clientAheadMs: 86_400_000 })
    await tier.send(topic, 70)
    await tier.offload()
    const kafka = await TestKafka.open(t, { test: tier.test })
    for (const wanted of [timestamp, SpecialTimestamp.MAX_TIMESTAMP]) {
      const { topics } = await kafka.ask(ListOffsets, {
        topics: [{ topic, partitions: [{ timestamp: wanted }] }],
      })
      assert.equal(topics[0]?.partitions[0]?.offset, 70)
    }
  })

  it('list the first local offset and the last tiered one', async (t) => {
    const tier = newTier()
    tier.topic(topic, { 'local.retention.ms': '60000' })
    await tier.send(topic, 3)
    const kafka = await TestKafka.open(t, { test: tier.test })
    const offsets = async (version = 9) => {
      const partitions = [
        { timestamp: SpecialTimestamp.EARLIEST_LOCAL },
        { timestamp: SpecialTimestamp.LATEST_TIERED },
      ]
      const { topics } = await kafka.ask(ListOffsets, { topics: [{ topic, partitions }] }, version)
      return topics[0]?.partitions.map(({ errorCode, offset }) => errorCode || offset)
    }
    assert.deepEqual(await offsets(), [0, -1])
    await tier.offload()
    await tier.send(topic, 2)
    assert.deepEqual(await offsets(), [0, 2])
    await tier.clock.advance(60_000)
    assert.deepEqual(await offsets(), [3, 2])
    assert.deepEqual(await offsets(8), [3, ErrorCode.UNSUPPORTED_VERSION])
  })

  it('list the first offset that waits for its upload, unless the topic is local', async (t) => {
    const tier = newTier()
    await tier.send(topic, 3)
    const kafka = await TestKafka.open(t, { test: tier.test })
    const pending = async (version = 11) => {
      const partitions = [{ timestamp: SpecialTimestamp.EARLIEST_PENDING_UPLOAD }]
      const { topics } = await kafka.ask(ListOffsets, { topics: [{ topic, partitions }] }, version)
      return topics[0]?.partitions.map(({ errorCode, offset }) => errorCode || offset)
    }
    assert.deepEqual([await pending(), await pending(10)], [[0], [ErrorCode.UNSUPPORTED_VERSION]])
    await tier.offload()
    assert.deepEqual(await pending(), [3])
    const configs = [{ name: 'remote.storage.enable', value: 'false' }]
    await kafka.ask(IncrementalAlterConfigs, { resources: [{ type: 2, name: topic, configs }] })
    assert.deepEqual(await pending(), [-1])
  })

  it('may turn compaction on only without history in the bucket, as may other admins', async (t) => {
    const tier = newTier()
    await tier.send(topic, 3)
    await tier.offload()
    await tier.send(topic, 1)
    const kafka = await TestKafka.open(t, { test: tier.test })
    const alter = async (value: string) => {
      const resources = [{ type: 2, name: topic, configs: [{ name: 'cleanup.policy', value }] }]
      return (await kafka.ask(IncrementalAlterConfigs, { resources })).resources[0]?.errorCode
    }
    assert.deepEqual([await alter('compact,delete'), await alter('delete')], [ErrorCode.INVALID_CONFIG, 0])
    const { topicRetention, topics } = tier.broker
    const change = { ...topics.require(topic).config, policy: new Map([['cleanup.policy', 'compact']]) }
    assert.throws(
      () => runToEnd(new TopicAdmin(tier.broker).putting([change])),
      /queue 0 has messages before offset 3 in tiered/,
    )
    topicRetention.deleteRecords(topic, new Map([[0, 3]]))
    assert.equal(await alter('compact'), 0)
  })

  it('may create a topic with remote.storage.enable=true only at a broker with a bucket', async (t) => {
    const request = { topics: [{ name: topic, configs: [{ name: 'remote.storage.enable', value: 'true' }] }] }
    const [plain, tiered] = [await TestKafka.open(t), await TestKafka.open(t, { test: newTier().test })]
    assert.match(
      (await plain.ask(CreateTopics, request)).topics[0]?.errorMessage ?? '',
      /needs the broker setting tieredStoreUrl/,
    )
    assert.equal((await tiered.ask(CreateTopics, request)).topics[0]?.errorCode, 0)
  })

  it('list offsets without reading older history, and share remote records [sweep]', async (t) => {
    const tier = newTier()
    const oldMs = tier.clock.nowMs()
    await tier.send(topic, 3)
    await tier.offload()
    const newMs = tier.clock.nowMs() + 7_200_000
    for (let count = 0; count < 64; count++) tier.test.put({ topic, clientAheadMs: 7_200_000 })
    const kafka = await TestKafka.open(t, { test: tier.test })
    const offsetAt = async (timestamp: number) =>
      (await kafka.ask(ListOffsets, { topics: [{ topic, partitions: [{ timestamp }] }] })).topics[0]
        ?.partitions[0]?.offset
    const sealedReads = tier.setReads({ delayMs: 50 })
    assert.deepEqual(
      [
        await offsetAt(SpecialTimestamp.EARLIEST),
        await offsetAt(newMs),
        await offsetAt(SpecialTimestamp.MAX_TIMESTAMP),
      ],
      [0, 3, 3],
    )
    assert.equal(sealedReads.count, 0)
    await configureShare(kafka, { 'auto.offset.reset': 'earliest' })
    const sharer = await TestSharer.join(kafka, 'a', topic)
    assert.equal(await sharer.fetch({ maxWaitMs: 60_000 }), '0-66x1')
    assert.equal(await offsetAt(oldMs), 0)
  })
})

describe('RocketMQ clients of remote messages', () => {
  async function open(t: TestContext) {
    const tier = new TestTier()
    await tier.send(topic, 3)
    await tier.offload()
    const gateway = await TestGateway.open(tier.test)
    t.after(() => gateway.close())
    const connection = await gateway.connect()
    const ask = async (code: number, fields: Record<string, string>) => {
      const asked = connection.post(code, { topic, ...fields })
      await tier.clock.advanceUntil(() => asked.hasResponse, 20_000)
      return asked.response ?? assert.fail('no response')
    }
    return { tier, ask }
  }
  const query = { key: 'orders-0', maxNum: '32', beginTimestamp: '0', endTimestamp: '9223372036854775807' }
  const pull = {
    consumerGroup: 'g',
    queueId: '0',
    queueOffset: '0',
    maxMsgNums: '32',
    sysFlag: '4',
    commitOffset: '0',
  }

  for (const [name, fields] of [
    [
      'PULL_MESSAGE',
      {
        ...pull,
        suspendTimeoutMillis: '0',
        subscription: 'KEYS is not null',
        expressionType: 'SQL92',
        subVersion: '0',
      },
    ],
    ['VIEW_MESSAGE_BY_ID', { offset: '0' }],
    ['QUERY_MESSAGE', query],
    ['QUERY_CONSUME_QUEUE', { queueId: '0', index: '0', count: '3' }],
    ['SEARCH_OFFSET_BY_TIMESTAMP', { queueId: '0', timestamp: '1' }],
    ['CONSUMER_SEND_MSG_BACK', { offset: '0', group: 'g', delayLevel: '1' }],
  ] as const)
    it(`get busy for ${name} only while the bucket hangs`, async (t) => {
      const { tier, ask } = await open(t)
      tier.setReads({ fault: 'failed', delayMs: 30_000 })
      assert.equal((await ask(RequestCode[name], fields)).code, ResponseCode.SYSTEM_BUSY)
      await tier.clock.advance(30_000)
      tier.setReads({ delayMs: 50 })
      const { code, remark } = await ask(RequestCode[name], fields)
      assert.equal(code, ResponseCode.SUCCESS, remark)
    })

  it('get the local results of a key, and learn what was not searched [sweep]', async (t) => {
    const { tier, ask } = await open(t)
    await tier.test.send({ topic, body: 'local', properties: { KEYS: query.key } })
    tier.setOutage(true)
    const { body, remark } = await ask(RequestCode.QUERY_MESSAGE, query)
    assert.ok(body?.includes('local'))
    assert.equal(findUnsearchedRemark(remark)?.untilMs, tier.store.earliestStoredMs())
  })
})
