import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { RELEASE_0_2 } from '../../../../base/release.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { DescribeCluster } from './cluster-calls.ts'
import { CreateTopics } from './create-topics.ts'
import { DescribeConfigs, ResourceType } from './describe-configs.ts'
import { Metadata } from './metadata.ts'

async function idAt(kafka: TestKafka): Promise<string> {
  const { clusterId } = await kafka.ask(DescribeCluster, {})
  assert.equal((await kafka.ask(Metadata, { topics: [] })).clusterId, clusterId)
  return clusterId
}

describe('the cluster id', () => {
  it('is random in a new cluster, and stays', async (t) => {
    const first = await TestKafka.open(t)
    const id = await idAt(first)
    assert.match(id, /^\w[\w-]{21}$/)
    await first.close()
    const random = new SeededRandom('other')
    assert.equal(await idAt(await TestKafka.open(t, { host: { ...first.test.host, random } })), id)
    assert.notEqual(await idAt(await TestKafka.open(t, { host: { ...testHost(), random } })), id)
  })

  it('is random if the port opens after the feature level has changed', async (t) => {
    const first = ModuleFixture.open({ features: [kafkaState] })
    first.broker.store.features.admit(RELEASE_0_2)
    first.broker.store.features.upgrade(4)
    await first.close()
    assert.match(await idAt(await TestKafka.open(t, { host: first.host })), /^\w[\w-]{21}$/)
  })

  it('of an older cluster survives the upgrade', async (t) => {
    const host = testHost()
    await ModuleFixture.open({ host: { ...host, release: RELEASE_0_2 } }).close()
    for (let start = 0; start < 2; start++) {
      const kafka = await TestKafka.open(t, { host })
      assert.equal(await idAt(kafka), 'TestCluster-broker-a')
      kafka.test.broker.store.features.upgrade(4)
      await kafka.close()
    }
  })

  it('is not guessed by a replica that has not copied it', async (t) => {
    const kafka = await TestKafka.open(t)
    const { table } = kafka.test.broker.feature(kafkaState).producerIds
    for (const key of table.all.keys()) table.delete(key)
    kafka.cluster.isLeader = false
    assert.equal((await kafka.ask(Metadata, { topics: [] })).clusterId, null)
    assert.equal((await kafka.ask(DescribeCluster, {})).errorCode, ErrorCode.LEADER_NOT_AVAILABLE)
  })
})

describe('a cluster', () => {
  it('lists its leader as the preferred replica', async (t) => {
    const kafka = await TestKafka.open(t)
    const nodes = [0, 1, 2].map((id) => ({ id, host: '10.0.0.1', port: 9092 + id, isInSync: true }))
    Object.assign(kafka.cluster, { nodes, ownId: 1, leaderId: 1 })
    const { topics } = await kafka.ask(Metadata, { topics: [{ name: 't' }] })
    assert.deepEqual(topics[0]?.partitions[0]?.replicas, [1, 0, 2])
  })

  it('reports its retention in hours too', async (t) => {
    const kafka = await TestKafka.open(t)
    const asked = { type: ResourceType.BROKER, name: '0', keys: ['log.retention.hours', 'log.retention.ms'] }
    const [hours, ms] = (await kafka.ask(DescribeConfigs, { resources: [asked] })).resources[0]?.configs ?? []
    assert.ok(hours && ms)
    assert.equal(Number(hours.value) * 3_600_000, Number(ms.value))
  })

  it('describes the default settings of any group', async (t) => {
    const kafka = await TestKafka.open(t)
    const asked = ['g', ''].map((name) => ({ type: ResourceType.GROUP, name }))
    const [valid, invalid] = (await kafka.ask(DescribeConfigs, { resources: asked })).resources
    const limit = valid?.configs.find(({ name }) => name === 'share.delivery.count.limit')
    assert.deepEqual([valid?.errorCode, limit?.value], [ErrorCode.NONE, '5'])
    assert.equal(invalid?.errorCode, ErrorCode.INVALID_GROUP_ID)
  })

  it('creates no topic that a request names twice', async (t) => {
    const kafka = await TestKafka.open(t)
    const { topics } = await kafka.ask(CreateTopics, { topics: ['a', 'a', 'b'].map((name) => ({ name })) })
    assert.deepEqual(
      topics.map(({ errorCode, name }) => [name, errorCode]),
      [
        ['a', ErrorCode.INVALID_REQUEST],
        ['b', ErrorCode.NONE],
      ],
    )
    assert.equal(kafka.test.broker.topics.get('a'), undefined)
  })
})
