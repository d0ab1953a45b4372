import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HeapBudget } from '../../../../base/heap-budget.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { errorNameOf } from '../codec/error-code.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { DeleteGroups } from './group-admin.ts'
import { OffsetCommit } from './offset-commit.ts'

describe('Kafka groups in the memory budget', () => {
  it('are charged for the metadata of their offsets, and still commit when memory is scarce', async (t) => {
    const kafka = await TestKafka.open(t, { heapBudget: new HeapBudget(1_000_000) })
    const { memory } = kafka.test.broker
    await kafka.ask(CreateTopics, { topics: [{ name: 'T', partitionCount: 2 }], timeoutMs: 1000 })
    const commit = async (groupId: string, partition: number, length: number): Promise<string> => {
      const topics = [{ name: 'T', partitions: [{ partition, offset: 0, metadata: 'm'.repeat(length) }] }]
      const response = await kafka.ask(OffsetCommit, { groupId, generation: -1, topics })
      return errorNameOf(response.topics[0]?.partitions[0]?.errorCode ?? -1)
    }
    const before = memory.usage().groups
    assert.equal(await commit('g', 0, 4000), 'NONE')
    assert.ok(memory.usage().groups > before + 8000)
    memory.track({ other: () => 800_000 })
    assert.deepEqual(
      [
        await commit('g', 0, 4000),
        await commit('g', 1, 4000),
        await commit('g', 1, 20),
        await commit('new', 0, 0),
      ],
      ['NONE', 'POLICY_VIOLATION', 'NONE', 'COORDINATOR_NOT_AVAILABLE'],
    )
    const partitions = [0, 1].map((partition) => ({
      partition,
      offset: 0,
      metadata: partition ? '' : 'm'.repeat(4096),
    }))
    const { topics } = await kafka.ask(OffsetCommit, {
      groupId: 'g',
      generation: -1,
      topics: [{ name: 'T', partitions }],
    })
    assert.deepEqual(
      topics[0]?.partitions.map(({ errorCode }) => errorNameOf(errorCode)),
      ['POLICY_VIOLATION', 'NONE'],
    )
    await kafka.ask(DeleteGroups, { groups: ['g'] })
    assert.equal(memory.usage().groups, before)
  })
})
