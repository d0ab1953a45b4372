import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Principal } from '../../../../auth/principal.ts'
import { RELEASE, RELEASE_0_2 } from '../../../../base/release.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { cooperativeSubscription } from '../../test-kit/test-subscriptions.ts'
import { ApiVersions } from '../api-versions.ts'
import type { RequestOf, ResponseOf } from '../codec/api.ts'
import { ErrorCode, errorNameOf } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { encodeAssignment } from '../groups/consumer-protocol.ts'
import { ListGroups } from '../groups/group-admin.ts'
import type { GenerationClaim } from '../groups/group-requests.ts'
import { Heartbeat, JoinGroup, SyncGroup } from '../groups/member-calls.ts'
import { OffsetCommit } from '../groups/offset-commit.ts'
import { OffsetFetch } from '../groups/offset-fetch.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { DeleteTopics } from '../topics/delete-topics.ts'
import { ConsumerGroupDescribe, ConsumerGroupHeartbeat } from './consumer-api.ts'

type Request = RequestOf<typeof ConsumerGroupHeartbeat>
type Asker = Pick<TestKafka, 'ask'>

const [groupId, TOPIC, STORED] = ['billing', 'orders.new', 'orders%new']

class Member {
  epoch = 0
  heartbeatMs = 0
  owned: NonNullable<Request['owned']> = []
  readonly #memberId: string
  readonly #first: Draft<Request>

  constructor(memberId: string, first: Draft<Request> = {}) {
    this.#memberId = memberId
    this.#first = { names: [TOPIC], rebalanceTimeoutMs: 60_000, ...first }
  }

  /** @returns its number of partitions, or an error */
  async beat(kafka: Asker, given: Draft<Request> = {}): Promise<number | string> {
    const { epoch, owned } = this
    const request = {
      groupId,
      memberId: this.#memberId,
      epoch,
      owned,
      ...(epoch === 0 && this.#first),
      ...given,
    }
    const response = await kafka.ask(ConsumerGroupHeartbeat, request)
    if (response.errorCode !== 0) return errorNameOf(response.errorCode)
    this.epoch = response.epoch
    this.heartbeatMs = response.heartbeatMs
    this.owned = response.assignment?.topics ?? owned
    return this.owned.flatMap(({ partitions }) => partitions).length
  }
}

async function open(t: TestContext, options: Parameters<typeof TestKafka.open>[1] = {}): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, options)
  kafka.test.topic(STORED, 4)
  return kafka
}

async function beats(kafka: Asker, ...members: Member[]): Promise<(number | string)[]> {
  const results: (number | string)[] = []
  for (const member of members) results.push(await member.beat(kafka))
  return results
}

async function described(kafka: Asker): Promise<ResponseOf<typeof ConsumerGroupDescribe>['groups'][number]> {
  return (await kafka.ask(ConsumerGroupDescribe, { groups: [groupId] })).groups[0] ?? assert.fail()
}

async function listed(kafka: Asker): Promise<string> {
  return (await kafka.ask(ListGroups, {})).groups.map(({ state, type }) => `${type} ${state}`).join()
}

/** Joins and syncs. As the leader it takes `assignment`. */
async function joinClassic(
  kafka: Asker,
  known: string,
  owned: number[],
  assignment?: Buffer,
): Promise<GenerationClaim> {
  const protocols = [
    { name: 'sticky', metadata: cooperativeSubscription([TOPIC], [{ topic: TOPIC, partitions: owned }]) },
  ]
  const request = { groupId, memberId: known, sessionTimeoutMs: 10_000, protocolType: 'consumer', protocols }
  const { generation, memberId } = await kafka.ask(JoinGroup, request, 3)
  const synced = await kafka.ask(SyncGroup, {
    groupId,
    generation,
    memberId,
    assignments: [{ memberId, assignment }],
  })
  assert.equal(synced.errorCode, 0)
  return { generation, memberId, instanceId: null }
}

describe('the consumer protocol', () => {
  for (const [softwareName, holderMs] of [
    ['confluent-kafka-python', 5000],
    ['apache-kafka-java', 250],
  ] as const)
    it(`gives ${softwareName} an interval of ${holderMs} ms while it has partitions in a rebalance`, async (t) => {
      const kafka = await open(t)
      await kafka.ask(ApiVersions, { softwareName, softwareVersion: '1' })
      const [a, b] = [new Member('a'), new Member('b')]
      for (const [member, count] of [
        [a, 4],
        [b, 0],
        [a, 2],
        [a, 2],
        [b, 2],
      ] as const)
        assert.deepEqual([await member.beat(kafka), member.heartbeatMs], [count, count > 0 ? holderMs : 250])
    })

  it('hands partitions over after their revocation, also across a restart', async (t) => {
    const before = await open(t)
    const [a, b] = [new Member('a'), new Member('b')]
    assert.deepEqual(await beats(before, a, b, a, b), [4, 0, 2, 0])
    await before.close()
    const kafka = await TestKafka.open(t, { host: before.test.host })
    assert.deepEqual(
      [await b.beat(kafka), b.heartbeatMs, await listed(kafka)],
      [0, 250, 'consumer Reconciling'],
    )
    assert.deepEqual(await beats(kafka, a, b), [2, 2])
    const { members, state } = await described(kafka)
    assert.deepEqual([state, members[1]?.assignment.topics], ['Stable', [{ ...b.owned[0], name: TOPIC }]])
    await kafka.test.clock.advance(30_000)
    assert.deepEqual([await a.beat(kafka), a.heartbeatMs], [2, 5000])
    await kafka.test.clock.advance(30_000)
    assert.deepEqual(await beats(kafka, a, b), [4, 'UNKNOWN_MEMBER_ID'])
    await a.beat(kafka)
    assert.equal(await new Member('a').beat(kafka, { owned: null }), 4)
    await a.beat(kafka, { epoch: -1 })
    assert.equal(await listed(kafka), 'consumer Empty')
    assert.equal(kafka.test.broker.clients.consumerGroup(groupId), undefined)
  })

  it('continues a revocation after a move of its slot and a kill of the new coordinator [sweep]', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const topics = [{ name: TOPIC, partitionCount: 4, replicationFactor: -1 }]
    await cluster.at('a').ask(CreateTopics, { topics })
    await cluster.clock.advance(5000)
    const from = cluster.stateOf('a').slots.ownerOf(groupId)
    const to = from === 'a' ? 'b' : 'a'
    const [a, b] = [new Member('a'), new Member('b', { names: null, pattern: 'orders.*' })]
    assert.deepEqual(await beats(cluster.at(from), a, b, a), [4, 0, 2])
    await cluster.catalogue.run(
      cluster
        .at('a')
        .test.broker.catalogue.change((draft) =>
          draft.set(GROUPS, from, { ...(draft.get(GROUPS, from) ?? assert.fail()), takesTopics: false }),
        ),
    )
    await cluster.clock.advance(5000)
    assert.deepEqual([await b.beat(cluster.at(from)), await b.beat(cluster.at(to))], ['NOT_COORDINATOR', 0])
    assert.ok(
      cluster.at(to).test.broker.store.features.refusalOf({
        ...RELEASE,
        features: RELEASE.features.filter((name) => name !== 'consumer-protocol'),
      }),
    )
    const kafka = await cluster.restart(to, 'kill')
    await cluster.clock.advance(5000)
    // each new coordinator has computed the unfinished targets again, under a new epoch
    assert.deepEqual([await beats(kafka, b, a, b), a.epoch], [[0, 2, 2], 4])
  })

  it('writes only the changed members, in lines that can be replayed over any later state', async (t) => {
    const kafka = await open(t)
    const { broker } = kafka.test
    const { table } = broker.feature(kafkaState).kafkaGroups
    const lines: string[] = []
    table.onChange = (line) => lines.push(line)
    for (let at = 0; at < 60; at++) await new Member(`m${at}`).beat(kafka)
    const stored = table.get(groupId) ?? assert.fail()
    assert.ok(lines.join('').length < 4 * stored.members.length)
    const copy = (await open(t)).test.broker.feature(kafkaState).kafkaGroups.table
    for (const from of lines.keys()) {
      for (const line of lines.slice(from)) copy.replay(line)
      assert.deepEqual(copy.get(groupId), stored)
    }
  })

  it('checks the epochs of heartbeats, commits and offset fetches', async (t) => {
    const kafka = await open(t)
    const [a, b] = [new Member('a'), new Member('b')]
    await beats(kafka, a, b, a, a, a)
    const commit = async (
      generation: number,
      partition: number,
      memberId = 'a',
    ): Promise<number | undefined> => {
      const topics = [{ name: TOPIC, partitions: [{ partition }] }]
      return (await kafka.ask(OffsetCommit, { groupId, memberId, generation, topics })).topics[0]
        ?.partitions[0]?.errorCode
    }
    const { STALE_MEMBER_EPOCH: STALE, UNKNOWN_MEMBER_ID: UNKNOWN } = ErrorCode
    assert.deepEqual(
      [await commit(2, 0), await commit(1, 0), await commit(1, 3), await commit(-1, 0, '')],
      [0, 0, STALE, UNKNOWN],
    )
    const groups = [
      {},
      { memberId: 'a', memberEpoch: 2 },
      { memberId: 'a', memberEpoch: 1 },
      { memberId: 'c' },
    ]
    const fetched = await kafka.ask(OffsetFetch, { groups: groups.map((each) => ({ groupId, ...each })) })
    assert.deepEqual(
      fetched.groups.map(({ errorCode }) => errorCode),
      [0, 0, STALE, UNKNOWN],
    )
    for (const epoch of [1, 3]) assert.equal(await a.beat(kafka, { epoch }), 'FENCED_MEMBER_EPOCH')
  })

  it('follows new, larger and recreated topics', async (t) => {
    const kafka = await open(t)
    const a = new Member('a', { names: [TOPIC, 'later'] })
    assert.equal(await a.beat(kafka), 4)
    const [first] = a.owned
    await kafka.ask(DeleteTopics, { topics: [{ name: TOPIC }] })
    kafka.test.topic(STORED, 4)
    assert.deepEqual(await beats(kafka, a, a), [0, 4])
    assert.notDeepEqual(a.owned[0], first)
    kafka.test.topic(STORED, 5)
    kafka.test.topic('later', 2)
    assert.equal(await a.beat(kafka), 7)
  })

  it('matches whole names that the user may read', async (t) => {
    const denied = new Set(['orders%secret'])
    const principal: Principal = {
      ...{ name: 'ann', secret: 'pw', isSuper: false },
      mayDo: ({ resource }) => !denied.has(resource.name),
      verdict: () => assert.fail('only for people'),
      refusal: () => undefined,
    }
    const kafka = await open(t, { authority: { principal: () => principal } })
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0ann\0pw') })
    const a = new Member('a', { names: null, pattern: '(?i)ORDERS\\.[[:alpha:]]+|(a+)+b|.*RETRY.*' })
    assert.equal(await a.beat(kafka), 4)
    for (const name of ['orders%secret', 'orders%old', 'orders%v2', 'a'.repeat(100)])
      kafka.test.topic(name, 1)
    await kafka.test.clock.advance(1000)
    assert.equal(await a.beat(kafka), 5)
    denied.add(STORED)
    assert.equal((await described(kafka)).errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    assert.deepEqual(await beats(kafka, a, new Member('b')), [1, 'TOPIC_AUTHORIZATION_FAILED'])
    assert.equal(await a.beat(kafka, { pattern: '' }), 0)
    denied.add(groupId)
    assert.equal(await a.beat(kafka), 'GROUP_AUTHORIZATION_FAILED')
  })

  it('refuses invalid members', async (t) => {
    const kafka = await open(t)
    await new Member('a', { instanceId: 'x' }).beat(kafka)
    const cases: Record<string, Draft<Request>[]> = {
      INVALID_REQUEST: [
        { memberId: '' },
        { epoch: -3 },
        { names: null },
        { rebalanceTimeoutMs: -1 },
        { owned: [{}] },
      ],
      INVALID_REGULAR_EXPRESSION: ['[', '(?=a)', 'a{1000}'.repeat(60)].map((pattern) => ({ pattern })),
      UNSUPPORTED_ASSIGNOR: [{ assignor: 'toString' }],
      UNRELEASED_INSTANCE_ID: [{ instanceId: 'x' }],
      FENCED_INSTANCE_ID: [
        { instanceId: 'x', epoch: 1 },
        { memberId: 'a', instanceId: 'y' },
      ],
    }
    for (const [error, requests] of Object.entries(cases))
      for (const request of requests) assert.equal(await new Member('b').beat(kafka, request), error)
    assert.equal((await described(kafka)).members.length, 1)
  })

  it('is listed but refused below its feature level', async (t) => {
    const kafka = await open(t)
    kafka.test.broker.store.features.admit(RELEASE_0_2)
    assert.ok(
      (await kafka.ask(ApiVersions, {})).apiKeys.some(({ key }) => key === ConsumerGroupHeartbeat.key),
    )
    assert.deepEqual([await new Member('a').beat(kafka), await listed(kafka)], ['UNSUPPORTED_VERSION', ''])
  })

  it('lets the members of a paused group revoke, and then keeps them out', async (t) => {
    const kafka = await open(t)
    const [a, again] = [new Member('a'), new Member('a')]
    await a.beat(kafka)
    kafka.test.broker.groups.put(subscriptionGroupConfig(groupId, { consumeEnable: false }))
    assert.deepEqual(await beats(kafka, a, a, again), [
      0,
      'UNKNOWN_MEMBER_ID',
      'COORDINATOR_LOAD_IN_PROGRESS',
    ])
    assert.equal(await listed(kafka), 'consumer Empty')
  })

  it('converts a classic group between two cooperative rounds, and back', async (t) => {
    const kafka = await open(t)
    let claim = await joinClassic(
      kafka,
      '',
      [0, 1, 2, 3],
      encodeAssignment([{ topic: TOPIC, partitions: [0, 1] }]),
    )
    const heartbeat = async (): Promise<string> =>
      errorNameOf((await kafka.ask(Heartbeat, { groupId, ...claim })).errorCode)
    const a = new Member('a')
    assert.deepEqual([await a.beat(kafka), await heartbeat()], [0, 'REBALANCE_IN_PROGRESS'])
    claim = await joinClassic(kafka, claim.memberId, [0, 1])
    assert.deepEqual(
      [await a.beat(kafka), await heartbeat(), await listed(kafka)],
      [2, 'NONE', 'consumer Stable'],
    )
    await a.beat(kafka, { epoch: -1 })
    assert.equal(await heartbeat(), 'REBALANCE_IN_PROGRESS')
    claim = await joinClassic(kafka, claim.memberId, [0, 1])
    assert.deepEqual([await heartbeat(), await heartbeat()], ['NONE', 'REBALANCE_IN_PROGRESS'])
    assert.equal(await new Member('b').beat(kafka), 'COORDINATOR_LOAD_IN_PROGRESS')
    await joinClassic(kafka, claim.memberId, [], Buffer.from('tasks'))
    assert.deepEqual(
      [await new Member('b').beat(kafka), await listed(kafka)],
      ['GROUP_ID_NOT_FOUND', 'classic Stable'],
    )
  })
})
