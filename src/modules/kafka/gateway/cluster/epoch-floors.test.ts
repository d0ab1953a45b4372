import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import { CLOSED_GROUPS } from '../../../../protocol/catalogue/drains.ts'
import type { TestKafka } from '../../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { OffsetForLeaderEpoch } from '../fetch/leader-epochs.ts'
import { AlterConfigs } from '../topics/alter-configs.ts'
import { DescribeCluster } from '../topics/cluster-calls.ts'
import { CreatePartitions, CreateTopics } from '../topics/create-topics.ts'
import { DeleteTopics } from '../topics/delete-topics.ts'
import { Metadata } from '../topics/metadata.ts'
import { EpochFloors } from './epoch-floors.ts'

const [A, B, timeoutMs] = [0, 1, 30_000]

/** Group b has the later epoch. */
async function open(t: TestContext) {
  const prepare = ({ cluster, test }: TestKafka): void => {
    const floors = new EpochFloors(test.broker, cluster)
    cluster.whenEpochsReached = (topics) => floors.whenReached(topics)
  }
  const cluster = await TestKafkaCluster.open(t, ['a', 'b'], { prepare })
  await cluster.clock.advance(100_000)
  await cluster.restart('b')
  await cluster.clock.advance(100_000)
  const ask: TestKafka['ask'] = (api, request) =>
    cluster.clock.advanceUntilSettled(cluster.at('b').client.ask(api, request), 70_000)
  const assigned = (ids: number[]) => ids.map((id, partition) => ({ partition, brokerIds: [id] }))
  return {
    cluster,
    ask,
    epochOf: (group: string) => cluster.at(group).test.broker.history.epoch,
    create: (name: string, ids: number[]) =>
      ask(CreateTopics, { topics: [{ name, assignments: assigned(ids) }], timeoutMs }),
    remove: (name: string) => ask(DeleteTopics, { names: [name], topics: [{ name }], timeoutMs }),
    shown: async (name: string) =>
      (await ask(Metadata, { topics: [{ name }] })).topics.flatMap((topic) =>
        'partitions' in topic ? topic.partitions.map(({ leaderEpoch }) => leaderEpoch) : [],
      ),
  }
}

describe('The leader epoch of a name and partition', () => {
  it('does not fall with a new topic at another group, and shows that the old records are gone', async (t) => {
    const { cluster, create, epochOf, remove, shown } = await open(t)
    const [early, late] = [epochOf('a'), epochOf('b')]
    await create('T', [B, A])
    assert.deepEqual([await shown('T'), early < late], [[late, early], true])
    await remove('T')
    await create('other', [A])
    assert.equal(epochOf('a'), early)
    await create('T', [A])
    assert.deepEqual([await shown('T'), epochOf('a') > late, epochOf('b')], [[epochOf('a')], true, late])
    const topics = [{ topic: 'T', partitions: [{ currentLeaderEpoch: epochOf('a'), leaderEpoch: late }] }]
    await cluster.at('a').test.send({ topic: 'T' })
    const [end] = (await cluster.at('a').ask(OffsetForLeaderEpoch, { topics })).topics[0]?.partitions ?? []
    assert.deepEqual([end?.errorCode, end?.endOffset], [0, 0])
  })

  it('does not fall with a partition that is added later, and truncates no other topic', async (t) => {
    const { ask, cluster, create, epochOf, remove, shown } = await open(t)
    const [early, late] = [epochOf('a'), epochOf('b')]
    await create('other', [A])
    await cluster.at('a').test.send({ topic: 'other' })
    await create('T', [B, B])
    await remove('T')
    await create('T', [B])
    await ask(CreatePartitions, {
      topics: [{ name: 'T', count: 2, assignments: [{ brokerIds: [A] }] }],
      timeoutMs,
    })
    assert.deepEqual(
      (await shown('T')).map((epoch) => epoch >= late),
      [true, true],
    )
    const topics = [
      { topic: 'other', partitions: [{ currentLeaderEpoch: epochOf('a'), leaderEpoch: early }] },
    ]
    const [end] = (await cluster.at('a').ask(OffsetForLeaderEpoch, { topics })).topics[0]?.partitions ?? []
    assert.deepEqual([end?.errorCode, end?.leaderEpoch, end?.endOffset], [0, early, 1])
  })

  it('does not fall below that of a group whose clock is ahead', async (t) => {
    const { cluster, create, epochOf, remove, shown } = await open(t)
    const ahead = epochOf('b') + 3600
    cluster.at('b').test.broker.history.raiseEpoch(ahead)
    await create('T', [B])
    await remove('T')
    await cluster.clock.advance(100)
    await create('T', [A])
    assert.deepEqual(await shown('T'), [ahead])
  })

  it('stays above that of such a group after a restart', async (t) => {
    const { cluster, create, epochOf, remove } = await open(t)
    const ahead = epochOf('b') + 3600
    await create('T', [B])
    cluster.at('b').test.broker.history.raiseEpoch(ahead)
    await remove('T')
    await cluster.clock.advance(1000)
    await cluster.restart('a')
    assert.ok(epochOf('a') >= ahead)
  })

  it('rises when the epoch of such a group arrives after the new topic', async (t) => {
    const { cluster, create, epochOf, remove } = await open(t)
    const { cluster: seen, test } = cluster.at('a')
    const [ahead, waiting] = [epochOf('b') + 3600, [] as (() => void)[]]
    let leaderEpoch = 0
    new EpochFloors(test.broker, {
      viewOf: (group) => ({ ...seen.viewOf(group), leaderEpoch }),
      refresh: () => new Promise<void>((resolve) => waiting.push(resolve)),
    })
    await create('T', [B])
    await remove('T')
    await create('T', [A])
    leaderEpoch = ahead
    for (const respond of waiting) respond()
    await cluster.clock.advance(100)
    assert.equal(epochOf('a'), ahead)
  })

  it('rises before the partitions of a removed group begin again', async (t) => {
    const { cluster, epochOf } = await open(t)
    const late = epochOf('b')
    await cluster.stop('b')
    await cluster.catalogue.run(
      cluster.at('a').test.broker.catalogue.change((draft) => draft.set(CLOSED_GROUPS, 'b', {})),
    )
    assert.ok(epochOf('a') > late)
  })
})

describe('The brokers of several groups', () => {
  it('name one controller, and the next if it is down', async (t) => {
    const { cluster } = await open(t)
    const controllersAt = async (group: string) => {
      await cluster.clock.advance(1000)
      const kafka = cluster.at(group)
      const asked = Promise.all([
        kafka.client.ask(Metadata, { topics: [] }),
        kafka.client.ask(DescribeCluster, {}),
      ])
      return (await cluster.clock.advanceUntilSettled(asked, 10_000)).map(({ controllerId }) => controllerId)
    }
    assert.deepEqual(
      [await controllersAt('a'), await controllersAt('b')],
      [
        [A, A],
        [A, A],
      ],
    )
    await cluster.stop('a')
    assert.deepEqual(await controllersAt('b'), [B, B])
  })

  it('are asked once for their history before a topic becomes compacted', async (t) => {
    const { ask, cluster, create } = await open(t)
    await create('T', [A, B])
    const { definitions, store } = cluster.at('b').test.broker
    Object.defineProperty(store, 'isTiered', { value: true })
    const resources = [{ type: 2, name: 'T', configs: [{ name: 'cleanup.policy', value: 'compact' }] }]
    const outcome = async (hasHistory: boolean, validateOnly: boolean) => {
      let count = 0
      definitions.checkOtherHistory = async () => {
        count++
        if (hasHistory) throw new MqError('invalidParameter', 'it has history')
      }
      return [(await ask(AlterConfigs, { resources, validateOnly })).resources[0]?.errorCode, count].join()
    }
    assert.deepEqual(
      [await outcome(true, true), await outcome(true, false), await outcome(false, false)],
      ['40,1', '40,1', '0,1'],
    )
  })

  it('accept their number as a replication factor only on one host, and report the real one', async (t) => {
    const { ask, cluster } = await open(t)
    const topics = [2, 3].map((replicationFactor) => ({ name: `T${replicationFactor}`, replicationFactor }))
    const [onTwoHosts] = (await ask(CreateTopics, { topics, timeoutMs })).topics
    assert.ok(onTwoHosts && 'name' in onTwoHosts)
    assert.match(onTwoHosts.errorMessage ?? '', /brokers \(1\) of one group; got 2/)
    const seen = cluster.at('b').cluster
    Object.defineProperty(seen, 'nodes', { value: seen.nodes.map((node) => ({ ...node, host: 'one' })) })
    const [two, three] = (await ask(CreateTopics, { topics, timeoutMs })).topics
    assert.ok(two && 'name' in two && three && 'name' in three)
    assert.deepEqual([two.errorCode, two.replicationFactor, three.errorCode], [0, 1, 38])
    assert.match(two.errorMessage ?? '', /replication factor 1 instead of 2/)
  })
})
