import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { testAccess } from '../../../../access/test-kit/test-access.ts'
import type { Principal } from '../../../../auth/principal.ts'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { GroupReports } from '../../../../broker/admin/reports/group-reports.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { requireOffsetRoom } from '../../../../broker/topics/offsets/offset-room.ts'
import { RESTORED_FILE } from '../../../../broker/topics/replication/log-takeover.ts'
import { lagsOf } from '../../../../monitoring/consumer-lags.ts'
import type { GroupReport } from '../../../../protocol/body/reports.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { ConsumeProgress } from '../../../rocketmq/model/admin/consume-progress.ts'
import { OffsetReset } from '../../../rocketmq/model/admin/offset-reset.ts'
import { rocketmqModel } from '../../../rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { fetchOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ApiVersions } from '../api-versions.ts'
import type { RequestOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { KafkaGateway } from '../kafka-gateway.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { assignedPartitions, encodeAssignment, encodeSubscription } from './consumer-protocol.ts'
import { DeleteGroups, DescribeGroups, ListGroups } from './group-admin.ts'
import { GroupLimits } from './group-coordinator.ts'
import type { GenerationClaim } from './group-requests.ts'
import { Heartbeat, JoinGroup, LeaveGroup, SyncGroup } from './member-calls.ts'
import { OffsetCommit, OffsetDelete } from './offset-commit.ts'
import { OffsetFetch } from './offset-fetch.ts'
import { UNUSED_CHECK_MS } from './unused-groups.ts'

/** Kafka's names, and those in the broker. */
const [groupId, TOPIC] = ['shop.billing', 'orders.new']
const [GROUP, STORED] = ['shop%billing', 'orders%new']

const JOIN: Draft<RequestOf<typeof JoinGroup>> = {
  groupId,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 15_000,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: encodeSubscription([TOPIC]) }],
}
const OUTSIDER: GenerationClaim = { memberId: '', instanceId: null, generation: -1 }

/** A topic with two partitions. The first has five messages. */
async function open(t: TestContext, options: Parameters<typeof TestKafka.open>[1] = {}): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, options)
  kafka.test.topic(STORED, 2)
  for (let count = 0; count < 5; count++) await kafka.test.send({ topic: STORED })
  return kafka
}

async function restarted(t: TestContext, kafka: TestKafka): Promise<TestKafka> {
  await kafka.close()
  return TestKafka.open(t, { host: kafka.test.host })
}

/** Joins as the only member, and takes both partitions. */
async function join(
  kafka: TestKafka,
  version = JoinGroup.versionMax,
  given = JOIN,
): Promise<GenerationClaim> {
  let joined = await kafka.ask(JoinGroup, given, version)
  assert.equal(joined.errorCode, version >= 4 ? ErrorCode.MEMBER_ID_REQUIRED : ErrorCode.NONE)
  if (version >= 4) joined = await kafka.ask(JoinGroup, { ...given, memberId: joined.memberId }, version)
  const { generation, memberId } = joined
  const assignment = encodeAssignment([{ topic: TOPIC, partitions: [0, 1] }])
  const request = { groupId: given.groupId, generation, memberId, assignments: [{ memberId, assignment }] }
  const synced = await kafka.ask(SyncGroup, request, Math.min(version, SyncGroup.versionMax))
  assert.deepEqual([synced.errorCode, synced.assignment], [ErrorCode.NONE, assignment])
  return { generation, memberId, instanceId: null }
}

async function joinError(kafka: TestKafka, given: typeof JOIN = {}): Promise<number> {
  return (await kafka.ask(JoinGroup, { ...JOIN, ...given })).errorCode
}

async function heartbeat(kafka: TestKafka, claim: GenerationClaim): Promise<number> {
  return (await kafka.ask(Heartbeat, { groupId, ...claim })).errorCode
}

async function leave(kafka: TestKafka, claim: GenerationClaim): Promise<void> {
  assert.equal((await kafka.ask(LeaveGroup, { groupId, members: [claim] })).members[0]?.errorCode, 0)
}

async function commit(
  kafka: TestKafka,
  claim: GenerationClaim,
  offset: number | bigint,
  metadata = '',
  partition = 0,
): Promise<unknown> {
  const topics = [{ name: TOPIC, partitions: [{ partition, offset, metadata }] }]
  return (await kafka.ask(OffsetCommit, { groupId, ...claim, topics })).topics[0]?.partitions[0]?.errorCode
}

/** Offset and metadata in the first partition. */
async function committed(kafka: TestKafka): Promise<unknown[]> {
  const { groups } = await kafka.ask(OffsetFetch, {
    groups: [{ groupId, topics: [{ name: TOPIC, partitions: [0] }] }],
  })
  const found = groups[0]?.topics[0]?.partitions[0]
  return [found?.offset, found?.metadata]
}

async function report({ test }: TestKafka): Promise<GroupReport | undefined> {
  for await (const each of GroupReports.of(test.broker).each((name) => name === GROUP)) return each
  return undefined
}

async function reset({ test }: TestKafka, offset: number): Promise<void> {
  const request = { group: GROUP, topic: STORED, timestampMs: 0, isForced: true, queueId: 0, offset }
  const resets = new OffsetReset(test.broker)
  runToEnd(resets.applying(request, await resets.plan(request)))
}

describe('groups of Kafka clients', () => {
  it('commit with version 1', async (t) => {
    const kafka = await open(t)
    const topics = [{ name: TOPIC, partitions: [{ partition: 0, offset: 3, metadata: 'm' }] }]
    await kafka.ask(OffsetCommit, { groupId, ...(await join(kafka, 0)), topics }, 1)
    assert.deepEqual(await committed(kafka), [3, 'm'])
  })

  it('keep offsets that were too many for the journal of a full disk, once the tables are written', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock, capacityBytes: 32 * 1024 * 1024 })
    const { test } = await open(t, { host: testHost(disk, clock) })
    const { broker } = test
    test.topic('orders', 1)
    for (const body of 'abcde') await test.send({ topic: 'orders', body })
    const set = async (count: number, offset: number): Promise<void> => {
      for (let group = count - 1; group >= 0; group--)
        broker.offsets.of(`group-${group}`, 'orders').commit(0, offset)
      await clock.advance(100)
    }
    await clock.advance(2000)
    disk.isFilledExternally = true
    for (let count = 0; count < 300; count++) await set(1, 4 + (count % 2))
    await set(3000, 2)
    await clock.advance(1000)
    assert.equal(broker.metadata.hasRoom, false)
    disk.isFilledExternally = false
    const { freeBytes, totalBytes } = disk.space('/')
    disk.capacityBytes = totalBytes - freeBytes + 900 * 1024
    await clock.advance(20_000)
    const next = await TestKafka.open(t, { host: testHost(disk.copy(), new VirtualClock(clock.nowMs())) })
    assert.equal(next.test.broker.offsets.find('group-0', 'orders')?.get(0), 2)
  })

  it('get no more commits confirmed in one turn than the journal of a full disk can take', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock, capacityBytes: 32 * 1024 * 1024 })
    const { test } = await open(t, { host: testHost(disk, clock) })
    test.topic('orders', 1)
    await test.send({ topic: 'orders', body: 'a' })
    await clock.advance(2000)
    disk.isFilledExternally = true
    await clock.advance(2000)
    let count = 0
    while (count < 5000 && test.broker.metadata.hasRoom)
      test.broker.offsets.of(`g${count++}`, 'orders').commit(0, 1)
    assert.throws(() => requireOffsetRoom(test.broker), /offsets cannot be stored/)
    await clock.advance(10)
    const next = await TestKafka.open(t, { host: testHost(disk.copy(), new VirtualClock(clock.nowMs())) })
    assert.equal(next.test.broker.offsets.find(`g${count - 1}`, 'orders')?.get(0), 1)
  })

  it('confirm only commits that survive a kill, while another program takes each free block', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock, capacityBytes: 32 * 1024 * 1024 })
    const kafka = await open(t, { host: testHost(disk, clock) })
    await clock.advance(2000)
    disk.isFilledExternally = true
    const metadataOf = (count: number): string => String(count).padEnd(1000)
    let count = 0
    for (; count < 100 && (await commit(kafka, OUTSIDER, 3, metadataOf(count))) === ErrorCode.NONE; count++)
      await clock.advance(700)
    assert.ok(count > 40, `only ${count} commits`)
    assert.equal(await commit(kafka, OUTSIDER, 4), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    const next = await TestKafka.open(t, {
      host: testHost(disk.copy(), new VirtualClock(clock.nowMs())),
    })
    assert.deepEqual(await committed(next), [3, metadataOf(count - 1)])
    disk.isFilledExternally = false
    await clock.advance(2000)
    assert.equal(await commit(kafka, OUTSIDER, 4), ErrorCode.NONE)
  })

  it('keep a reset to the offset -2, which is the start for RocketMQ', async (t) => {
    const kafka = await open(t)
    await commit(kafka, OUTSIDER, 4)
    await commit(kafka, OUTSIDER, -2)
    assert.equal(kafka.test.broker.offsets.find(GROUP, STORED)?.get(0), 0)
    const next = await restarted(t, kafka)
    assert.deepEqual(await committed(next), [-2, ''])
    await commit(next, OUTSIDER, 0)
    assert.deepEqual(await committed(next), [0, ''])
    await commit(next, OUTSIDER, -1)
    assert.deepEqual(await committed(next), [-1, ''])
  })

  it('join, commit and leave in each version', async (t) => {
    const kafka = await open(t)
    for (let version = 0; version <= 9; version++) {
      const claim = { groupId, ...(await join(kafka, version)) }
      assert.equal((await kafka.ask(Heartbeat, claim, Math.min(version, 4))).errorCode, 0)
      const partitions = [{ partition: 0, offset: version % 5, metadata: `v${version}` }]
      await kafka.ask(OffsetCommit, { ...claim, topics: [{ name: TOPIC, partitions }] }, Math.max(version, 2))
      const asked = { groupId, topics: version < 2 ? [{ name: TOPIC, partitions: [0] }] : null }
      const fetched = await kafka.ask(OffsetFetch, { ...asked, groups: [asked] }, Math.max(version, 1))
      assert.deepEqual((fetched.groups[0] ?? fetched).topics, [
        { name: TOPIC, partitions: [{ ...partitions[0], leaderEpoch: -1, errorCode: 0 }] },
      ])
      const { groups } = await kafka.ask(DescribeGroups, { groups: [groupId] }, Math.min(version, 6))
      assert.deepEqual([groups[0]?.state, groups[0]?.members[0]?.clientHost], ['Stable', '/10.0.0.1'])
      await kafka.ask(LeaveGroup, { ...claim, members: [claim] }, Math.min(version, 5))
      assert.equal(await heartbeat(kafka, claim), ErrorCode.UNKNOWN_MEMBER_ID)
    }
  })

  it('continue after a restart with their generation, and lose a member that does not come back', async (t) => {
    const before = await open(t)
    const claim = await join(before)
    await commit(before, claim, 2, 'at two\n')
    const kafka = await restarted(t, before)
    assert.deepEqual(await committed(kafka), [2, 'at two\n'])
    assert.deepEqual([await heartbeat(kafka, claim), await commit(kafka, claim, 3)], [0, 0])
    const last = await restarted(t, kafka)
    assert.equal((await report(last))?.members?.length, 1)
    await last.test.clock.advance(10_001)
    assert.equal((await report(last))?.members?.length, 0)
    assert.equal((await join(last)).generation, claim.generation + 2)
  })

  it('make their members join again after a restore, so that these return to the committed offsets', async (t) => {
    const before = await open(t)
    const claim = await join(before)
    await commit(before, claim, 2)
    await before.close()
    const { host, broker } = before.test
    host.disk.openSync(RESTORED_FILE.pathIn(broker.store.settings.rootDir), 'create').closeSync()
    const kafka = await TestKafka.open(t, { host })
    assert.equal(await heartbeat(kafka, claim), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(await commit(kafka, claim, 3), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.deepEqual(await committed(kafka), [2, ''])
    assert.ok((await join(kafka)).generation > claim.generation)
  })

  it('send waiting members to the next coordinator at a stop', async (t) => {
    const kafka = await open(t)
    const claim = await join(kafka)
    const waiting = (await kafka.connect()).ask(JoinGroup, JOIN, 3)
    while ((await heartbeat(kafka, claim)) === ErrorCode.NONE);
    await kafka.close()
    assert.equal((await waiting).errorCode, ErrorCode.NOT_COORDINATOR)
  })

  it('refuse what exceeds a limit [sweep]', async (t) => {
    const kafka = await open(t)
    const large = { name: 'range', metadata: Buffer.alloc(GroupLimits.GROUP_BYTES_MAX) }
    assert.equal(await joinError(kafka, { protocols: [large] }), ErrorCode.GROUP_MAX_SIZE_REACHED)
    assert.equal(await joinError(kafka, { protocols: [] }), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.equal(await joinError(kafka, { sessionTimeoutMs: 10 }), ErrorCode.INVALID_SESSION_TIMEOUT)
    for (const id of ['', 'x'.repeat(256), 'TOOLS_CONSUMER'])
      assert.equal(await joinError(kafka, { groupId: id }), ErrorCode.INVALID_GROUP_ID)
    assert.equal(kafka.test.broker.groups.get(GROUP), undefined)
    assert.equal(await commit(kafka, OUTSIDER, 1, 'x'.repeat(4097)), ErrorCode.OFFSET_METADATA_TOO_LARGE)
    assert.equal(await commit(kafka, OUTSIDER, 1, '', 2), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const asked = Array.from({ length: GroupLimits.MEMBERS_MAX }, () => kafka.client.ask(JoinGroup, JOIN))
    const [first] = await kafka.settled(Promise.all(asked))
    assert.equal(await joinError(kafka), ErrorCode.GROUP_MAX_SIZE_REACHED)
    await kafka.test.clock.advance(10_000)
    assert.equal(await joinError(kafka, { memberId: first?.memberId }), ErrorCode.UNKNOWN_MEMBER_ID)
    await join(kafka)
  })

  it('must exist if autoCreateSubscriptionGroup is off', async (t) => {
    const kafka = await open(t, { settings: { autoCreateSubscriptionGroup: false } })
    assert.deepEqual([await joinError(kafka), await commit(kafka, OUTSIDER, 1)], [69, 69])
    kafka.test.broker.groups.put(subscriptionGroupConfig(GROUP))
    await join(kafka)
  })

  it('are deleted when they were left without offsets, unless an admin has made or changed them', async (t) => {
    const kafka = await open(t)
    const { groups, topics } = kafka.test.broker
    const { kafkaGroups } = kafka.test.broker.feature(kafkaState)
    groups.put(subscriptionGroupConfig('made'))
    for (const name of ['console', 'made', 'changed']) await join(kafka, 9, { ...JOIN, groupId: name })
    await commit(kafka, await join(kafka), 1)
    groups.put(subscriptionGroupConfig('changed', { retryMaxTimes: 1 }))
    await kafka.test.clock.advance(UNUSED_CHECK_MS)
    assert.deepEqual([...kafkaGroups.table.all.keys()], ['made', 'changed', GROUP])
    assert.deepEqual(
      [kafkaGroups.table.get('made')?.expires, kafkaGroups.table.get(GROUP)?.expires],
      [undefined, true],
    )
    assert.equal(groups.get('console'), undefined)
    assert.deepEqual([topics.get('%RETRY%console'), topics.get('%RETRY%made')?.isRetry], [undefined, true])
  })

  it('need permissions for the group and the topic [sweep]', async (t) => {
    const allowed = new Set<string>()
    const principal: Principal = {
      ...{ name: 'ann', secret: 'pw', isSuper: false },
      mayDo: ({ resource }) => allowed.has(resource.name),
      verdict: () => assert.fail('only for people'),
      refusal: () => undefined,
    }
    const kafka = await open(t, { authority: { principal: () => principal } })
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0ann\0pw') })
    assert.deepEqual([await joinError(kafka), await commit(kafka, OUTSIDER, 1)], [30, 30])
    allowed.add(GROUP)
    assert.equal(await commit(kafka, OUTSIDER, 1), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    allowed.add(STORED)
    assert.equal(await commit(kafka, OUTSIDER, 1), ErrorCode.NONE)
    allowed.delete(STORED)
    assert.deepEqual(await committed(kafka), [-1, ''])
    assert.deepEqual((await kafka.ask(OffsetFetch, { groupId }, 7)).topics, [])
    allowed.clear()
    assert.deepEqual((await kafka.ask(ListGroups, {})).groups, [])
    assert.equal((await kafka.ask(DescribeGroups, { groups: [groupId] })).groups[0]?.errorCode, 30)
    assert.equal((await kafka.ask(DeleteGroups, { groups: [groupId] })).results[0]?.errorCode, 30)
  })
})

describe('offsets of Kafka clients', () => {
  it('may be beyond the end of a queue, which the broker does not count as read', async (t) => {
    const before = await open(t)
    await commit(before, OUTSIDER, 2 ** 60)
    await commit(before, OUTSIDER, 1000)
    const kafka = await restarted(t, before)
    assert.deepEqual(await committed(kafka), [1000, ''])
    assert.equal(kafka.test.broker.offsets.find(GROUP, STORED)?.get(0), 5)
    await reset(kafka, 5)
    assert.deepEqual(await committed(kafka), [5, ''])
  })

  it('come back with all 63 bits, while the group is at the end of its queue', async (t) => {
    let kafka = await open(t)
    for (const offset of [2n ** 53n + 1n, 2n ** 63n - 1n, 2n ** 63n - 2n, Number.MAX_SAFE_INTEGER]) {
      await commit(kafka, OUTSIDER, offset)
      assert.deepEqual(await committed(kafka), [offset, ''])
      kafka = await restarted(t, kafka)
      assert.deepEqual(await committed(kafka), [offset, ''])
      assert.equal(kafka.test.broker.offsets.find(GROUP, STORED)?.get(0), 5)
    }
    await commit(kafka, OUTSIDER, -(2n ** 60n))
    assert.deepEqual(await committed(kafka), [-1, ''])
  })

  it('follow a reset, which does not block later commits', async (t) => {
    const kafka = await open(t)
    await commit(kafka, OUTSIDER, 4, 'four')
    await reset(kafka, 1)
    assert.deepEqual(await committed(kafka), [1, ''])
    await commit(kafka, await join(kafka), 3)
    assert.deepEqual(await committed(kafka), [3, ''])
    assert.equal(kafka.test.broker.offsets.hasReset(GROUP, STORED, 0), false)
  })

  it('are deleted one by one unless a member subscribes, and with their group or topic', async (t) => {
    const kafka = await open(t)
    const { deletions, offsets } = kafka.test.broker
    const { kafkaOffsets } = kafka.test.broker.feature(kafkaState)
    const request = { groupId, topics: [{ name: TOPIC, partitions: [{ partition: 0 }] }] }
    const deleteOffset = async (): Promise<unknown> =>
      (await kafka.ask(OffsetDelete, request)).topics[0]?.partitions[0]?.errorCode
    const deleteGroup = async (): Promise<unknown> =>
      (await kafka.ask(DeleteGroups, { groups: [groupId] })).results[0]?.errorCode
    const claim = await join(kafka)
    await commit(kafka, claim, 2, 'two')
    assert.equal(await deleteOffset(), ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC)
    assert.equal(await deleteGroup(), ErrorCode.NON_EMPTY_GROUP)
    await leave(kafka, claim)
    for (const remove of [deleteOffset, deleteGroup, () => deletions.deleteTopic(STORED)]) {
      await commit(kafka, OUTSIDER, 2, 'two')
      await remove()
      assert.deepEqual(
        [await committed(kafka), kafkaOffsets.table.all.size, offsets.topicsOf(GROUP)],
        [[-1, ''], 0, []],
      )
    }
    assert.deepEqual([await deleteGroup(), await deleteGroup()], [0, ErrorCode.GROUP_ID_NOT_FOUND])
  })
})

describe('a group of both protocols', () => {
  it('refuses RocketMQ consumers while it has Kafka members, and then gives them its offsets', async (t) => {
    const kafka = await open(t)
    const { test } = kafka
    const claim = await join(kafka)
    await commit(kafka, claim, 3, 'three')
    const pops = new TestPops(test, { group: GROUP, topic: STORED })
    const refusal = { kind: 'noPermission', message: /has Kafka members/ }
    assert.throws(() => test.pull(GROUP, STORED, 0, 0), refusal)
    assert.throws(
      () => test.broker.feature(rocketmqModel).members.commit(1, GROUP, { topic: STORED, queueId: 0 }, 1),
      refusal,
    )
    await assert.rejects(pops.pop(), refusal)
    test.consume(GROUP, [STORED])
    assert.deepEqual(test.broker.clients.consumerGroup(GROUP)?.clientIds, [claim.memberId])
    await leave(kafka, claim)
    assert.equal((await pops.pop())?.length, 2)
    assert.deepEqual(await committed(kafka), [5, ''])
  })

  it('refuses Kafka clients while it has RocketMQ members, whom their tools show', async (t) => {
    const kafka = await open(t)
    const { test } = kafka
    const { clientId } = test.consume(GROUP, [STORED], 0)
    test.pull(GROUP, STORED, 0, 0)
    test.broker.feature(rocketmqModel).members.commit(0, GROUP, { topic: STORED, queueId: 0 }, 4)
    assert.equal(await joinError(kafka), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.equal(await commit(kafka, OUTSIDER, 1), ErrorCode.UNKNOWN_MEMBER_ID)
    const [member] = (await kafka.ask(DescribeGroups, { groups: [groupId] })).groups[0]?.members ?? []
    assert.equal(member?.clientId, clientId)
    assert.deepEqual(assignedPartitions('consumer', member.assignment), [{ topic: TOPIC, partitions: [0] }])
    assert.equal(member.assignment.readInt32BE(member.assignment.length - 4), 0, 'length of the user data')
    assert.deepEqual((await kafka.ask(ListGroups, { states: ['empty'] })).groups, [])
    test.broker.lifecycle.connectionClosed(0)
    assert.deepEqual((await kafka.ask(ListGroups, { states: ['empty'] })).groups, [
      { groupId, protocolType: '', state: 'Empty', type: 'classic' },
    ])
    await join(kafka)
    assert.deepEqual(await committed(kafka), [4, ''])
  })

  for (const [what, waitMs, ackCount, expected] of [
    ['are popped', 0, 2, [3]],
    ['wait in the retry topic of pops', 11_000, 2, [3]],
    ['it has not finished, and of no others', 11_000, 5, []],
  ] as const)
    it(`warns at its first Kafka member of messages that ${what}`, async (t) => {
      const kafka = await open(t)
      const { test } = kafka
      const pops = new TestPops(test, { group: GROUP, topic: STORED })
      for (const held of (await pops.pop())?.slice(0, ackCount) ?? []) await pops.ack(held)
      await test.clock.advance(waitMs)
      const warn = t.mock.method(test.host.log, 'warn')
      await join(kafka)
      assert.deepEqual(
        warn.mock.calls.map((call) => call.arguments[0]),
        expected.map((messages) => ({ group: GROUP, messages, count: 1 })),
      )
    })

  it('belongs to its stored Kafka members for one session after a start without the gateway', async (t) => {
    const kafka = await open(t)
    await join(kafka)
    await kafka.close()
    const test = ModuleFixture.open({ features: [kafkaState], host: kafka.test.host })
    assert.throws(() => test.pull(GROUP, STORED, 0, 0), /has Kafka members/)
    await test.clock.advance(10_000)
    assert.doesNotThrow(() => test.pull(GROUP, STORED, 0, 0))
    const { budget, cluster, settings } = kafka
    const late = new KafkaGateway(test.broker, {
      turn: test.turn,
      budget,
      settings,
      cluster,
      server: kafka.server,
      access: testAccess(test.broker),
    })
    await test.clock.settle()
    assert.equal(test.broker.feature(kafkaState).kafkaGroups.hasMembers(GROUP), false)
    await kafka.settled(late.drain())
    await kafka.settled(test.close())
  })

  it('reports Kafka members with their queues and lag, however long their session is', async (t) => {
    const kafka = await open(t)
    await kafka.ask(ApiVersions, { softwareName: 'apache-kafka-java', softwareVersion: '4.3.1' })
    const claim = await join(kafka, 9, { ...JOIN, sessionTimeoutMs: 300_000 })
    await commit(kafka, claim, 2)
    kafka.client.close()
    await kafka.test.clock.advance(200_000)
    const members = (await report(kafka))?.members
    assert.deepEqual([members?.[0]?.language, members?.[0]?.version], ['JAVA', '4.3.1'])
    assert.deepEqual(
      members?.map(({ client, lag, protocol, queues }) => ({ client, protocol, queues, lag })),
      [{ client: claim.memberId, protocol: 'kafka', queues: 2, lag: 3 }],
    )
  })

  it('is not moved or deleted under Kafka members, but can be paused for that', async (t) => {
    const kafka = await open(t)
    const { broker } = kafka.test
    const claim = await join(kafka)
    const refusal = /while it has Kafka members/
    await assert.rejects(reset(kafka, 1), refusal)
    assert.throws(() => broker.deletions.deleteGroup(GROUP, true), refusal)
    assert.throws(() => runToEnd(new ConsumeProgress(broker).cloning('other', GROUP, STORED, true)), refusal)
    broker.groups.put(subscriptionGroupConfig(GROUP, { consumeEnable: false }))
    assert.equal(await heartbeat(kafka, claim), ErrorCode.REBALANCE_IN_PROGRESS)
    assert.equal(await commit(kafka, claim, 4), ErrorCode.NONE)
    assert.equal(await joinError(kafka, claim), ErrorCode.UNKNOWN_MEMBER_ID)
    const { errorCode, memberId } = await kafka.ask(JoinGroup, JOIN)
    assert.equal(errorCode, ErrorCode.MEMBER_ID_REQUIRED)
    assert.equal(await joinError(kafka, { memberId }), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    await reset(kafka, 1)
    broker.groups.put(subscriptionGroupConfig(GROUP))
    broker.groups.setReadable(GROUP, STORED, false)
    assert.equal(await joinError(kafka, { memberId }), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    broker.groups.setReadable(GROUP, STORED, true)
    assert.equal(await joinError(kafka, { memberId }), ErrorCode.UNKNOWN_MEMBER_ID)
    await join(kafka)
    assert.deepEqual(await committed(kafka), [1, ''])
  })
})

describe('a group before its first commit', () => {
  /** A member that fetches in a session. `after` lets seconds pass with heartbeats, and returns lag and stalled seconds. */
  async function reader(t: TestContext) {
    const kafka = await open(t)
    const claim = await join(kafka, JoinGroup.versionMax, { ...JOIN, sessionTimeoutMs: 30_000 })
    let session = { sessionId: 0, sessionEpoch: 0 }
    const fetch = async (...offsets: number[]): Promise<void> => {
      const { sessionId } = await kafka.ask(Fetch, fetchOf(TOPIC, offsets, session), 12)
      session = { sessionId, sessionEpoch: session.sessionEpoch + 1 }
    }
    const after = async (seconds: number): Promise<(number | undefined)[]> => {
      await heartbeat(kafka, claim)
      await kafka.test.clock.advance(seconds * 1000)
      const { lag, stalledMs } = (await report(kafka))?.topics.find(({ topic }) => topic === STORED) ?? {}
      const measured = (await lagsOf(kafka.test.broker)).find(({ topic }) => topic === STORED)
      assert.equal(measured?.behind, lag)
      return [lag, stalledMs && Math.round(stalledMs / 1000)]
    }
    return { kafka, claim, fetch, after }
  }

  it('stands still if its member has only fetched ahead, and moves with each further fetch', async (t) => {
    const { after, claim, fetch, kafka } = await reader(t)
    assert.deepEqual(await after(1), [undefined, undefined])
    await fetch(0, 0)
    await fetch(3)
    assert.deepEqual(await after(5), [5, 5])
    await fetch(5)
    assert.deepEqual(await after(2), [2, 2])
    // a request in a session does not name a partition whose offset is the same
    await fetch()
    assert.deepEqual(await after(2), [0, undefined])
    await fetch(1)
    await commit(kafka, claim, 4)
    assert.deepEqual(await after(1), [1, 1])
  })

  it('has no lag from before the start of its member, nor from the fetch of a client with the same id', async (t) => {
    const { after, claim, fetch, kafka } = await reader(t)
    await fetch(5, 0)
    await kafka.settled((await kafka.connect()).ask(Fetch, fetchOf(TOPIC, [0]), 12))
    assert.deepEqual(await after(5), [0, undefined])
    const topics = [{ name: TOPIC, partitions: [{ partition: 1, offset: 0 }] }]
    await kafka.ask(OffsetCommit, { groupId, ...claim, topics })
    assert.deepEqual(await after(5), [0, undefined])
    await kafka.test.send({ topic: STORED })
    assert.deepEqual(await after(3), [1, 3])
  })

  for (const how of ['leaves', 'stops responding'])
    it(`has no lag and no positions after its member ${how}`, async (t) => {
      const { after, claim, fetch, kafka } = await reader(t)
      const { offsets } = kafka.test.broker
      const bytes = offsets.memoryBytes
      await fetch(0, 0)
      if (how === 'leaves') await leave(kafka, claim)
      assert.deepEqual([(await after(31))[0], (await report(kafka))?.members], [undefined, []])
      assert.deepEqual([offsets.find(GROUP, STORED)?.hasBegun, offsets.memoryBytes], [false, bytes])
    })

  it('is charged for each position until the commit in its partition', async (t) => {
    const { claim, fetch, kafka } = await reader(t)
    const { offsets } = kafka.test.broker
    const bytes = offsets.memoryBytes
    await fetch(0, 0)
    await fetch(3)
    const charged = offsets.memoryBytes - bytes
    assert.ok(charged > 0)
    await commit(kafka, claim, 3)
    assert.equal(offsets.memoryBytes - bytes, charged / 2)
    await commit(kafka, claim, 0, '', 1)
    assert.deepEqual(
      [offsets.find(GROUP, STORED)?.activity.hasPositions, offsets.memoryBytes],
      [false, bytes],
    )
  })

  it('is charged for no position in a deleted topic', async (t) => {
    const { fetch, kafka } = await reader(t)
    const { offsets } = kafka.test.broker
    await fetch(0, 0)
    const { activity } = offsets.find(GROUP, STORED) ?? assert.fail()
    offsets.topicDeleted(STORED)
    // A running fetch can still have the state.
    activity.recordPosition(0, 0, true, 0)
    assert.equal(offsets.memoryBytes, 0)
  })

  it('gets no position while memory is scarce', async (t) => {
    const { after, fetch, kafka } = await reader(t)
    const { memory } = kafka.test.broker
    const untrack = memory.track({ other: () => memory.limitBytes * 0.7 })
    await fetch(0, 0)
    assert.deepEqual(await after(1), [undefined, undefined])
    untrack()
    await fetch(3)
    assert.deepEqual(await after(1), [2, 1])
  })
})
