import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { HeapBudget } from '../../../base/heap-budget.ts'
import { TestKafka } from '../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../test-kit/test-kafka-cluster.ts'
import { errorNameOf } from './codec/error-code.ts'
import { DeleteGroups, DescribeGroups } from './groups/group-admin.ts'
import { OffsetCommit } from './groups/offset-commit.ts'
import { OffsetFetch } from './groups/offset-fetch.ts'
import { OWNER_BATCH } from './groups/owner-requests.ts'
import { topicOf } from './kafka-topic.ts'
import { IncrementalAlterConfigs } from './topics/alter-configs.ts'
import { CreatePartitions, CreateTopics } from './topics/create-topics.ts'
import { DeleteTopics } from './topics/delete-topics.ts'

const NAMES = Array.from({ length: 300 }, (_, index) => `t${index}`)
const timeoutMs = 30_000

/** Lists the failed items as `index error`. */
function errorsIn(results: readonly { readonly errorCode: number }[]): string[] {
  return results.flatMap(({ errorCode }, index) => (errorCode ? `${index} ${errorNameOf(errorCode)}` : []))
}

async function create(kafka: TestKafka, names = NAMES): Promise<string[]> {
  const topics = names.map((name) => ({ name, partitionCount: 2 }))
  return errorsIn((await kafka.ask(CreateTopics, { topics, timeoutMs })).topics)
}

async function remove(kafka: TestKafka, names = NAMES): Promise<string[]> {
  return errorsIn(
    (await kafka.ask(DeleteTopics, { topics: names.map((name) => ({ name })), timeoutMs })).topics,
  )
}

/** Each of these calls syncs. */
function deletionsAt(t: TestContext, kafka: TestKafka): { callCount(): number } {
  return t.mock.method(kafka.test.broker.store.deletions, 'delete').mock
}

describe('an admin call with many items', () => {
  it('changes the topics of a catalogue with few commits and syncs', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const [a, b] = [cluster.at('a'), cluster.at('b')]
    await cluster.clock.advance(5000)
    const commits = t.mock.method(cluster.catalogue.running.get('a')?.keeper ?? assert.fail(), 'commit').mock
    const counts = (): unknown[] => [...new Set(NAMES.map((name) => topicOf(a.test.broker, name)?.count))]
    assert.deepEqual([await create(b), counts()], [[], [2]])
    const grown = await b.ask(CreatePartitions, {
      topics: NAMES.map((name) => ({ name, count: 3 })),
      timeoutMs,
    })
    assert.deepEqual([errorsIn(grown.topics), counts()], [[], [3]])
    const deletions = [deletionsAt(t, a), deletionsAt(t, b)]
    assert.deepEqual([await remove(b), counts()], [[], [undefined]])
    assert.ok(!NAMES.some((name) => a.test.broker.topics.get(name) ?? b.test.broker.topics.get(name)))
    assert.ok(commits.callCount() <= 15, `${commits.callCount()} commits`)
    for (const each of deletions) assert.ok(each.callCount() <= 15, `${each.callCount()} syncs`)
  })

  it('gives each item its own error, and keeps the order of the items of one topic', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const [kafka, names] = [cluster.at('b'), NAMES.slice(0, 20)]
    await create(kafka, names)
    const resources = [...names, 't3'].map((name, index) => ({
      type: 2,
      name,
      configs: [
        { name: 'retention.ms', operation: 0, value: index === 7 ? 'soon' : String(9_000_000 + index) },
      ],
    }))
    const altered = await kafka.ask(IncrementalAlterConfigs, { resources })
    assert.deepEqual(errorsIn(altered.resources), ['7 INVALID_CONFIG'])
    const timeOf = (name: string): unknown =>
      kafka.test.broker.definitions.topic(name).configs.get('retention.ms')
    assert.deepEqual(['t3', 't6', 't7', 't8'].map(timeOf), ['9000020', '9000006', undefined, '9000008'])
    assert.deepEqual(await remove(kafka, ['t1', 'absent', 't2', 't1']), [
      '1 UNKNOWN_TOPIC_OR_PARTITION',
      '3 UNKNOWN_TOPIC_OR_PARTITION',
    ])
  })

  it('creates only the topics that fit into the memory budget', async (t) => {
    const cluster = await TestKafkaCluster.open(t, ['a'], { heapBudget: new HeapBudget(400_000) })
    const kafka = cluster.at('a')
    const errors = await create(kafka)
    assert.ok(errors.length > 0 && errors.length < 280, `${errors.length} refusals`)
    assert.ok(errors.every((error) => error.endsWith('POLICY_VIOLATION')))
    const { broker } = kafka.test
    assert.equal(NAMES.filter((name) => topicOf(broker, name)).length, NAMES.length - errors.length)
    assert.ok(broker.memory.percent > 50 && broker.memory.percent < 100, `${broker.memory.percent} %`)
  })

  it('deletes the topics of a single broker with few syncs, and with their messages', async (t) => {
    const kafka = await TestKafka.open(t)
    const { store, topics } = kafka.test.broker
    await create(kafka)
    for (const topic of NAMES.slice(0, 30)) await kafka.test.send({ topic })
    const deletions = deletionsAt(t, kafka)
    assert.deepEqual(await remove(kafka, NAMES.slice(1)), [])
    assert.deepEqual(
      NAMES.filter((name) => topics.get(name) || store.queues.has(name)),
      ['t0'],
    )
    assert.ok(deletions.callCount() <= 15, `${deletions.callCount()} syncs`)
  })

  it('asks other broker groups about many consumer groups at once', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const kafka = cluster.at('a')
    await cluster.clock.advance(5000)
    await create(kafka, ['T'])
    const groups = NAMES.filter((name) => cluster.stateOf('a').slots.isServed(name)).slice(0, 100)
    for (const [offset, groupId] of groups.entries()) {
      const topics = [{ name: 'T', partitions: [0, 1].map((partition) => ({ partition, offset })) }]
      await kafka.ask(OffsetCommit, { groupId, generation: -1, topics })
    }
    let callCount = 0
    cluster.intercept = ({ code, way }) => code === OWNER_BATCH.code && way === 'request' && callCount++
    const deletions = deletionsAt(t, kafka)
    const described = await kafka.ask(DescribeGroups, { groups })
    assert.deepEqual(
      described.groups.map(({ groupId, state }) => [groupId, state]),
      groups.map((id) => [id, 'Empty']),
    )
    const fetched = await kafka.ask(OffsetFetch, {
      groups: groups.map((groupId) => ({ groupId, topics: null })),
    })
    assert.deepEqual(
      fetched.groups.map(({ topics }) => topics[0]?.partitions.map(({ offset }) => offset)),
      groups.map((_, offset) => [offset, offset]),
    )
    assert.deepEqual(errorsIn((await kafka.ask(DeleteGroups, { groups })).results), [])
    for (const { test } of [kafka, cluster.at('b')]) assert.deepEqual(test.broker.offsets.groupsOf('T'), [])
    assert.ok(callCount < groups.length / 2, `${callCount} calls for ${groups.length} groups`)
    assert.ok(deletions.callCount() <= 15, `${deletions.callCount()} syncs`)
  })
})
