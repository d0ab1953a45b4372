import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { configureShare, SHARE_GROUP as groupId, TestSharer } from '../../test-kit/test-sharer.ts'
import { Stage } from '../../test-kit/transaction-stage.ts'
import { ListConfigResources } from '../admin/config-resources.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { ConsumerGroupDescribe } from '../consumer-groups/consumer-api.ts'
import { DeleteGroups, DescribeGroups } from '../groups/group-admin.ts'
import { OffsetCommit } from '../groups/offset-commit.ts'
import { topicOf } from '../kafka-topic.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { ResourceType } from '../topics/describe-configs.ts'
import { ShareGroupDescribe, ShareGroupHeartbeat } from './member-calls.ts'
import { AlterShareGroupOffsets, DeleteShareGroupOffsets, DescribeShareGroupOffsets } from './offset-api.ts'
import { AckType } from './share-api.ts'
import { assignSharePartitions } from './share-assignor.ts'

const { GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, NONE, UNKNOWN_MEMBER_ID } = ErrorCode
const ANN = { groupId, memberId: 'ann' }

async function positionsAt(kafka: TestKafka): Promise<number[][] | undefined> {
  const [group] = (await kafka.ask(DescribeShareGroupOffsets, { groups: [{ groupId }] })).groups
  assert.equal(group?.errorCode, NONE)
  return group.topics[0]?.partitions.map(({ lag, offset, partition }) => [partition, offset, lag])
}

describe('a share group', () => {
  it('gives each member a partition, and each partition several members', () => {
    for (let members = 1; members < 50; members++)
      for (const count of [1, 2, 3, 7, 64]) {
        const assigned = assignSharePartitions(members, count)
        assert.ok(assigned.every((each) => each.length > 0 && new Set(each).size === each.length))
        for (let partition = 0; partition < count; partition++)
          assert.ok(assigned.filter((each) => each.includes(partition)).length >= Math.min(members, 8))
      }
  })

  it('counts its partitions against the memory of all groups [sweep]', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('wide', 65_536)
    const codes = new Set<number>()
    for (let index = 0; index < 12; index++) {
      const joining = { ...ANN, groupId: `g${index}`, epoch: 0, names: ['wide'] }
      codes.add((await kafka.ask(ShareGroupHeartbeat, joining)).errorCode)
    }
    assert.deepEqual([...codes], [NONE, ErrorCode.COORDINATOR_NOT_AVAILABLE])
  })

  it('follows its topics, keeps its members over a crash, and removes silent ones', async (t) => {
    const stage = await Stage.open(t)
    const beat = async (epoch: number, names?: string[]): Promise<unknown> => {
      const response = await stage.kafka.ask(ShareGroupHeartbeat, { ...ANN, epoch, names })
      return (
        response.errorCode || [
          response.epoch,
          response.assignment?.topics.map(({ partitions }) => partitions),
        ]
      )
    }
    assert.deepEqual([await beat(0), await beat(1)], [ErrorCode.INVALID_REQUEST, UNKNOWN_MEMBER_ID])
    assert.deepEqual(
      [await beat(0, ['late']), await beat(1)],
      [
        [1, []],
        [1, undefined],
      ],
    )
    stage.kafka.test.topic('late', 2)
    for (const _ of ['lost', 'repeated']) assert.deepEqual(await beat(1), [2, [[0, 1]]])
    await stage.restart('kill')
    assert.deepEqual([await beat(2), await beat(9)], [[3, [[0, 1]]], ErrorCode.FENCED_MEMBER_EPOCH])
    await stage.kafka.test.clock.advance(46_000)
    const { groups } = await stage.kafka.ask(ShareGroupDescribe, { groups: [groupId, 'other'] })
    assert.deepEqual(
      groups.map(({ errorCode, state }) => errorCode || state),
      ['Empty', GROUP_ID_NOT_FOUND],
    )
  })

  it('writes only the members that come and go, and has them after a crash', async (t) => {
    const stage = await Stage.open(t)
    const { table } = stage.kafka.test.broker.feature(kafkaState).kafkaGroups
    const { onChange } = table
    let writtenLength = 0
    table.onChange = (line) => {
      writtenLength += line.length
      onChange(line)
    }
    const ids = Array.from({ length: 60 }, (_, index) => `m${index}`)
    for (const memberId of ids)
      await stage.kafka.ask(ShareGroupHeartbeat, { groupId, memberId, epoch: 0, names: ['out'] })
    for (const memberId of ids.splice(10, 2))
      await stage.kafka.ask(ShareGroupHeartbeat, { groupId, memberId, epoch: -1 })
    assert.ok(writtenLength < 4 * (table.get(groupId)?.members.length ?? 0))
    await stage.restart('kill')
    const { groups } = await stage.kafka.ask(ShareGroupDescribe, { groups: [groupId] })
    assert.deepEqual(
      groups[0]?.members.map(({ memberId }) => memberId),
      ids,
    )
  })

  it('has no members and gets no records while it is paused', async (t) => {
    const { kafka } = await Stage.open(t)
    await configureShare(kafka, { 'auto.offset.reset': 'earliest' })
    const ann = await TestSharer.join(kafka, 'ann')
    kafka.test.broker.groups.put(subscriptionGroupConfig(groupId, { consumeEnable: false }))
    assert.equal(await ann.fetch(), '')
    assert.equal((await kafka.ask(ShareGroupHeartbeat, { ...ANN, epoch: 1 })).errorCode, UNKNOWN_MEMBER_ID)
    assert.equal(kafka.test.broker.claims.owningProtocolOf(groupId), undefined)
  })

  it('keeps its offsets while it is unused [sweep]', async (t) => {
    const { kafka } = await Stage.open(t)
    const topics = [{ name: 'in', partitions: [{ offset: 3 }] }]
    kafka.settings.kafkaGroupRetentionMs = 0
    await kafka.ask(AlterShareGroupOffsets, { groupId, topics })
    await kafka.ask(OffsetCommit, { groupId: 'other', topics })
    await kafka.test.clock.advance(4_300_000)
    assert.deepEqual(kafka.test.broker.offsets.groupsOf('in'), [groupId])
  })

  it('lets the first member of a store try again while the disk is full', async (t) => {
    const { disk, kafka } = await Stage.open(t)
    const join = async () => (await kafka.ask(ShareGroupHeartbeat, { ...ANN, names: ['in'] })).errorCode
    const free = disk.fail(({ kind }) => kind === 'write', 'ENOSPC')
    assert.equal(await join(), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    free()
    assert.equal(await join(), NONE)
  })

  it('confirms a reset only when the disk has it', async (t) => {
    const stage = await Stage.open(t)
    const reset = async (offset: number) => {
      const topics = [{ name: 'in', partitions: [{ partition: 0, offset }] }]
      return (await stage.kafka.ask(AlterShareGroupOffsets, { groupId, topics })).errorCode
    }
    assert.equal(await reset(3), NONE)
    await stage.restart('lost')
    assert.deepEqual(await positionsAt(stage.kafka), [[0, 3, 7]])
    const free = stage.disk.fail(({ kind }) => kind === 'write', 'ENOSPC')
    assert.equal(await reset(1), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    free()
  })

  it('has the name of its clients in errors', async (t) => {
    const { groups } = await (await TestKafka.open(t)).ask(ShareGroupDescribe, { groups: ['no.such'] })
    assert.equal(groups[0]?.errorMessage, 'there is no share group no.such')
  })

  it('cannot use the name of a consumer group', async (t) => {
    const { kafka } = await Stage.open(t)
    const other = { groupId: 'other' }
    await kafka.ask(OffsetCommit, {
      ...other,
      generation: -1,
      topics: [{ name: 'in', partitions: [{ offset: 1 }] }],
    })
    assert.equal(
      (await kafka.ask(ShareGroupHeartbeat, { ...ANN, ...other, names: ['in'] })).errorCode,
      GROUP_ID_NOT_FOUND,
    )
    assert.equal(await (await TestSharer.join(kafka, 'ann')).fetch(other), `error ${GROUP_ID_NOT_FOUND}`)
  })

  it('refuses invalid settings, and keeps none of them', async (t) => {
    const kafka = await TestKafka.open(t)
    for (const pair of [
      'x=1',
      'delivery.count.limit=1',
      'auto.offset.reset=by_duration:PT',
      'session.timeout.ms=5000',
      'isolation.level=',
    ])
      assert.equal(
        await configureShare(kafka, Object.fromEntries([pair.split('=')])),
        ErrorCode.INVALID_CONFIG,
        pair,
      )
    assert.deepEqual((await kafka.ask(ListConfigResources, { types: [ResourceType.GROUP] })).resources, [])
  })

  it('has its settings, records and offsets at another broker group than its members', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    await cluster.clock.advance(5000)
    const [own, other] = cluster.stateOf('a').slots.isServed(groupId)
      ? (['a', 'b'] as const)
      : (['b', 'a'] as const)
    const [coordinator, leader] = [cluster.at(own), cluster.at(other)]
    await coordinator.ask(CreateTopics, { topics: [{ name: 'in', partitionCount: 2 }] })
    await configureShare(coordinator, { 'auto.offset.reset': 'earliest' })
    for (let count = 0; count < 4; count++) await leader.test.send({ topic: 'in' })
    const partition = topicOf(leader.test.broker, 'in')?.partitionOf(0) ?? -1
    const ann = await TestSharer.join(leader, 'ann', 'in', coordinator)
    ann.partition = 1 - partition
    assert.equal(await ann.fetch(), `error ${ErrorCode.NOT_LEADER_OR_FOLLOWER}`)
    Object.assign(ann, { partition, sessionEpoch: 0 })
    assert.equal(await ann.fetch(), '0-3x1')
    await ann.ack(0, 2, AckType.ACCEPT, AckType.RELEASE, AckType.ACCEPT)
    assert.deepEqual(await positionsAt(coordinator), [[partition, 1, 2]])

    const change = { groupId, topics: [{ name: 'in', partitions: [{ partition, offset: 1 }] }] }
    assert.equal((await coordinator.ask(AlterShareGroupOffsets, change)).errorCode, NON_EMPTY_GROUP)
    await coordinator.ask(ShareGroupHeartbeat, { ...ANN, epoch: -1 })
    await coordinator.ask(AlterShareGroupOffsets, change)
    assert.deepEqual(
      [await ann.ack(3, 3, AckType.ACCEPT), await ann.fetch()],
      [ErrorCode.INVALID_RECORD_STATE, '1-3x1'],
    )
    await coordinator.ask(DeleteShareGroupOffsets, change)
    assert.equal(await positionsAt(coordinator), undefined)

    assert.deepEqual([await ann.fetch(), await ann.ack(2, 2, AckType.ACCEPT)], ['0-3x1', NONE])
    assert.equal((await coordinator.ask(DeleteGroups, { groups: [groupId] })).results[0]?.errorCode, NONE)
    ann.client.close()
    await cluster.clock.advance(1000)
    assert.deepEqual(
      [leader.test.broker.offsets.topicsOf(groupId), cluster.stateOf(other).shareStates.table.all.size],
      [[], 0],
    )
  })
})

describe('a call that describes groups', () => {
  it('takes more of them than a controller takes items, as kafka-consumer-groups.sh --all-groups needs [sweep]', async (t) => {
    const kafka = await TestKafka.open(t)
    const request = { groups: Array.from({ length: 10_001 }, (_, index) => `g${index}`) }
    for (const { groups } of [
      await kafka.ask(DescribeGroups, request),
      await kafka.ask(ConsumerGroupDescribe, request),
      await kafka.ask(ShareGroupDescribe, request),
    ])
      assert.deepEqual([groups.at(-1)?.groupId, groups.at(-1)?.errorCode], ['g10000', GROUP_ID_NOT_FOUND])
  })
})
