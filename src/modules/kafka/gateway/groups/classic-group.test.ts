import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import type { StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { ClassicGroup, type ClassicGroupOwner } from './classic-group.ts'
import type { LeaveReason } from './coordinated-group.ts'
import type {
  ClassicGroupSnapshot,
  GenerationClaim,
  GroupError,
  JoinRequest,
  JoinResult,
  SyncResult,
} from './group-requests.ts'
import type { Member } from './member-set.ts'
import { decodeClassicGroup, storedFormOf } from './stored-group.ts'

const SESSION_MS = 10_000
const REBALANCE_MS = 30_000

/** A group with its clock and its table. */
class Scene implements ClassicGroupOwner {
  initialDelayMs = 0
  nowMs = 0
  group = new ClassicGroup(this, 0)
  stored: StoredKafkaGroup | undefined
  readonly departures: LeaveReason[] = []
  /** The members as the owner was told. */
  readonly told = new Set<string>()
  #count = 0

  newMemberId(prefix: string): string {
    return `${prefix}-${++this.#count}`
  }

  joined({ id }: Member): void {
    this.told.add(id)
  }

  left({ id }: Member, why: LeaveReason): void {
    assert.ok(this.told.delete(id))
    this.departures.push(why)
  }

  settled(group: ClassicGroupSnapshot): void {
    this.stored = { ...storedFormOf(group), isAutoCreated: false }
  }

  pass(ms: number): void {
    const endMs = this.nowMs + ms
    for (let dueMs = this.group.deadlineMs; dueMs <= endMs; dueMs = this.group.deadlineMs) {
      this.nowMs = Math.max(this.nowMs, dueMs)
      this.group.tick(this.nowMs)
      assert.ok(this.group.deadlineMs > this.nowMs, 'a tick ends all that is due')
    }
    this.nowMs = endMs
  }

  restart(): void {
    this.group.refuseWaiting('NOT_COORDINATOR', this.nowMs)
    this.group = new ClassicGroup(this, this.nowMs, this.stored && decodeClassicGroup(this.stored))
    this.told.clear()
    for (const member of this.group.members.all) this.joined(member)
  }

  /** Lets the clients work until all have their partitions. */
  settle(...clients: Client[]): void {
    for (let round = 0; round < 200; round++) {
      for (const client of clients) client.step()
      if (this.group.state === 'Stable' && clients.every((client) => client.isCurrent)) return
      this.pass(500)
    }
    assert.fail(`the group is still ${this.group.state}`)
  }
}

/** Behaves as Kafka's consumers do, one request per step. A leader gives each member its rank. */
class Client {
  memberId = ''
  generation = -1
  phase: 'join' | 'sync' | 'run' | 'waiting' | 'fenced' = 'join'
  assignment = ''
  joinResult: JoinResult | undefined
  error: GroupError = 'NONE'
  given: Partial<JoinRequest>
  readonly #scene: Scene

  constructor(scene: Scene, given: Partial<JoinRequest> = {}) {
    this.#scene = scene
    this.given = given
  }

  get claim(): GenerationClaim {
    return { memberId: this.memberId, instanceId: this.given.instanceId ?? null, generation: this.generation }
  }

  get isCurrent(): boolean {
    const { group } = this.#scene
    return this.phase === 'run' && this.generation === group.generation && !!group.members.get(this.memberId)
  }

  step(): void {
    const { group, nowMs } = this.#scene
    if (this.phase === 'join') this.join()
    else if (this.phase === 'sync') this.#sync()
    else if (this.phase === 'run') this.#follow(group.heartbeat(this.claim, nowMs), 'run')
  }

  join(): void {
    const request: JoinRequest = {
      ...{ clientId: 'c', address: '10.0.0.2:1', protocolType: 'consumer', protocols: protocols('range') },
      ...{ sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: REBALANCE_MS, topics: [] },
      software: { name: '', version: '' },
      ...{ asksForId: true, canSkipAssignment: true, ...this.claim, ...this.given },
    }
    this.phase = 'waiting'
    this.#scene.group.join(request, this.#scene.nowMs, (result) => {
      assert.equal(this.phase, 'waiting', 'one answer per request')
      this.joinResult = result
      if (result.error === 'NONE' || result.error === 'MEMBER_ID_REQUIRED') this.memberId = result.memberId
      if (result.error === 'NONE') this.generation = result.generation
      this.#follow(result.error, 'sync')
    })
  }

  #sync(): void {
    const members = this.joinResult?.skipsAssignment ? [] : (this.joinResult?.members ?? [])
    const assignments = new Map(
      members.map(({ memberId }, rank) => [memberId, Buffer.from(`${rank}/${members.length}`)]),
    )
    this.phase = 'waiting'
    const request = { ...this.claim, protocolType: null, protocol: null, assignments }
    this.#scene.group.sync(request, this.#scene.nowMs, ({ assignment, error }: SyncResult) => {
      assert.equal(this.phase, 'waiting', 'one answer per request')
      this.assignment = assignment.toString()
      this.#follow(error, 'run')
    })
  }

  #follow(error: GroupError, next: Client['phase']): void {
    this.error = error
    if (error === 'UNKNOWN_MEMBER_ID') this.memberId = ''
    if (error === 'FENCED_INSTANCE_ID') this.phase = 'fenced'
    else this.phase = error === 'NONE' ? next : 'join'
  }
}

function protocols(...names: string[]): JoinRequest['protocols'] {
  return names.map((name) => ({ name, metadata: Buffer.from(name) }))
}

function stable(...given: Partial<JoinRequest>[]): [Scene, Client, Client, Client] {
  const scene = new Scene()
  const clients = given.map((each) => new Client(scene, each))
  scene.settle(...clients)
  return [scene, ...clients] as [Scene, Client, Client, Client]
}

describe('a classic group', () => {
  it('waits for a client that has got its id, and sends only the leader the members', () => {
    const scene = new Scene()
    const [first, second] = [new Client(scene), new Client(scene)]
    for (const client of [first, second, first]) client.step()
    assert.deepEqual([first.phase, second.error], ['waiting', 'MEMBER_ID_REQUIRED'])
    second.step()
    assert.deepEqual(
      [first, second].map(({ joinResult }) => [joinResult?.generation, joinResult?.members.length]),
      [
        [1, 2],
        [1, 0],
      ],
    )
    second.step()
    assert.equal(second.phase, 'waiting')
    first.step()
    assert.deepEqual([first.assignment, second.assignment], ['0/2', '1/2'])
  })

  it('forgets an id that is not used within a session', () => {
    const scene = new Scene()
    const [gone, other] = [new Client(scene), new Client(scene, { asksForId: false })]
    gone.step()
    other.step()
    scene.pass(SESSION_MS - 1)
    assert.equal(other.phase, 'waiting')
    scene.pass(1)
    assert.deepEqual([other.phase, scene.group.size], ['sync', 1])
  })

  it('delays only its first rebalance, after each new member, and at most for the rebalance timeout', () => {
    const scene = new Scene()
    scene.initialDelayMs = 3000
    const clients = Array.from({ length: 15 }, () => new Client(scene, { asksForId: false }))
    for (const client of clients) {
      assert.equal(scene.group.generation, 0)
      client.step()
      scene.pass(2000)
    }
    assert.equal(scene.group.generation, 1)
    scene.settle(...clients)
    new Client(scene, { asksForId: false }).step()
    for (const client of clients) client.join()
    assert.equal(scene.group.generation, 2)
  })

  it('chooses the favourite of most members among the common protocols, and refuses a member without one', () => {
    const both = { protocols: protocols('sticky', 'range') }
    const [scene, first, second, old] = stable(both, both, { protocols: protocols('range') })
    assert.equal(scene.group.protocol, 'range')
    for (const given of [{ protocols: protocols('sticky') }, { protocolType: 'connect' }]) {
      const other = new Client(scene, given)
      other.step()
      assert.equal(other.error, 'INCONSISTENT_GROUP_PROTOCOL')
    }
    old.given = { protocols: protocols('range', 'sticky') }
    old.join()
    scene.settle(first, second, old)
    assert.equal(scene.group.protocol, 'sticky')
    assert.equal(first.joinResult?.members[2]?.metadata.toString(), 'sticky')
  })

  it('rebalances for a leader or for new metadata, but not for a member that repeats its request', () => {
    const [scene, leader, follower] = stable({}, {})
    follower.join()
    assert.deepEqual([scene.group.state, follower.phase], ['Stable', 'sync'])
    leader.join()
    scene.settle(leader, follower)
    // the second round of a cooperative rebalance: a member owns fewer partitions
    follower.given = { protocols: [{ name: 'range', metadata: Buffer.from('fewer') }] }
    follower.join()
    scene.settle(leader, follower)
    assert.equal(scene.group.generation, 3)
  })

  it('removes a silent member after its session, and one that only sends heartbeats after the rebalance timeout', () => {
    const [scene, first, busy] = stable({}, {}, {})
    while (scene.departures.length === 0) {
      scene.pass(1000)
      for (const client of [first, busy]) client.step()
    }
    const beganMs = scene.nowMs
    first.step()
    while (first.phase === 'waiting') {
      assert.equal(scene.group.heartbeat(busy.claim, scene.nowMs), 'REBALANCE_IN_PROGRESS')
      scene.pass(500)
    }
    assert.deepEqual(scene.departures, ['session timeout', 'rebalance timeout'])
    assert.ok(Math.abs(scene.nowMs - beganMs - REBALANCE_MS) <= 1000)
  })

  it('removes a leader that never assigns', () => {
    const [scene, leader, follower] = stable({}, {})
    leader.join()
    follower.join()
    follower.step()
    while (follower.phase === 'waiting') {
      assert.equal(scene.group.heartbeat(leader.claim, scene.nowMs), 'NONE')
      scene.pass(1000)
    }
    scene.settle(follower)
    assert.deepEqual([scene.departures, follower.assignment], [['rebalance timeout'], '0/1'])
  })

  it('accepts commits of the present generation, except between join and sync', () => {
    const [scene, first, second] = stable({}, {})
    const outsider = { memberId: '', instanceId: null, generation: -1 }
    const check = (claim: GenerationClaim): GroupError[] =>
      [false, true].map((isTransactional) => scene.group.checkCommit(claim, scene.nowMs, isTransactional))
    assert.deepEqual(check(outsider), ['UNKNOWN_MEMBER_ID', 'NONE'])
    const before = second.claim
    first.join()
    assert.deepEqual(check(before), ['NONE', 'NONE'])
    second.join()
    assert.deepEqual(check(before), ['ILLEGAL_GENERATION', 'ILLEGAL_GENERATION'])
    assert.deepEqual(check(second.claim), ['REBALANCE_IN_PROGRESS', 'NONE'])
    for (const { claim } of [first, second]) scene.group.leave(claim, scene.nowMs)
    assert.deepEqual(check(second.claim), ['UNKNOWN_MEMBER_ID', 'UNKNOWN_MEMBER_ID'])
    assert.deepEqual(check(outsider), ['NONE', 'NONE'])
  })

  for (const canSkipAssignment of [true, false])
    it(`lets a static leader restart without a rebalance, and fences its former process (${canSkipAssignment})`, () => {
      const [scene, former, other] = stable({ instanceId: 'a' }, { instanceId: 'b' })
      const { generation } = scene.group
      const restarted = new Client(scene, { instanceId: 'a', canSkipAssignment })
      scene.settle(restarted, other)
      assert.deepEqual([scene.group.generation, restarted.assignment], [generation, former.assignment])
      assert.equal(restarted.joinResult?.skipsAssignment, canSkipAssignment)
      assert.equal(restarted.joinResult?.leaderId, (canSkipAssignment ? restarted : former).memberId)
      scene.restart()
      assert.equal(scene.group.checkCommit(former.claim, scene.nowMs, true), 'FENCED_INSTANCE_ID')
      assert.equal(scene.group.heartbeat(restarted.claim, scene.nowMs), 'NONE')
    })

  it('rebalances when a static member comes back with other topics, or an admin removes it', () => {
    const [scene, first] = stable({ instanceId: 'a' }, { instanceId: 'b' })
    const { generation } = scene.group
    scene.settle(first, new Client(scene, { instanceId: 'b', topics: ['more'] }))
    assert.equal(scene.group.generation, generation + 1)
    assert.equal(scene.group.leave({ memberId: '', instanceId: 'b' }, scene.nowMs), 'NONE')
    scene.settle(first)
    assert.equal(first.assignment, '0/1')
  })

  it('does not fence a static member after a restart in the rebalance in which it has come back', () => {
    const [scene, first] = stable({ instanceId: 'a' }, { instanceId: 'b' })
    const back = new Client(scene, { instanceId: 'b' })
    first.join()
    back.join()
    scene.restart()
    scene.settle(first, back)
    assert.equal(back.assignment, '1/2')
  })

  it('keeps a static member that misses a rebalance until its session ends', () => {
    const [scene, first] = stable({ instanceId: 'a' }, { instanceId: 'b', sessionTimeoutMs: 60_000 })
    first.join()
    scene.settle(first)
    assert.equal(first.assignment, '0/2')
    const back = new Client(scene, { instanceId: 'b' })
    scene.settle(first, back)
    assert.deepEqual([back.assignment, scene.departures], ['1/2', ['replaced']])
  })

  it('never gives a partition to two members, and settles after any sequence of events [sweep]', () => {
    for (let seed = 0; seed < 150; seed++) playRandomly(seed)
  })
})

function playRandomly(seed: number): void {
  const random = new SeededRandom(seed)
  const pick = <Item>(...items: Item[]): Item => items[randomBelow(random, items.length)] as Item
  const scene = new Scene()
  scene.initialDelayMs = pick(0, 3000)
  const started = (slot: number): Client =>
    new Client(scene, {
      instanceId: slot < 2 ? `static-${slot}` : null,
      asksForId: pick(true, false),
      canSkipAssignment: pick(true, false),
      sessionTimeoutMs: pick(SESSION_MS, 45_000),
      protocols: pick(protocols('range'), protocols('sticky', 'range'), protocols('range', 'sticky')),
    })
  const clients = [0, 1, 2, 3, 4].map(started)
  const everyone = [...clients]
  const replace = (slot: number): unknown =>
    everyone.push(...clients.fill(started(slot), slot, slot + 1).slice(slot, slot + 1))
  const events: ((client: Client, slot: number) => unknown)[] = [
    () => scene.pass(pick(100, 3000, 20_000)),
    () => scene.restart(),
    (_, slot) => replace(slot),
    (client) => client.phase === 'run' && client.join(),
    (client) => scene.group.leave(client.claim, scene.nowMs),
    // a process that was taken for dead. A static one without an id would be a second instance
    () => [pick(...everyone)].find(({ memberId }) => memberId !== '')?.step(),
  ]
  for (let step = 0; step < 300; step++) {
    const slot = randomBelow(random, clients.length)
    const client = clients[slot] as Client
    if (client.phase === 'fenced') replace(slot)
    else if (randomBelow(random, 8) > 0) client.step()
    else pick(...events)(client, slot)
    checkInvariants(scene, everyone, `seed ${seed}, step ${step}`)
  }
  for (const [slot, { phase }] of clients.entries()) if (phase === 'fenced') replace(slot)
  for (let round = 0; round < 200; round++) {
    for (const client of clients) client.step()
    scene.pass(1000)
  }
  const assignments = clients.map(({ assignment, isCurrent }) => isCurrent && assignment).sort()
  assert.deepEqual(assignments, ['0/5', '1/5', '2/5', '3/5', '4/5'], `seed ${seed}`)
  scene.pass(100_000)
  const { bytes, deadlineMs, state } = scene.group
  assert.deepEqual([state, bytes, deadlineMs], ['Empty', 0, Number.POSITIVE_INFINITY], `seed ${seed}`)
  assert.ok(
    everyone.every(({ phase }) => phase !== 'waiting'),
    `seed ${seed}: each request has its answer`,
  )
}

function checkInvariants({ group, told }: Scene, clients: readonly Client[], where: string): void {
  const owned = clients.filter(({ isCurrent }) => isCurrent).map(({ assignment }) => assignment)
  assert.equal(new Set(owned).size, owned.length, where)
  assert.ok(!owned.includes(''), where)
  assert.ok(told.size === group.members.size && group.members.all.every(({ id }) => told.has(id)), where)
  assert.equal(group.state === 'Empty', group.members.size === 0, where)
  assert.equal(Number.isFinite(group.deadlineMs), group.size > 0, where)
}
