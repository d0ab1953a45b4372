import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import type { CatalogueServer } from '../../../../broker/tables/catalogue/catalogue-server.ts'
import type { Commit } from '../../../../protocol/catalogue/commit.ts'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { errorNameOf } from '../codec/error-code.ts'
import { topicOf } from '../kafka-topic.ts'
import { CreatePartitions, CreateTopics } from './create-topics.ts'
import { DeleteTopics } from './delete-topics.ts'

const [name, timeoutMs] = ['T', 30_000]

interface Stage {
  readonly cluster: TestKafkaCluster
  readonly keeper: CatalogueServer
}

async function open(t: TestContext): Promise<Stage> {
  const cluster = await TestKafkaCluster.open(t)
  return { cluster, keeper: cluster.catalogue.running.get('a')?.keeper ?? assert.fail() }
}

/** The error, and the number of partitions afterwards. */
async function outcome(
  cluster: TestKafkaCluster,
  asked: Promise<{ readonly topics: readonly { readonly errorCode: number }[] }>,
): Promise<string> {
  const { topics } = await cluster.clock.advanceUntilSettled(asked, 70_000)
  return `${errorNameOf(topics[0]?.errorCode ?? -1)} ${topicOf(cluster.at('b').test.broker, name)?.count ?? 0}`
}

function create(cluster: TestKafkaCluster, withinMs = timeoutMs): Promise<string> {
  const request = { topics: [{ name, partitionCount: 2 }], timeoutMs: withinMs }
  return outcome(cluster, cluster.at('b').client.ask(CreateTopics, request))
}

function failFor({ cluster: { clock }, keeper }: Stage, forMs: number): void {
  const { head } = keeper
  keeper.head = () => Promise.reject(new MqError('busy', 'no leader'))
  clock.after(forMs, () => {
    keeper.head = head
  })
}

/** The next commit times out after `meanwhile`. */
function loseCommit({ keeper }: Stage, meanwhile?: (sent: Commit) => Promise<unknown>): void {
  const { commit } = keeper
  keeper.commit = async (sent) => {
    keeper.commit = commit
    await meanwhile?.(sent)
    throw new MqError('timeout', 'no response')
  }
}

const FAULTS: Record<string, (stage: Stage) => void> = {
  'an election of the keeper': (stage) => failFor(stage, 8000),
  'a lost commit': (stage) => loseCommit(stage),
  'a lost response to the commit': (stage) => loseCommit(stage, (sent) => stage.keeper.commit(sent)),
}

describe('a topic change with a timeout', () => {
  for (const [fault, inject] of Object.entries(FAULTS))
    it(`succeeds after ${fault}`, async (t) => {
      const stage = await open(t)
      const { cluster } = stage
      const { client } = cluster.at('b')
      inject(stage)
      assert.equal(await create(cluster), 'NONE 2')
      inject(stage)
      const growing = client.ask(CreatePartitions, { topics: [{ name, count: 3 }], timeoutMs })
      assert.equal(await outcome(cluster, growing), 'NONE 3')
      inject(stage)
      assert.equal(
        await outcome(cluster, client.ask(DeleteTopics, { topics: [{ name }], timeoutMs })),
        'NONE 0',
      )
    })

  it('does not take the topic of another client for its own', async (t) => {
    const stage = await open(t)
    const { client } = stage.cluster.at('a')
    loseCommit(stage, () => client.ask(CreateTopics, { topics: [{ name, partitionCount: 2 }] }))
    assert.equal(await create(stage.cluster), 'REQUEST_TIMED_OUT 2')
  })

  it('fails after the timeout, or after a minute', async (t) => {
    const stage = await open(t)
    failFor(stage, 65_000)
    for (const withinMs of [0, 1000, 2 ** 31 - 1])
      assert.equal(await create(stage.cluster, withinMs), 'REQUEST_TIMED_OUT 0')
    assert.equal(await create(stage.cluster), 'NONE 2')
  })
})
