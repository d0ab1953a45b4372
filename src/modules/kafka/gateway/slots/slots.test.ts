import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { CatalogueEdit } from '../../../../broker/tables/catalogue/section.ts'
import { CLUSTER } from '../../../../protocol/catalogue/cluster.ts'
import { GROUPS, type GroupEntry } from '../../../../protocol/catalogue/groups.ts'
import { KAFKA_MEMBERSHIP } from '../../../../protocol/catalogue/kafka-cluster.ts'
import { planOf } from '../../../../protocol/catalogue/slot-plan.ts'
import { NEW_KAFKA_GROUP } from '../../model/kafka-groups.ts'
import { BranchStage } from '../../test-kit/branch-stage.ts'
import type { TestKafka } from '../../test-kit/test-kafka.ts'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { encodeSubscription } from '../groups/consumer-protocol.ts'
import { Heartbeat, JoinGroup, SyncGroup } from '../groups/member-calls.ts'
import { FindCoordinator } from '../topics/cluster-calls.ts'
import { PROBE_SOURCE, READ_SLOT_STATE } from './slot-state-call.ts'

const IDS = Array.from({ length: 12 }, (_, at) => `group-${at}`)

/** Source, target, the groups that fail, and how. `a` is the keeper. */
const CRASHES = [
  ['b', 'a', 'a', 'lost'],
  ['b', 'c', 'b', 'lost'],
  ['b', 'c', 'c', 'lost'],
  ['b', 'c', 'a', 'kill'],
] as const
const MORE_CRASHES = [
  ['b', 'a', 'a', 'kill'],
  ['b', 'c', 'b', 'kill'],
  ['b', 'c', 'c', 'kill'],
  ['b', 'c', 'a', 'lost'],
  ['a', 'b', 'a', 'kill'],
  ['a', 'b', 'a', 'lost'],
  ['b', 'c', 'abc', 'kill'],
  ['b', 'c', 'abc', 'lost'],
] as const

type Member = { groupId: string; generation: number; memberId: string }

function running(cluster: TestKafkaCluster): string[] {
  return [...cluster.catalogue.running.keys()]
}

function serversOf(cluster: TestKafkaCluster, id: string): string[] {
  return running(cluster).filter((group) => cluster.stateOf(group).slots.isServed(id))
}

function idAt(cluster: TestKafkaCluster, group: string): string {
  return IDS.find((id) => cluster.stateOf(group).slots.isServed(id)) ?? assert.fail(`${group} serves no id`)
}

/** Waits until each group serves its share. */
async function balanced(cluster: TestKafkaCluster): Promise<void> {
  const hasShare = (group: string): boolean => {
    const counts = planOf(cluster.at(group).test.broker.catalogue).countsOf(group)
    return counts?.moving === 0 && counts.owned === counts.share && cluster.stateOf(group).slots.isDeclared
  }
  for (let pauseMs = 10; !running(cluster).every(hasShare); pauseMs *= 2) {
    assert.ok(pauseMs < 100_000, JSON.stringify(cluster.stateOf('a').slots.map))
    await cluster.clock.advance(pauseMs)
  }
  await cluster.clock.advance(50)
  for (const id of IDS) assert.equal(serversOf(cluster, id).length, 1, id)
}

function change(cluster: TestKafkaCluster, edit: CatalogueEdit<void>): Promise<void> {
  return cluster.catalogue.run(cluster.at('a').test.broker.catalogue.change(edit, { reach: 'here' }))
}

function setStates(cluster: TestKafkaCluster, states: Record<string, GroupEntry['state']>): Promise<void> {
  return change(cluster, (draft) => {
    for (const [group, state] of Object.entries(states))
      draft.set(GROUPS, group, { ...(draft.get(GROUPS, group) ?? assert.fail(group)), state })
  })
}

async function join(kafka: TestKafka, groupId: string): Promise<Member> {
  const protocols = [{ name: 'range', metadata: encodeSubscription([]) }]
  const request = {
    groupId,
    sessionTimeoutMs: 6000,
    rebalanceTimeoutMs: 6000,
    protocolType: 'consumer',
    protocols,
  }
  const { generation, memberId } = await kafka.ask(JoinGroup, request, 3)
  assert.equal((await kafka.ask(SyncGroup, { groupId, generation, memberId })).errorCode, ErrorCode.NONE)
  return { groupId, generation, memberId }
}

/** All groups must name the same coordinator, and only that one may accept the member. */
async function assertContinues(cluster: TestKafkaCluster, member: Member): Promise<void> {
  const [owner] = serversOf(cluster, member.groupId)
  for (const group of running(cluster)) {
    const kafka = cluster.at(group)
    assert.equal((await kafka.ask(FindCoordinator, { key: member.groupId }, 3)).host, owner)
    assert.equal(
      (await kafka.ask(Heartbeat, member)).errorCode,
      group === owner ? ErrorCode.NONE : ErrorCode.NOT_COORDINATOR,
    )
    assert.equal(
      Boolean(cluster.stateOf(group).kafkaGroups.table.get(member.groupId)?.members),
      group === owner,
    )
  }
}

describe('coordinator slots', () => {
  it('go to new groups, leave a draining one and return, while members keep their generation', async (t) => {
    const cluster = await TestKafkaCluster.open(t, ['a'])
    const members: Member[] = []
    await cluster.clock.advance(7000)
    for (const id of IDS) members.push(await join(cluster.at('a'), id))
    for (const [act, owners] of [
      [() => cluster.add('b'), 'ab'],
      [() => cluster.add('c'), 'abc'],
      [() => setStates(cluster, { a: 'draining' }), 'bc'],
      [() => setStates(cluster, { a: 'active' }), 'abc'],
    ] as const) {
      await act()
      await balanced(cluster)
      assert.deepEqual(new Set(IDS.flatMap((id) => serversOf(cluster, id))), new Set(owners))
      for (const member of members) await assertContinues(cluster, member)
    }
  })

  it('keep the members of groups that were clusters of their own', async (t) => {
    const cluster = new TestKafkaCluster(t)
    cluster.catalogue.level = KAFKA_MEMBERSHIP.level - 1
    const [a, b] = [await cluster.add('a'), await cluster.add('b')]
    const members = [await join(a, 'both')]
    await join(b, 'both')
    for (const [at, id] of IDS.entries()) members.push(await join(at % 2 ? a : b, id))
    await change(cluster, (draft) =>
      draft.set(CLUSTER, '', { ...(draft.get(CLUSTER, '') ?? assert.fail()), level: KAFKA_MEMBERSHIP.level }),
    )
    await balanced(cluster)
    for (const member of members) await assertContinues(cluster, member)
  })

  it('return to the source if the target stalls, which then cannot take them with the old state', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    await balanced(cluster)
    const id = idAt(cluster, 'a')
    const member = await join(cluster.at('a'), id)
    let resume: (() => void) | undefined
    cluster
      .stateOf('a')
      .slots.addSlotState({ name: 'slow', exportRows: () => [{ id, text: '' }], importRows() {}, drop() {} })
    const give = (): Promise<void> | undefined =>
      resume
        ? undefined
        : new Promise((resolve) => {
            resume = resolve
          })
    cluster
      .stateOf('b')
      .slots.addSlotState({ name: 'slow', exportRows: () => [], importRows: give, drop() {} })
    await setStates(cluster, { a: 'draining' })
    await cluster.clock.advance(9000)
    assert.deepEqual(serversOf(cluster, id), [])
    await cluster.clock.advance(2000)
    assert.equal((await cluster.at('a').ask(Heartbeat, member)).errorCode, ErrorCode.NONE)
    await cluster.clock.advance(7000)
    const next = await join(cluster.at('a'), id)
    resume?.()
    await balanced(cluster)
    await assertContinues(cluster, next)
  })

  it('are served without the keeper', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    await balanced(cluster)
    const member = await join(cluster.at('b'), idAt(cluster, 'b'))
    cluster.crash('a')
    await cluster.restart('b', 'kill')
    await assertContinues(cluster, member)
  })

  it('stay with a dead group, and begin a new epoch when it is removed', async (t) => {
    const cluster = await TestKafkaCluster.open(t, ['a', 'b', 'c'])
    await balanced(cluster)
    const [id, { slots }] = [idAt(cluster, 'b'), cluster.stateOf('a')]
    const [epoch, map] = [slots.epochOf(id), slots.map]
    cluster.crash('b')
    await setStates(cluster, { b: 'draining' })
    await cluster.clock.advance(3000)
    assert.equal(slots.map, map)
    await change(cluster, (draft) => draft.delete(GROUPS, 'b'))
    await balanced(cluster)
    assert.ok(!slots.isCurrent(id, epoch))
    await assertContinues(cluster, await join(cluster.at(slots.ownerOf(id)), id))
  })

  for (const [from, to, victims, how] of process.env.SLOT_CRASHES === 'all'
    ? [...CRASHES, ...MORE_CRASHES]
    : CRASHES)
    it(`move from ${from} to ${to} with a ${how === 'kill' ? 'kill' : 'power loss'} of ${victims} at each step, and an open transaction stays whole [sweep]`, (t) =>
      crashAtEachStep(t, { from, to, victims: [...victims], how }))
})

interface Crashes {
  readonly from: string
  readonly to: string
  readonly victims: readonly string[]
  readonly how: 'kill' | 'lost'
}

/** A step is a request or response of the move, or a change of any group's map. */
async function crashAtEachStep(t: TestContext, { from, how, to, victims }: Crashes): Promise<void> {
  const stage = await BranchStage.open(t)
  const { cluster, producer } = stage
  const committed: string[] = []
  const moveTo = (group: string): Promise<void> =>
    setStates(
      cluster,
      Object.fromEntries(running(cluster).map((each) => [each, each === group ? 'active' : 'draining'])),
    )
  const live = new Map<string, ReturnType<TestKafkaCluster['stateOf']>>()
  // the first row fills a page, so that a source also fails between two pages
  const fillers: Record<string, string> = victims.join() === from ? { 'group-0': 'x'.repeat(270_000) } : {}
  const wrongs: string[] = []
  let [stepsLeft, generation] = [-1, 0]
  const step = (): void => {
    for (const id of IDS) {
      const seen = [...live.values()]
        .filter(({ slots }) => slots.isServed(id))
        .map(({ kafkaGroups }) => kafkaGroups.table.get(id)?.generation ?? 0)
      if (seen.length > 1 || seen.some((each) => each !== generation))
        wrongs.push(`${id} is served with ${seen} instead of ${generation}`)
    }
    if (stepsLeft-- !== 0) return
    for (const victim of victims) {
      live.delete(victim)
      cluster.crash(victim, how)
    }
  }
  const watch = (group: string): void => {
    live.set(group, cluster.stateOf(group))
    cluster.stateOf(group).slots.watch(step)
  }
  running(cluster).forEach(watch)
  cluster.intercept = ({ code }) => (code === PROBE_SOURCE.code || code === READ_SLOT_STATE.code) && step()
  for (let hasCrashed = true; hasCrashed; ) {
    await moveTo(from)
    await balanced(cluster)
    assert.equal(await producer.init(), ErrorCode.NONE)
    await stage.fill(String(generation), committed.length + 1)
    stepsLeft = generation++
    for (const id of IDS)
      cluster.stateOf(from).kafkaGroups.table.set(id, {
        ...NEW_KAFKA_GROUP,
        generation,
        protocolType: fillers[id] ?? '',
      })
    await moveTo(to)
    await cluster.at(to).until(() => stepsLeft < 0 || serversOf(cluster, stage.id).includes(to))
    await cluster.clock.advance(20)
    hasCrashed = stepsLeft < 0
    for (const victim of victims.filter((each) => !live.has(each))) {
      await cluster.start(victim)
      watch(victim)
    }
    stepsLeft = -1
    await balanced(cluster)
    step()
    assert.deepEqual(wrongs, [])
    for (const id of IDS) assert.equal(cluster.stateOf(from).kafkaGroups.table.get(id)?.generation, 0)
    // a power loss can take records of the open transaction
    const code = await stage.repeated(() => producer.end(true))
    if (code === ErrorCode.NONE) committed.push(String(generation - 1))
    else assert.deepEqual([how, await producer.init()], ['lost', ErrorCode.NONE])
    // calls to a crashed keeper time out, and lost branches ask their coordinator
    await stage.expect(committed, committed.length || -1, 6000)
  }
  assert.ok(generation > 14, `only ${generation} steps`)
}
