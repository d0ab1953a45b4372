import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { GroupReports } from '../../../../broker/admin/reports/group-reports.ts'
import { RESTORED_FILE } from '../../../../broker/topics/replication/log-takeover.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import type { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import type { TestKafka } from '../../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { ApiVersions } from '../api-versions.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { Metadata } from '../topics/metadata.ts'
import { assignedPartitions, encodeAssignment, encodeSubscription } from './consumer-protocol.ts'
import { DeleteGroups, DescribeGroups, ListGroups } from './group-admin.ts'
import { Heartbeat, JoinGroup, LeaveGroup, SyncGroup } from './member-calls.ts'
import { RENEWAL_MS } from './member-list-publisher.ts'
import { OffsetCommit, OffsetDelete } from './offset-commit.ts'
import { OffsetFetch } from './offset-fetch.ts'
import { OWNER_BATCH } from './owner-requests.ts'
import { UNUSED_CHECK_MS } from './unused-groups.ts'

const NAMES = ['a', 'b', 'c']
const SESSION_MS = 12_000
const { COORDINATOR_LOAD_IN_PROGRESS: AGAIN, UNKNOWN_MEMBER_ID } = ErrorCode

/** Topic T has partition 0 at `a` and partition 1 at `b`, each with five messages. `c` coordinates the group. */
class Stage {
  readonly cluster: TestKafkaCluster
  readonly groupId: string
  claim = { memberId: '', generation: -1 }

  constructor(cluster: TestKafkaCluster, groupId: string) {
    this.cluster = cluster
    this.groupId = groupId
  }

  static async open(t: TestContext): Promise<Stage> {
    const cluster = await TestKafkaCluster.open(t, NAMES)
    const assignments = [0, 1].map((partition) => ({ partition, brokerIds: [partition] }))
    const topics = [{ name: 'T', partitionCount: -1, replicationFactor: -1, assignments }]
    assert.equal((await cluster.at('a').ask(CreateTopics, { topics })).topics[0]?.errorCode, 0)
    await cluster.clock.advance(5000)
    for (const name of ['a', 'b'])
      for (let count = 0; count < 5; count++) await cluster.at(name).test.send({ topic: 'T' })
    return Stage.at(cluster, 'c')
  }

  static at(cluster: TestKafkaCluster, coordinator: string): Stage {
    const ids = Array.from({ length: 50 }, (_, index) => `g${index}`)
    return new Stage(
      cluster,
      ids.find((id) => cluster.stateOf(coordinator).slots.isServed(id)) ?? assert.fail(),
    )
  }

  get coordinator(): TestKafka {
    return this.cluster.at(this.cluster.stateOf('a').slots.ownerOf(this.groupId))
  }

  get owner(): ModuleFixture {
    return this.cluster.at('b').test
  }

  get isClaimed(): boolean {
    return this.owner.broker.claims.owningProtocolOf(this.groupId) !== undefined
  }

  /** The broker groups that have anything of the group. */
  get places(): string[] {
    return NAMES.filter((name) => {
      const { groups, offsets } = this.cluster.at(name).test.broker
      return groups.get(this.groupId) || offsets.topicsOf(this.groupId).length > 0
    })
  }

  async join(protocolType = 'consumer'): Promise<number> {
    const { coordinator, groupId } = this
    const protocols = [{ name: 'range', metadata: encodeSubscription(['T']) }]
    const joining = { groupId, sessionTimeoutMs: SESSION_MS, protocolType, protocols }
    const { errorCode, generation, memberId } = await coordinator.ask(JoinGroup, joining, 3)
    if (errorCode !== 0) return errorCode
    this.claim = { generation, memberId }
    const assignments = [{ memberId, assignment: encodeAssignment([{ topic: 'T', partitions: [0, 1] }]) }]
    await coordinator.ask(SyncGroup, { groupId, ...this.claim, assignments })
    await this.cluster.clock.advance(20)
    return errorCode
  }

  async heartbeat(afterMs = 0): Promise<number> {
    await this.cluster.clock.advance(afterMs)
    return (await this.coordinator.ask(Heartbeat, { groupId: this.groupId, ...this.claim })).errorCode
  }

  async leave(): Promise<void> {
    await this.coordinator.ask(LeaveGroup, { groupId: this.groupId, members: [this.claim] })
    await this.cluster.clock.advance(20)
  }

  async commit(...offsets: number[]): Promise<number[] | undefined> {
    const partitions = offsets.map((offset, partition) => ({ partition, offset, metadata: `at ${offset}` }))
    const request = { groupId: this.groupId, ...this.claim, topics: [{ name: 'T', partitions }] }
    return (await this.coordinator.ask(OffsetCommit, request)).topics[0]?.partitions.map(
      ({ errorCode }) => errorCode,
    )
  }

  /** Offsets or error codes. Without partitions, it asks for all topics. */
  async fetch(...partitions: number[]): Promise<number | number[]> {
    const asked = {
      groupId: this.groupId,
      topics: partitions.length > 0 ? [{ name: 'T', partitions }] : null,
    }
    const { errorCode, topics } = await this.coordinator.ask(OffsetFetch, asked, 7)
    const found = topics.flatMap((topic) => topic.partitions)
    for (const { metadata, offset } of found) assert.equal(metadata, offset < 0 ? '' : `at ${offset}`)
    return errorCode || found.map((each) => each.errorCode || Number(each.offset))
  }

  async delete(): Promise<number | undefined> {
    return (await this.coordinator.ask(DeleteGroups, { groups: [this.groupId] })).results[0]?.errorCode
  }

  async listed(): Promise<string[]> {
    const rows: string[] = []
    for (const name of NAMES)
      for (const { state } of (await this.cluster.at(name).ask(ListGroups, {})).groups)
        rows.push(`${name} ${state}`)
    return rows
  }

  async restoreOwner(): Promise<void> {
    const { cluster, owner } = this
    await cluster.stop('b')
    owner.host.disk.openSync(RESTORED_FILE.pathIn(owner.broker.store.settings.rootDir), 'create').closeSync()
    await cluster.start('b')
  }

  async moveSlot(targets = ['a', 'b']): Promise<void> {
    const { cluster, groupId } = this
    const entry = { state: 'active', isRaft: false, takesTopics: false, members: [] } as const
    await cluster.catalogue.run(
      cluster.at('a').test.broker.catalogue.change((draft) => {
        for (const name of NAMES) if (!targets.includes(name)) draft.set(GROUPS, name, entry)
      }),
    )
    await cluster.at('a').until(() => targets.some((name) => cluster.stateOf(name).slots.isServed(groupId)))
  }

  /** Holds up the next batch for `b`. @returns delivers it */
  holdBatch(): () => void {
    let deliver: (() => void) | undefined
    this.cluster.intercept = ({ code, to, way }) => {
      if (deliver || code !== OWNER_BATCH.code || to !== 'b' || way !== 'request') return undefined
      return new Promise<void>((resolve) => {
        deliver = resolve
      })
    }
    return () => (deliver ?? assert.fail('no batch was sent'))()
  }

  async checkUnused(...pausesMs: number[]): Promise<void> {
    for (const ms of pausesMs) {
      this.cluster.clock.pass(ms)
      await this.cluster.clock.advance(100)
    }
  }
}

describe('offsets at other broker groups', () => {
  it('are committed, fetched and deleted beside their queues', async (t) => {
    const stage = await Stage.open(t)
    const { cluster, groupId } = stage
    assert.deepEqual(await stage.commit(2, 2 ** 40, 1), [0, 0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    assert.equal(stage.owner.broker.offsets.find(groupId, 'T')?.get(0), 5)
    assert.equal(stage.owner.broker.claims.scopeOf(groupId), 'topic')
    assert.deepEqual(
      [await stage.fetch(), await stage.fetch(2, 1, 0)],
      [
        [2, 2 ** 40],
        [-1, 2 ** 40, 2],
      ],
    )
    assert.equal(
      (await cluster.at('b').ask(OffsetFetch, { groupId }, 7)).errorCode,
      ErrorCode.NOT_COORDINATOR,
    )
    await stage.coordinator.ask(OffsetDelete, {
      groupId,
      topics: [{ name: 'T', partitions: [{ partition: 1 }] }],
    })
    assert.deepEqual([await stage.fetch(), await stage.listed(), stage.places], [[2], ['c Empty'], NAMES])
    assert.deepEqual(
      [await stage.delete(), stage.places, await stage.delete()],
      [0, [], ErrorCode.GROUP_ID_NOT_FOUND],
    )
  })

  it('make clients try again while their owner is down [sweep]', async (t) => {
    const stage = await Stage.open(t)
    await stage.commit(1, 2)
    stage.cluster.crash('b')
    assert.deepEqual([await stage.commit(3, 3), await stage.commit(4)], [[AGAIN, AGAIN], [0]])
    assert.deepEqual(
      [await stage.fetch(), await stage.fetch(0, 1), await stage.fetch(0)],
      [AGAIN, AGAIN, [4]],
    )
    await stage.coordinator.ask(ApiVersions, { softwareName: 'librdkafka', softwareVersion: '2.12.0' })
    assert.deepEqual(await stage.fetch(0, 1), [4, ErrorCode.UNSTABLE_OFFSET_COMMIT])
    assert.deepEqual([await stage.delete(), await stage.join()], [AGAIN, 0])
    await stage.cluster.start('b')
    assert.deepEqual(await stage.fetch(), [4, 2])
  })

  for (const name of ['b', 'c'])
    it(`make clients try again while ${name} has only a part of the catalogue [sweep]`, async (t) => {
      const stage = await Stage.open(t)
      const { cluster, coordinator, groupId } = stage
      await stage.commit(1, 2)
      await cluster.stop('a')
      cluster.cutCatalogue(name)
      await cluster.restart('b')
      const asked = { groupId, topics: [{ name: 'T', partitions: [1] }] }
      assert.equal((await coordinator.ask(OffsetFetch, asked, 7)).errorCode, AGAIN)
      const named = { name: 'T', partitions: [{ partition: 1, offset: 3 }] }
      const committed = await coordinator.ask(OffsetCommit, { groupId, generation: -1, topics: [named] })
      const described = await cluster.at(name).ask(Metadata, { topics: [{ name: 'T' }], mayCreate: false })
      const [fetched] = partitionsOf(await cluster.at(name).ask(Fetch, fetchOf('T', [0]), 12))
      assert.deepEqual(
        [committed.topics[0]?.partitions[0]?.errorCode, described.topics[0]?.errorCode, fetched?.errorCode],
        [AGAIN, ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.NOT_LEADER_OR_FOLLOWER],
      )
      await cluster.start('a')
      assert.deepEqual(await stage.fetch(1), [2])
    })

  const events: Record<string, (stage: Stage) => Promise<unknown>> = {
    'a timeout': async () => undefined,
    'a restart of the owner': ({ cluster }) => cluster.restart('b'),
    'a restart of the coordinator': ({ cluster }) => cluster.restart('c'),
    'a move of the slot': (stage) => stage.moveSlot(),
  }
  for (const [event, happen] of Object.entries(events))
    it(`do not change by a commit that a fetch has overtaken after ${event}`, async (t) => {
      const stage = await Stage.open(t)
      await stage.commit(1, 1)
      const deliver = stage.holdBatch()
      assert.deepEqual(await stage.commit(1, 4), [AGAIN, AGAIN])
      await happen(stage)
      assert.deepEqual(await stage.fetch(1), [1])
      deliver()
      assert.deepEqual(await stage.fetch(1), [1])
    })

  it('are not committed by a Raft leader that has lost its ticket and its quorum [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const { broker } = stage.coordinator.test
    await stage.commit(1, 1)
    await stage.cluster.restart('b')
    broker.replication = {
      isMasterUp: true,
      status: () => assert.fail(),
      committed: () => new Promise(() => undefined),
    }
    assert.deepEqual(await stage.commit(1, 4), [AGAIN, AGAIN])
    broker.replication = undefined
    assert.deepEqual(await stage.fetch(), [1, 1])
  })

  it('are not committed by members that may have read lost records [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const { cluster } = stage
    await stage.join()
    await stage.commit(1, 1)
    await stage.restoreOwner()
    assert.notDeepEqual(await stage.commit(1, 4), [0, 0])
    assert.deepEqual(
      [await stage.heartbeat(), await stage.join(), await stage.fetch()],
      [UNKNOWN_MEMBER_ID, 0, [1, 1]],
    )
    // a store counts as restored until it has a new message
    await stage.owner.send({ topic: 'T' })
    for (const name of ['b', 'c']) await cluster.restart(name)
    assert.deepEqual(await stage.commit(2, 2), [0, 0])
  })

  for (const [name, protocol] of [
    ['b', 'consumer'],
    ['c', 'consumer'],
    ['b', 'custom'],
  ] as const)
    it(`are not committed by such ${protocol} members after a power loss of ${name} that leaves no trace [sweep]`, async (t) => {
      const stage = await Stage.open(t)
      await stage.join(protocol)
      await stage.cluster.restart(name, 'kill')
      assert.deepEqual(await stage.commit(1, 1), [0, 0])
      await stage.cluster.restart(name, 'lost')
      assert.notDeepEqual(await stage.commit(1, 4), [0, 0])
      assert.equal(await stage.heartbeat(), UNKNOWN_MEMBER_ID)
    })

  for (const [target, isCutOff] of [
    ['a', false],
    ['a', true],
    ['b', false],
  ] as const)
    it(`are not committed by such members after a move to ${target}${isCutOff ? ' without the owner' : ''} [sweep]`, async (t) => {
      const stage = await Stage.open(t)
      const { cluster } = stage
      await stage.join()
      await stage.commit(1, 1)
      cluster.intercept = ({ from, to }) => from === 'c' && to === 'b' && 'lost'
      await stage.restoreOwner()
      const other = Stage.at(cluster, 'a')
      assert.deepEqual([await other.fetch(1), await other.fetch(1)], [AGAIN, [-1]])
      if (isCutOff) cluster.intercept = ({ to }) => to === 'b' && 'lost'
      await stage.moveSlot([target])
      cluster.intercept = () => undefined
      assert.deepEqual(await stage.commit(1, 4), [UNKNOWN_MEMBER_ID, UNKNOWN_MEMBER_ID])
    })

  it('are not committed by such members if their coordinator lacks the page with their topic [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const { cluster, coordinator, groupId } = stage
    await stage.join()
    await cluster.stop('a')
    cluster.cutCatalogue('c')
    await stage.restoreOwner()
    await cluster.clock.advance(3 * RENEWAL_MS)
    assert.equal((await coordinator.ask(Heartbeat, { groupId, ...stage.claim })).errorCode, UNKNOWN_MEMBER_ID)
  })
})

describe('members at another coordinator', () => {
  it('have their group and their lag at an owner, also after restarts and a move [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const { cluster, groupId } = stage
    await stage.join()
    await stage.commit(1, 2)
    for (const event of [
      () => cluster.restart('b', 'kill'),
      () => cluster.restart('c'),
      () => stage.moveSlot(),
    ]) {
      await event()
      assert.throws(() => stage.owner.pull(groupId, 'T', 0, 0), /has Kafka members/)
      for (let count = 0; count < 3; count++) assert.equal(await stage.heartbeat(SESSION_MS / 2), 0)
      const rows: unknown[] = []
      for (const name of ['a', 'b'])
        for await (const { members } of GroupReports.of(cluster.at(name).test.broker).each(() => true))
          rows.push(members?.map(({ client, lag, queues }) => [client, queues, lag]))
      assert.deepEqual(rows, [[[stage.claim.memberId, 1, 4]], [[stage.claim.memberId, 1, 3]]])
    }
    assert.equal(await stage.delete(), ErrorCode.NON_EMPTY_GROUP)
    await stage.leave()
    for (const name of NAMES)
      assert.equal(cluster.at(name).test.broker.claims.owningProtocolOf(groupId), undefined)
  })

  it('have their group also at a broker group that is added, and has none of their topics [sweep]', async (t) => {
    const stage = await Stage.open(t)
    await stage.join()
    const { deletions } = (await stage.cluster.add('d')).test.broker
    await stage.cluster.clock.advance(2 * RENEWAL_MS)
    assert.throws(() => deletions.deleteGroup(stage.groupId, true), /has Kafka members/)
  })

  it('count for one session after their coordinator has failed [sweep]', async (t) => {
    const stage = await Stage.open(t)
    await stage.join()
    stage.cluster.crash('c')
    await stage.cluster.clock.advance(SESSION_MS - RENEWAL_MS)
    assert.equal(stage.isClaimed, true)
    await stage.cluster.clock.advance(3 * RENEWAL_MS)
    assert.equal(stage.isClaimed, false)
    await stage.cluster.restart('b')
    assert.equal(stage.isClaimed, false)
  })

  it('are refused while an owner has RocketMQ members, whom the tools show [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const { cluster, groupId, owner } = stage
    owner.consume(groupId, ['T'], 0)
    owner.pull(groupId, 'T', 0, 0)
    assert.equal(await stage.join(), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.deepEqual(
      [await stage.commit(1), await stage.delete()],
      [[UNKNOWN_MEMBER_ID], ErrorCode.NON_EMPTY_GROUP],
    )
    assert.deepEqual([await stage.listed(), stage.places], [['c Stable'], ['b']])
    const { groups } = await stage.coordinator.ask(DescribeGroups, { groups: [groupId] })
    const assigned = groups[0]?.members.map(({ assignment }) => assignedPartitions('consumer', assignment))
    assert.deepEqual(assigned, [[{ topic: 'T', partitions: [1] }]])
    owner.broker.lifecycle.connectionClosed(0)
    assert.equal(await stage.join(), 0)
    assert.equal(cluster.stateOf('c').kafkaGroups.table.get(groupId)?.expires, undefined)
  })

  it('lose their group to RocketMQ members at an owner that was cut off', async (t) => {
    const stage = await Stage.open(t)
    stage.owner.consume(stage.groupId, ['T'], 0)
    stage.cluster.intercept = ({ to }) => to === 'b' && 'lost'
    assert.equal(await stage.join(), 0)
    stage.cluster.intercept = () => undefined
    assert.deepEqual(await stage.commit(1, 1), [UNKNOWN_MEMBER_ID, UNKNOWN_MEMBER_ID])
    assert.equal(await stage.heartbeat(2 * RENEWAL_MS), UNKNOWN_MEMBER_ID)
  })
})

describe('an unused group with offsets at other broker groups', () => {
  const PAST_RETENTION_MS = 8 * 86_400_000

  it('expires everywhere, but not while an offset moves or an owner is down', async (t) => {
    const stage = await Stage.open(t)
    await stage.join()
    await stage.commit(1, 1)
    await stage.leave()
    await stage.checkUnused(UNUSED_CHECK_MS, UNUSED_CHECK_MS)
    stage.owner.broker.offsets.of(stage.groupId, 'T').commit(0, 2)
    await stage.checkUnused(PAST_RETENTION_MS)
    await stage.cluster.stop('b')
    await stage.checkUnused(PAST_RETENTION_MS)
    await stage.cluster.start('b')
    await stage.checkUnused(UNUSED_CHECK_MS)
    assert.deepEqual(stage.places, NAMES)
    await stage.checkUnused(3_600_000)
    assert.deepEqual(stage.places, [])
  })

  it('is deleted soon if its members have committed nothing [sweep]', async (t) => {
    const stage = await Stage.open(t)
    await stage.join()
    await stage.leave()
    assert.deepEqual(stage.places, NAMES)
    await stage.checkUnused(UNUSED_CHECK_MS)
    assert.deepEqual(stage.places, [])
  })
})
