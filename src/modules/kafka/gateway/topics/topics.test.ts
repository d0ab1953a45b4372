import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Principal } from '../../../../auth/principal.ts'
import { RELEASE_0_2 } from '../../../../base/release.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { AclOperation } from '../authorized-operations.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { AlterConfigs, IncrementalAlterConfigs, Operation } from './alter-configs.ts'
import { DescribeCluster, FindCoordinator } from './cluster-calls.ts'
import { CreatePartitions, CreateTopics } from './create-topics.ts'
import { DeleteTopics } from './delete-topics.ts'
import { DescribeConfigs, ResourceType } from './describe-configs.ts'
import { Metadata } from './metadata.ts'
import { ConfigSource } from './topic-configs.ts'

const listOf = (configs: Record<string, string>) =>
  Object.entries(configs).map(([name, value]) => ({ name, value }))

async function create(kafka: TestKafka, name: string, given = {}, configs: Record<string, string> = {}) {
  const { topics } = await kafka.ask(CreateTopics, { topics: [{ name, configs: listOf(configs), ...given }] })
  assert.ok(topics[0])
  return topics[0]
}

async function described(kafka: TestKafka, name: string, mayCreate = false) {
  const { topics } = await kafka.ask(Metadata, { topics: [{ name }], mayCreate })
  assert.ok(topics[0])
  return topics[0]
}

async function ownConfigs(kafka: TestKafka, name: string) {
  const { resources } = await kafka.ask(DescribeConfigs, { resources: [{ type: ResourceType.TOPIC, name }] })
  const own = resources[0]?.configs.filter(({ source }) => source === ConfigSource.TOPIC) ?? []
  return Object.fromEntries(own.map(({ name, value }) => [name, value]))
}

describe('topics of Kafka clients', () => {
  it('are not created or shown under the name of an internal topic of Kafka', async (t) => {
    const kafka = await TestKafka.open(t)
    const name = '__consumer_offsets'
    assert.equal((await described(kafka, name, true)).errorCode, ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.equal(kafka.test.broker.topics.get(name), undefined)
    kafka.test.topic(name)
    assert.equal((await described(kafka, name)).errorCode, ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.deepEqual(
      (await kafka.ask(Metadata, { topics: null })).topics.filter((each) => each.name === name),
      [],
    )
    await kafka.ask(DeleteTopics, { topics: [{ name }] })
    assert.equal(kafka.test.broker.topics.get(name)?.isSystem, false, 'RocketMQ clients keep their topic')
  })

  it('take and show settings as Kafka before 4.0 does [sweep]', async (t) => {
    const kafka = await TestKafka.open(t)
    await create(kafka, 'old', {}, { 'message.format.version': '2.8-IV1' })
    const request = { resources: [{ type: ResourceType.TOPIC, name: 'old' }] }
    const { resources } = await kafka.ask(DescribeConfigs, request, 0)
    const own = resources[0]?.configs.filter(({ isDefault }) => !isDefault).map(({ value }) => value)
    assert.deepEqual(own, ['2.8-IV1'])
  })

  it('show the retention of the broker as their default, unless they are compacted', async (t) => {
    const kafka = await TestKafka.open(t)
    const shown = []
    for (const [index, policy] of ['delete', 'compact', 'compact,delete'].entries()) {
      const { configs } = await create(kafka, `t${index}`, {}, { 'cleanup.policy': policy })
      shown.push(configs?.find(({ name }) => name === 'retention.ms')?.value)
    }
    assert.deepEqual(shown, [String(72 * 3_600_000), '-1', '-1'])
  })

  it('are stored under their alias, and described in each version', async (t) => {
    const kafka = await TestKafka.open(t)
    const created = await create(kafka, 'orders.eu', { partitionCount: 3 })
    assert.deepEqual([created.errorCode, created.partitionCount, created.replicationFactor], [0, 3, 1])
    assert.equal(kafka.test.broker.topics.get('orders%eu')?.config.writeQueueNums, 3)
    kafka.test.topic('a|b')
    for (let version = 0; version <= Metadata.versionMax; version++) {
      const { brokers, topics } = await kafka.ask(Metadata, { topics: version === 0 ? [] : null }, version)
      assert.deepEqual([brokers[0]?.host, brokers[0]?.port], ['10.0.0.1', 9092])
      const shown = topics.map(({ name, partitions }) => [name, partitions.map(({ partition }) => partition)])
      assert.deepEqual(shown, [['orders.eu', [0, 1, 2]]])
    }
  })

  it('have no id below feature level 4', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.broker.store.features.admit(RELEASE_0_2)
    const [none, topicId, other] = [Buffer.alloc(16), Buffer.alloc(16, 1), Buffer.alloc(16, 2)]
    assert.deepEqual((await create(kafka, 't')).topicId, none)
    const request = { topics: [{ topicId, name: null }, { topicId: other, name: '' }, { name: 't' }] }
    for (const { topics } of [await kafka.ask(Metadata, request), await kafka.ask(DeleteTopics, request)])
      assert.deepEqual(
        topics.map((each) => [each.name, each.topicId, each.errorCode]),
        [
          [null, topicId, ErrorCode.UNKNOWN_TOPIC_ID],
          ['', other, ErrorCode.UNKNOWN_TOPIC_ID],
          ['t', none, ErrorCode.NONE],
        ],
      )
  })

  it('show a user on request which operations it may do', async (t) => {
    const user: Principal = {
      ...{ name: 'app', secret: 'pw', isSuper: false },
      mayDo: ({ anyOf }) => anyOf.includes('Sub'),
      verdict: () => assert.fail('only for people'),
      refusal: () => undefined,
    }
    const kafka = await TestKafka.open(t, { authority: { principal: () => user } })
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0app\0pw') })
    kafka.test.topic('t')
    const shown = async (includeTopicOperations: boolean) =>
      (await kafka.ask(Metadata, { topics: null, includeTopicOperations })).topics[0]?.authorizedOperations
    assert.equal(await shown(true), AclOperation.READ | AclOperation.DESCRIBE | AclOperation.DESCRIBE_CONFIGS)
    assert.equal(await shown(false), -(2 ** 31))
  })

  it('are created by Metadata if client and broker allow it [sweep]', async (t) => {
    const kafka = await TestKafka.open(t, { settings: { autoCreatedTopicsMax: 1 } })
    kafka.settings.kafkaNumPartitions = 12
    assert.equal((await described(kafka, 'a')).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal((await described(kafka, 'broker-a', true)).errorCode, ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.equal((await described(kafka, 'a', true)).partitions.length, 12)
    assert.equal((await described(kafka, 'b', true)).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const strict = await TestKafka.open(t, { settings: { autoCreateTopicEnable: false } })
    assert.equal((await described(strict, 'a', true)).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  it('are refused with the cause, and leave nothing', async (t) => {
    const kafka = await TestKafka.open(t)
    await create(kafka, 'taken')
    kafka.cluster.isElsewhere = (topic) => topic === 'spread'
    const cases = [
      ['taken', {}, {}, 'TOPIC_ALREADY_EXISTS', /exists/],
      ['a b', {}, {}, 'INVALID_TOPIC_EXCEPTION', /letters/],
      ['..', {}, {}, 'INVALID_TOPIC_EXCEPTION', /letters/],
      ['x'.repeat(250), {}, {}, 'INVALID_TOPIC_EXCEPTION', /249/],
      ['.RETRY.g', {}, {}, 'INVALID_TOPIC_EXCEPTION', /reserved/],
      ['TBW102', {}, {}, 'INVALID_TOPIC_EXCEPTION', /reserved/],
      ['__consumer_offsets', {}, {}, 'INVALID_TOPIC_EXCEPTION', /reserved for an internal Kafka topic/],
      ['__transaction_state', {}, {}, 'INVALID_TOPIC_EXCEPTION', /reserved/],
      ['__share_group_state', {}, {}, 'INVALID_TOPIC_EXCEPTION', /reserved/],
      ['__cluster_metadata', {}, {}, 'INVALID_TOPIC_EXCEPTION', /reserved/],
      ['spread', {}, {}, 'INVALID_TOPIC_EXCEPTION', /other brokers/],
      ['t', { partitionCount: 0 }, {}, 'INVALID_PARTITIONS', /got 0/],
      ['t', { replicationFactor: 3 }, {}, 'INVALID_REPLICATION_FACTOR', /got 3/],
      ['t', {}, { 'retention.ms': '1d' }, 'INVALID_CONFIG', /whole number/],
      ['t', {}, { 'cleanup.policy': 'compacted' }, 'INVALID_CONFIG', /compact,delete/],
      ['t', {}, { toString: '1' }, 'INVALID_CONFIG', /no setting/],
    ] as const
    for (const [name, given, configs, code, text] of cases) {
      const { errorCode, errorMessage } = await create(kafka, name, given, configs)
      assert.equal(errorCode, ErrorCode[code], name)
      assert.match(errorMessage ?? '', text)
    }
    const checked = await kafka.ask(CreateTopics, { topics: [{ name: 't' }], validateOnly: true })
    assert.equal(checked.topics[0]?.errorCode, 0)
    assert.equal(kafka.test.broker.topics.get('t'), undefined)
  })

  it('keep their settings over a restart, and lose them with the topic', async (t) => {
    const first = await TestKafka.open(t)
    await create(first, 'state', {}, { 'cleanup.policy': 'compact', 'segment.ms': '5' })
    const configs = [
      { name: 'cleanup.policy', operation: Operation.APPEND, value: 'delete' },
      { name: 'segment.ms', operation: Operation.DELETE },
      { name: 'retention.ms', operation: Operation.SET, value: '-1' },
    ]
    const resource = { type: ResourceType.TOPIC, name: 'state' }
    await first.ask(IncrementalAlterConfigs, { resources: [{ ...resource, configs }] })
    await first.close()
    const kafka = await TestKafka.open(t, { host: first.test.host })
    const { policies } = kafka.test.broker
    assert.deepEqual(await ownConfigs(kafka, 'state'), {
      'cleanup.policy': 'compact,delete',
      'retention.ms': '-1',
    })
    assert.deepEqual([policies.of('state').isCompacted, policies.of('state').retentionMs], [true, Infinity])
    await kafka.ask(AlterConfigs, { resources: [{ ...resource, configs: listOf({ 'retention.ms': '7' }) }] })
    assert.deepEqual(await ownConfigs(kafka, 'state'), { 'retention.ms': '7' })
    const deleted = await kafka.ask(DeleteTopics, { names: ['state', 'none'] }, 5)
    assert.deepEqual(
      deleted.topics.map(({ errorCode }) => errorCode),
      [0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    )
    await described(kafka, 'state', true)
    assert.deepEqual(await ownConfigs(kafka, 'state'), {})
  })

  it('can get more partitions, but not fewer', async (t) => {
    const kafka = await TestKafka.open(t)
    await create(kafka, 't', { partitionCount: 2 })
    const { topics } = await kafka.ask(CreatePartitions, {
      topics: [
        { name: 't', count: 5 },
        { name: 't', count: 4 },
      ],
    })
    assert.deepEqual(
      topics.map(({ errorCode }) => errorCode),
      [0, ErrorCode.INVALID_PARTITIONS],
    )
    assert.equal((await described(kafka, 't')).partitions.length, 5)
  })
})

describe('a broker that is down', () => {
  it('stays a replica after it has left the list, and is listed for all but tools until then', async (t) => {
    const kafka = await TestKafka.open(t)
    await create(kafka, 't')
    const listed = { id: 2, host: 'c', port: 1, isInSync: true }
    Object.assign(kafka.cluster, { downIds: [1, 2], nodes: [...kafka.cluster.nodes, listed] })
    const { inSyncReplicas, offlineReplicas, replicas } = (await described(kafka, 't')).partitions[0] ?? {}
    assert.deepEqual([replicas, inSyncReplicas, offlineReplicas], [[0, 1, 2], [0], [1, 2]])
    const idsFor = async (names: string[], mayCreate: boolean, version?: number): Promise<number[]> => {
      const topics = names.map((name) => ({ name }))
      return (await kafka.ask(Metadata, { topics, mayCreate }, version)).brokers.map(({ id }) => id)
    }
    assert.deepEqual(await idsFor([], true), [0])
    assert.deepEqual(await idsFor([], false), [0, 2])
    assert.deepEqual(await idsFor([], true, 3), [0, 2])
    assert.deepEqual(await idsFor(['t'], true), [0, 2])
  })

  it('counts for the replication factor of a new topic', async (t) => {
    const kafka = await TestKafka.open(t)
    Object.assign(kafka.cluster, { downIds: [1, 2] })
    assert.equal((await create(kafka, 't', { replicationFactor: 3 })).errorCode, ErrorCode.NONE)
    const { errorCode } = await create(kafka, 'u', { replicationFactor: 4 })
    assert.equal(errorCode, ErrorCode.INVALID_REPLICATION_FACTOR)
  })
})

describe('a member that is not the leader', () => {
  it('lets only the leader say that a topic does not exist', async (t) => {
    const kafka = await TestKafka.open(t)
    assert.equal((await described(kafka, 'new')).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    Object.assign(kafka.cluster, { isLeader: false, leaderId: -1 })
    assert.equal((await described(kafka, 'new', true)).errorCode, ErrorCode.LEADER_NOT_AVAILABLE)
    const { resources } = await kafka.ask(DescribeConfigs, {
      resources: [{ type: ResourceType.TOPIC, name: 'new' }],
    })
    assert.equal(resources[0]?.errorCode, ErrorCode.LEADER_NOT_AVAILABLE)
  })

  it('names the leader, or says that there is none', async (t) => {
    const kafka = await TestKafka.open(t)
    await create(kafka, 't')
    const leader = { id: 1, host: 'b', port: 1, isInSync: true }
    Object.assign(kafka.cluster, { isLeader: false, leaderId: 1, nodes: [...kafka.cluster.nodes, leader] })
    assert.equal((await described(kafka, 't')).partitions[0]?.leaderId, 1)
    assert.equal((await kafka.ask(FindCoordinator, { key: 'g' }, 0)).host, 'b')
    assert.equal((await kafka.ask(FindCoordinator, { keys: ['g'] })).coordinators[0]?.id, 1)
    assert.equal((await kafka.ask(DescribeCluster, {})).controllerId, 1)
    assert.equal((await create(kafka, 'u')).errorCode, ErrorCode.NOT_CONTROLLER)
    assert.ok(Number((await described(kafka, 't')).partitions[0]?.leaderEpoch) >= 0)
    kafka.cluster.leaderId = -1
    const [partition] = (await described(kafka, 't')).partitions
    // with the last epoch, librdkafka 2.6 would ignore the return of that leader
    assert.deepEqual([partition?.errorCode, partition?.leaderEpoch], [ErrorCode.LEADER_NOT_AVAILABLE, -1])
    assert.equal(
      (await kafka.ask(FindCoordinator, { key: 'g' }, 2)).errorCode,
      ErrorCode.COORDINATOR_NOT_AVAILABLE,
    )
  })
})
