import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { CatalogueEdit } from '../../../broker/tables/catalogue/section.ts'
import { replaceShare, withShare } from '../../../cluster/topics/topic-entries.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { PINS } from '../../../protocol/catalogue/pins.ts'
import { TOPICS } from '../../../protocol/catalogue/topics.ts'
import type { ChangeScope } from '../../../protocol/model/change-scope.ts'
import { topicConfig } from '../../../protocol/model/topic-config.ts'
import { TopicAdmin } from '../../rocketmq/model/admin/topic-admin.ts'
import { batchOf, produceOf } from '../test-kit/test-batches.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '../test-kit/test-fetches.ts'
import type { TestKafka } from '../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../test-kit/test-kafka-cluster.ts'
import { DescribeLogDirs } from './admin/log-dirs.ts'
import { ErrorCode } from './codec/error-code.ts'
import { Fetch } from './fetch/fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from './fetch/list-offsets-api.ts'
import { topicOf } from './kafka-topic.ts'
import { PRODUCE } from './produce/produce-api.ts'
import { AlterConfigs } from './topics/alter-configs.ts'
import { CreatePartitions, CreateTopics } from './topics/create-topics.ts'
import { DeleteRecords } from './topics/delete-records.ts'
import { DeleteTopics } from './topics/delete-topics.ts'
import { DescribeConfigs } from './topics/describe-configs.ts'
import { Metadata } from './topics/metadata.ts'

const ELSEWHERE = ErrorCode.NOT_LEADER_OR_FOLLOWER

/** The groups `a` and `b`, with the topic `T`. */
class Stage extends TestKafkaCluster {
  static async of(t: TestContext): Promise<Stage> {
    const stage = new Stage(t)
    for (const group of 'ab') await stage.add(group)
    return stage
  }

  broker(group: string): Broker {
    return this.at(group).test.broker
  }

  ask(group: string): TestKafka['ask'] {
    return (...call) => this.at(group).ask(...call)
  }

  async create(partitionCount: number, assigned: number[] = []): Promise<void> {
    const assignments = assigned.map((id, partition) => ({ partition, brokerIds: [id] }))
    const { topics } = await this.ask('a')(CreateTopics, {
      topics: [{ name: 'T', partitionCount, assignments }],
    })
    assert.equal(topics[0]?.errorMessage, null)
  }

  /** As `ternmq topic create`, or as mqadmin without a scope. */
  async put(group: string, count: number, scope?: ChangeScope): Promise<void> {
    const config = topicConfig('T', { readQueueNums: count, writeQueueNums: count })
    await this.catalogue.run(runToEnd(new TopicAdmin(this.broker(group)).putting([config], scope)))
  }

  edit(edit: CatalogueEdit<void>): Promise<unknown> {
    return this.catalogue.run(this.broker('a').catalogue.change(edit))
  }

  /** Sets a share without numbering its queues, as an adoption or a drain does. */
  putUnnumbered(group: string, count: number): Promise<unknown> {
    const share = { group, read: count, write: count, perm: 6 }
    return this.edit((draft) =>
      draft.set(TOPICS, 'T', withShare(draft.get(TOPICS, 'T') ?? assert.fail(), share)),
    )
  }

  /** The leader and the queue of each partition. */
  async places(group = 'b', name = 'T'): Promise<string> {
    const { topics } = await this.ask(group)(Metadata, { topics: [{ name }], mayCreate: false })
    const topic = topicOf(this.broker(group), name.replaceAll('.', '%'))
    return topics
      .flatMap(({ partitions }) => partitions)
      .map(({ leaderId, partition }) =>
        leaderId < 0 ? '-' : `${'abc'[leaderId]}${topic?.placeOf(partition)?.queueId}`,
      )
      .join(' ')
  }

  async produce(group: string, count: number): Promise<number[] | undefined> {
    const batches = Array.from({ length: count }, (_, partition) => batchOf([`p${partition}`]))
    const { topics } = await this.ask(group)(PRODUCE, produceOf('T', batches))
    return topics[0]?.partitions.map(({ errorCode }) => errorCode)
  }
}

describe('partitions over groups', () => {
  it('are served by their own group only, also without the keeper', async (t) => {
    const stage = await Stage.of(t)
    await stage.create(4)
    assert.equal(await stage.places(), 'a0 a1 b0 b1')
    await stage.stop('a')
    const [ask, b] = [stage.ask('b'), stage.at('b')]
    assert.ok(stage.stateOf('b').topicForms.isWhole('T', b.settings))
    assert.deepEqual(await stage.broker('b').definitions.pinnedTopics(), ['T'])
    assert.deepEqual(await stage.produce('b', 5), [
      ELSEWHERE,
      ELSEWHERE,
      0,
      0,
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ])
    const fetched = partitionsOf(await ask(Fetch, fetchOf('T', [0, 0, 0, 0]), 12))
    assert.deepEqual(
      fetched.map((each) => each.errorCode || `${each.partition} ${fetchedRecords(each)[0]?.value}`),
      [ELSEWHERE, ELSEWHERE, '2 p2', '3 p3'],
    )
    await ask(DeleteRecords, {
      topics: [{ name: 'T', partitions: [0, 3].map((partition) => ({ partition, offset: 1 })) }],
    })
    const partitions = [1, 2, 3].map((partition) => ({ partition, timestamp: SpecialTimestamp.EARLIEST }))
    const listed = await ask(ListOffsets, { topics: [{ topic: 'T', partitions }] })
    assert.deepEqual(
      listed.topics[0]?.partitions.map(({ errorCode, offset }) => errorCode || offset),
      [ELSEWHERE, 0, 1],
    )
    const { dirs } = await ask(DescribeLogDirs, { topics: null })
    const sized = dirs[0]?.topics.find(({ name }) => name === 'T')
    assert.deepEqual(
      sized?.partitions.map(({ partition }) => partition),
      [2, 3],
    )
  })

  it('keep their numbers and the id of the topic when any tool adds queues', async (t) => {
    const stage = await Stage.of(t)
    await stage.put('b', 1, 'broker')
    const topicId = Buffer.from(topicOf(stage.broker('b'), 'T')?.id ?? '', 'base64url')
    await stage.put('a', 1, 'spread')
    await stage.put('b', 2)
    await stage.add('c')
    await stage.ask('a')(CreatePartitions, { topics: [{ name: 'T', count: 6 }] })
    await stage.restart('c', 'kill')
    for (const group of 'abc') assert.equal(await stage.places(group), 'b0 a0 b1 a1 c0 c1')
    await stage.produce('c', 6)
    const topics = [{ topicId, partitions: [{ partition: 5, partitionMaxBytes: 1000 }] }]
    const [fetched] = partitionsOf(await stage.ask('c')(Fetch, { topics }, 13))
    assert.equal(String(fetchedRecords(fetched)[0]?.value), 'p5')
  })

  it('show the queues from an adoption or a drain only with recorded numbers', async (t) => {
    const stage = await Stage.of(t)
    await stage.put('a', 1, 'broker')
    await stage.putUnnumbered('b', 1)
    assert.equal(await stage.places(), 'a0 b0')
    await stage.putUnnumbered('b', 2)
    assert.equal(await stage.places(), 'a0 b0 b1')
    await stage.produce('b', 3)
    await stage.at('b').until(() => stage.broker('b').catalogue.get(PINS, 'T') !== undefined)
    await stage.putUnnumbered('a', 2)
    await stage.stop('a')
    assert.match(await stage.places(), /^\S+ b0 b1$/)
    await stage.start('a')
    await stage.at('b').until(() => topicOf(stage.broker('b'), 'T')?.count === 4)
    assert.equal(await stage.places('a'), 'a0 b0 b1 a1')
  })

  it('can be removed only before the first use, which is recorded when the keeper is back [sweep]', async (t) => {
    const stage = await Stage.of(t)
    await stage.put('a', 3, 'cluster')
    await stage.put('a', 2, 'cluster')
    assert.equal(await stage.places(), 'a0 a1 b0 b1')
    await stage.stop('a')
    await stage.produce('b', 4)
    await stage.start('a')
    await stage.at('a').until(() => stage.broker('a').catalogue.get(PINS, 'T') !== undefined)
    await assert.rejects(stage.put('a', 1), /would lose partition 1 \(a\)/)
    await assert.rejects(
      stage.catalogue.run(stage.broker('b').definitions.deleteTopic('T', 'broker')),
      /would lose partition 2/,
    )
  })

  it('are pinned by use that only the tables of a group show, as before it has joined the catalogue', async (t) => {
    const stage = await Stage.of(t)
    await stage.put('a', 2, 'cluster')
    stage.stateOf('b').topicForms.table.set('T', true)
    await stage.restart('b')
    await stage.clock.advance(2000)
    await assert.rejects(stage.put('a', 1), /would lose partition 1/)
    assert.ok(stage.stateOf('a').topicForms.wasCreatedWhole('T'))
  })

  it('can be removed without a trace from a group outside the Kafka cluster', async (t) => {
    const stage = await Stage.of(t)
    await stage.create(2)
    const outside = await stage.catalogue.start('x')
    t.after(() => stage.catalogue.stop('x'))
    await stage.edit((draft) => draft.set(GROUPS, 'x', draft.get(GROUPS, 'b') ?? assert.fail()))
    await stage.put('a', 1, 'spread')
    await stage.put('b', 2, 'broker')
    await stage.catalogue.run(outside.broker.definitions.deleteTopic('T', 'broker'))
    assert.equal(await stage.places(), 'a0 b0 b1')
  })

  it('keep their numbers when other partitions lose their queues [sweep]', async (t) => {
    const stage = await Stage.of(t)
    await stage.add('c')
    await stage.create(3)
    await stage.catalogue.run(stage.broker('a').definitions.deleteTopic('T'))
    assert.equal(await stage.places(), '- b0 c0')
    await stage.put('b', 2, 'broker')
    assert.equal(await stage.places(), 'b1 b0 c0')
    await stage.edit((draft) => replaceShare(draft, 'T', 'b', { group: 'a' }))
    assert.equal(await stage.places('c'), 'c1 c2 c0')
  })

  it('of new topics are spread, also if each has one', async (t) => {
    const stage = await Stage.of(t)
    const { topics } = await stage.ask('a')(Metadata, { topics: [...'stuvwxyz'].map((name) => ({ name })) })
    assert.deepEqual(new Set(topics.map(({ partitions }) => partitions[0]?.leaderId)), new Set([0, 1]))
  })

  it('are listed, changed and deleted at a group that has none', async (t) => {
    const stage = await Stage.of(t)
    const ask = stage.ask('a')
    await stage.create(-1, [1, 1])
    const resource = { type: 2, name: 'T' }
    await ask(AlterConfigs, {
      resources: [{ ...resource, configs: [{ name: 'retention.ms', value: '7000' }] }],
    })
    const { resources } = await ask(DescribeConfigs, { resources: [{ ...resource, keys: ['retention.ms'] }] })
    assert.equal(resources[0]?.configs[0]?.value, '7000')
    assert.equal(await stage.places('a'), 'b0 b1')
    const { topicId } =
      (await ask(Metadata, { topics: null })).topics.find(({ name }) => name === 'T') ?? assert.fail()
    await ask(DeleteTopics, { topics: [{ name: null, topicId }] })
    assert.equal(stage.broker('b').topics.get('T') ?? stage.broker('b').catalogue.get(PINS, 'T'), undefined)
  })

  it('of dead letters are numbered in the order in which the groups get some', async (t) => {
    const stage = await Stage.of(t)
    for (const [index, group] of ['b', 'a'].entries()) {
      stage.broker(group).topics.ensure('%DLQ%g', { readQueueNums: 1, writeQueueNums: 1 })
      await stage.at('a').until(() => topicOf(stage.broker('a'), '%DLQ%g')?.count === index + 1)
    }
    assert.equal(await stage.places('a', '.DLQ.g'), 'b0 a0')
  })

  it('of a stream are known to all groups', async (t) => {
    const stage = await Stage.of(t)
    const [name, stored] = ['amq.stream.s', 'amq%stream%s']
    await stage.ask('a')(Metadata, { topics: [{ name }] })
    stage.broker('b').topics.ensure(stored, { readQueueNums: 1, writeQueueNums: 1 })
    await stage.at('a').until(() => topicOf(stage.broker('a'), stored) !== undefined)
    assert.equal(await stage.places('a', name), 'b0')
    const { topics } = await stage.ask('a')(DeleteTopics, { topics: [{ name }] })
    assert.equal(topics[0]?.errorCode, ErrorCode.POLICY_VIOLATION)
    await stage.broker('b').definitions.deleteTopic(stored)
    await stage.at('a').until(() => topicOf(stage.broker('a'), stored) === undefined)
  })
})
