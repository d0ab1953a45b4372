import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { ClusterGateway } from '#ternmq/modules/kafka/gateway/cluster-gateway.ts'
import { IncrementalAlterConfigs } from '#ternmq/modules/kafka/gateway/topics/alter-configs.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { DescribeConfigs, ResourceType } from '#ternmq/modules/kafka/gateway/topics/describe-configs.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { groupOf } from '../../harness/broker-group.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'

const KAFKA = { kafkaListenPort: '0' }
const WAIT_MS_MAX = 30_000

/** Uses only the follower, as a client does that has connected to it first. */
async function manageTopics(t: TestContext, follower: System | undefined, leader: System | undefined) {
  const port = follower?.listeners?.port('kafka')
  await until(() => port?.gateway instanceof ClusterGateway && port.gateway.view.leaderId >= 0, {
    withinMs: WAIT_MS_MAX,
  })
  const at = endpointOf(follower?.listeners?.port('kafka').address ?? '')
  const client = new TestKafkaClient(await new RealNet(new FaultLog()).connect(at, WAIT_MS_MAX))
  t.after(() => client.close())
  await until(
    async () => (await client.ask(Metadata, { topics: [{ name: 'auto' }] })).topics[0]?.errorCode === 0,
    { withinMs: WAIT_MS_MAX },
  )
  const created = await client.ask(CreateTopics, { topics: [{ name: 'made', partitionCount: 3 }] })
  assert.equal(created.topics[0]?.errorCode, 0)
  const resource = { type: ResourceType.TOPIC, name: 'made' }
  const configs = [{ name: 'retention.ms', value: '5000' }]
  await client.ask(IncrementalAlterConfigs, { resources: [{ ...resource, configs }] })
  const described = await client.ask(DescribeConfigs, {
    resources: [{ ...resource, keys: ['retention.ms'] }],
  })
  assert.equal(described.resources[0]?.configs[0]?.value, '5000')
  assert.equal(leader?.broker?.topics.get('made')?.readQueueNums, 3)
  assert.ok(leader.broker.topics.get('auto'))
}

describe('calls of Kafka clients about topics (TERN_FORWARD_KAFKA_CALL)', () => {
  it('reach the leader through a follower', async (t) => {
    const group = await RaftGroup.start(t, 3, KAFKA)
    const leader = await group.settled()
    await manageTopics(t, group.followers[0]?.system, leader.system)
  })

  it('reach the master through a slave', async (t) => {
    const test = await TestSystem.start(t)
    await test.stopBroker()
    const [master, slave] = await groupOf(t, test, 2)
    await master?.start(KAFKA)
    await slave?.start(KAFKA)
    await manageTopics(t, slave?.system, master?.system)
  })
})
