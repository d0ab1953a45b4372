import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import {
  encodeAssignment,
  encodeSubscription,
} from '#ternmq/modules/kafka/gateway/groups/consumer-protocol.ts'
import { Heartbeat, JoinGroup, SyncGroup } from '#ternmq/modules/kafka/gateway/groups/member-calls.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { OffsetFetch } from '#ternmq/modules/kafka/gateway/groups/offset-fetch.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { groupOf } from '../../harness/broker-group.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'

const KAFKA = { kafkaListenPort: '0', kafkaInitialRebalanceDelayMs: '0' }
const WAIT_MS_MAX = 30_000
const [groupId, name] = ['billing', 'orders']

interface Running {
  readonly system: System | undefined
}

interface Claim {
  readonly groupId: string
  readonly memberId: string
  readonly generation: number
}

async function clientOf(t: TestContext, { system }: Running): Promise<TestKafkaClient> {
  const at = endpointOf(system?.listeners?.port('kafka').address ?? '')
  const client = new TestKafkaClient(await new RealNet(new FaultLog()).connect(at, WAIT_MS_MAX))
  t.after(() => client.close())
  return client
}

/** Joins as the only member, and commits an offset with a text. */
async function joinAndCommit(client: TestKafkaClient): Promise<Claim> {
  await client.ask(CreateTopics, { topics: [{ name, partitionCount: 1, replicationFactor: 1 }] })
  const protocols = [{ name: 'range', metadata: encodeSubscription([name]) }]
  const request = { groupId, sessionTimeoutMs: 300_000, protocolType: 'consumer', protocols }
  const { generation, memberId } = await client.ask(JoinGroup, request, 3)
  const claim = { groupId, generation, memberId }
  const assignment = encodeAssignment([{ topic: name, partitions: [0] }])
  await client.ask(SyncGroup, { ...claim, assignments: [{ memberId, assignment }] })
  assert.equal(await commit(client, claim, 'before'), ErrorCode.NONE)
  return claim
}

async function commit(client: TestKafkaClient, claim: Claim, metadata: string): Promise<unknown> {
  const topics = [{ name, partitions: [{ partition: 0, offset: 0, metadata }] }]
  return (await client.ask(OffsetCommit, { ...claim, topics })).topics[0]?.partitions[0]?.errorCode
}

async function assertContinues(t: TestContext, leader: Running, claim: Claim): Promise<void> {
  await until(
    async () => {
      // a change of role closes connections
      const response = await (await clientOf(t, leader)).ask(Heartbeat, claim).catch(() => undefined)
      if (!response || response.errorCode === ErrorCode.NOT_COORDINATOR) return false
      assert.equal(response.errorCode, ErrorCode.NONE)
      return true
    },
    { withinMs: WAIT_MS_MAX },
  )
  const client = await clientOf(t, leader)
  const { topics } = await client.ask(OffsetFetch, { groupId }, 7)
  assert.equal(topics[0]?.partitions[0]?.metadata, 'before')
  assert.equal(await commit(client, claim, 'after'), ErrorCode.NONE)
}

describe('a member of a Kafka group', () => {
  it('continues in its generation at the next leader of a Raft group', async (t) => {
    const group = await RaftGroup.start(t, 3, KAFKA)
    const claim = await joinAndCommit(await clientOf(t, await group.settled()))
    const atFollower = await clientOf(t, group.followers[0] as Running)
    assert.equal((await atFollower.ask(Heartbeat, claim)).errorCode, ErrorCode.NOT_COORDINATOR)
    await assertContinues(t, await group.crashLeader(), claim)
  })

  it('continues at a promoted slave, where the command line shows it and does not move its group [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    await test.stopBroker()
    const [master, slave] = await groupOf(t, test, 2)
    assert.ok(master && slave)
    await master.start(KAFKA)
    const claim = await joinAndCommit(await clientOf(t, master))
    await slave.start(KAFKA)
    const cli = new TestCli(test)
    await until(() => master.status?.slaves[0]?.isInSync === true, { withinMs: WAIT_MS_MAX })
    await cli.json('broker', 'promote', slave.address, '--force')
    await assertContinues(t, slave, claim)
    assert.match((await cli.run('group', 'status', groupId)).out, new RegExp(`${claim.memberId} +orders`))
    const reset = await cli.run('offset', 'reset', groupId, name, '--to', 'earliest')
    assert.match(reset.error, /cannot move group billing while it has Kafka members/)
  })
})
