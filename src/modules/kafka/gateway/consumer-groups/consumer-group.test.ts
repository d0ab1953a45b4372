import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { cooperativeSubscription } from '../../test-kit/test-subscriptions.ts'
import { assignedPartitions } from '../groups/consumer-protocol.ts'
import type { GenerationClaim } from '../groups/group-requests.ts'
import type { AssignedTopic } from './assignor.ts'
import { ConsumerGroup, Epoch } from './consumer-group.ts'
import type { ConsumerMember, Subscription } from './consumer-member.ts'
import {
  NO_PARTITIONS,
  overlap,
  type Partitions,
  partitionCountOf,
  partitionsFrom,
  withoutPartitions,
} from './partition-sets.ts'
import type { ConsumerGroupOwner } from './reconciler.ts'
import { membersIn, recordsOf } from './stored-members.ts'

/** The name of each topic is also its id. */
const TOPICS = [1, 2, 3].map((byte) => Buffer.alloc(16, byte).toString('base64url'))

class Scene implements ConsumerGroupOwner {
  readonly sessionMs = 10_000
  readonly counts = new Map(TOPICS.map((name, at) => [name, 1 + at * 4]))
  readonly clients: Client[] = []
  readonly departures: string[] = []
  nowMs = 0
  group = new ConsumerGroup(this, 0, { epoch: 0, members: [] })
  #records = ''
  #epoch = 0
  #ids = 0

  topicOf(name: string): AssignedTopic {
    return { name, id: name, count: this.counts.get(name) ?? 0 }
  }

  newMemberId(): string {
    return `m${this.#ids++}`
  }

  joined(): void {}

  /** A client that has timed out no longer counts as a reader. */
  left({ id }: ConsumerMember, why: string): void {
    this.departures.push(why)
    for (const client of this.clients) if (client.memberId === id) client.drop()
  }

  save(ids: ReadonlySet<string>): void {
    this.#records += recordsOf([...ids].map((id) => [id, this.group.members.get(id)]))
    this.#epoch = this.group.generation
  }

  restart(): void {
    this.group = new ConsumerGroup(this, this.nowMs, {
      epoch: this.#epoch,
      members: membersIn(this.#records),
    })
  }

  pass(ms: number): void {
    this.nowMs += ms
    if (this.group.deadlineMs <= this.nowMs) this.group.tick(this.nowMs)
  }

  add(instanceId: string | null = null): Client {
    const client = new Client(this, instanceId)
    this.clients.push(client)
    return client
  }

  settle(): void {
    for (let round = 0; round < 8; round++)
      for (const client of this.clients) {
        client.beat()
        client.apply()
        this.pass(5)
      }
  }
}

class Client implements GenerationClaim {
  readonly instanceId: string | null
  memberId: string
  generation = 0
  isClassic = false
  topics = TOPICS
  assignor: string | null = null
  reading = NO_PARTITIONS
  readonly #scene: Scene
  #given = NO_PARTITIONS
  #reported: Partitions | undefined

  constructor(scene: Scene, instanceId: string | null) {
    this.#scene = scene
    this.instanceId = instanceId
    this.memberId = scene.newMemberId()
  }

  beat(isResponseLost = false): void {
    if (this.isClassic) this.#classicBeat(isResponseLost)
    else this.#consumerBeat(isResponseLost)
  }

  /** Ends a revocation. */
  apply(): void {
    this.reading = this.#given
  }

  drop(): void {
    this.#given = NO_PARTITIONS
    this.apply()
  }

  restart(isClassic: boolean, isKilled: boolean): void {
    const scene = this.#scene
    this.drop()
    if (!isKilled && !this.isClassic) scene.group.leave(this, Epoch.AWAY, scene.nowMs)
    this.isClassic = isClassic
    this.memberId = isClassic ? '' : scene.newMemberId()
    this.generation = 0
  }

  commit(all: Partitions, generation = this.generation): string {
    const topics = [...all].map(([name, list]) => ({
      name,
      partitions: list.map((partition) => ({ partition })),
    }))
    return this.#scene.group.checkCommit({ ...this, generation, topics }, 0, false)
  }

  get #declared(): Subscription {
    const { assignor, instanceId, topics } = this
    return {
      ...{
        instanceId,
        assignor,
        topics,
        names: topics,
        pattern: '',
        rackId: null,
        clientId: '',
        address: '',
      },
      ...{
        software: { name: '', version: '' },
        sessionTimeoutMs: 0,
        rebalanceTimeoutMs: 5000,
        protocols: [],
      },
    }
  }

  /** It begins to read at once, and stops late. */
  #take(given: Partitions): void {
    this.#given = given
    this.reading = partitionsFrom([...this.reading, ...given])
  }

  #consumerBeat(isResponseLost: boolean): void {
    const { group, nowMs } = this.#scene
    const owned = this.reading === this.#reported ? undefined : this.reading
    const result = group.heartbeat(
      { ...this, epoch: this.generation, declared: this.#declared, owned },
      nowMs,
    )
    if (isResponseLost) return
    this.#reported = this.reading
    assert.notEqual(result, 'FENCED_MEMBER_EPOCH')
    this.generation = typeof result === 'string' ? 0 : result.epoch
    if (typeof result !== 'string' && !result.hasConfirmed) this.#take(result.assigned)
  }

  #classicBeat(isResponseLost: boolean): void {
    const { group, nowMs } = this.#scene
    if (
      group.classic.heartbeat(this, nowMs) === 'NONE' &&
      `${group.members.find(this)?.declared.topics}` === `${this.topics}`
    )
      return
    const owned = [...this.reading].map(([topic, partitions]) => ({ topic, partitions }))
    const protocols = [{ name: 'sticky', metadata: cooperativeSubscription(this.topics, owned) }]
    const request = {
      ...this,
      ...this.#declared,
      protocols,
      protocolType: 'consumer',
      sessionTimeoutMs: 9000,
    }
    group.classic.join(
      { ...request, asksForId: true, canSkipAssignment: true },
      nowMs,
      ({ error, generation, memberId }) => {
        this.memberId = error === 'NONE' || error === 'MEMBER_ID_REQUIRED' ? memberId : ''
        this.generation = isResponseLost ? 0 : generation
      },
    )
    group.classic.sync(
      { ...this, protocol: null, protocolType: null, assignments: new Map() },
      nowMs,
      ({ assignment, error }) => {
        const named = assignedPartitions('consumer', assignment)
        if (error === 'NONE') this.#take(new Map(named.map(({ partitions, topic }) => [topic, partitions])))
      },
    )
  }
}

function step(scene: Scene, random: SeededRandom): void {
  const client = scene.clients[randomBelow(random, scene.clients.length)] as Client
  const isOneIn = (count: number): boolean => randomBelow(random, count) === 0
  const topic = TOPICS[randomBelow(random, 3)] as string
  if (isOneIn(25)) client.restart(isOneIn(3), isOneIn(4))
  if (isOneIn(25)) client.topics = TOPICS.filter(() => !isOneIn(3))
  if (isOneIn(40)) client.assignor = isOneIn(2) ? 'range' : 'uniform'
  if (isOneIn(40)) scene.counts.set(topic, scene.topicOf(topic).count + 1)
  if (isOneIn(40)) scene.restart()
  if (isOneIn(2)) client.apply()
  client.beat(isOneIn(5))
  scene.pass(randomBelow(random, 400))
  for (const other of scene.clients)
    assert.ok(other === client || !overlap(other.reading, client.reading), 'two readers')
}

describe('ConsumerGroup', () => {
  it('never has two readers of a partition, and becomes stable, with lost responses, restarts and classic members', () => {
    for (let seed = 1; seed <= 30; seed++) {
      const [scene, random] = [new Scene(), new SeededRandom(seed)]
      const clients = [null, null, null, 'x', 'y'].map((instanceId) => scene.add(instanceId))
      for (let count = 0; count < 200; count++) assert.doesNotThrow(() => step(scene, random), `seed ${seed}`)
      for (let count = 0; count < 4; count++) {
        scene.pass(3000)
        scene.settle()
      }
      const wanted = [...new Set(clients.flatMap(({ topics }) => topics))].reduce(
        (sum, name) => sum + scene.topicOf(name).count,
        0,
      )
      const read = clients.reduce((sum, { reading }) => sum + partitionCountOf(reading), 0)
      assert.deepEqual([scene.group.state, scene.group.size, read], ['Stable', 5, wanted], `seed ${seed}`)
      const { generation } = scene.group
      scene.restart()
      scene.settle()
      assert.equal(scene.group.generation, generation, `seed ${seed}: a restart has changed the assignment`)
    }
  })

  it('accepts a commit with an older epoch only for partitions that the member has kept since then', () => {
    const scene = new Scene()
    const first = scene.add()
    scene.settle()
    const old = first.generation
    const second = scene.add()
    scene.settle()
    const [kept, moved] = [first.reading, second.reading]
    assert.deepEqual([first.commit(kept, old), first.commit(moved, old)], ['NONE', 'STALE_MEMBER_EPOCH'])
    scene.clients.pop()?.restart(false, false)
    scene.settle()
    assert.deepEqual([first.commit(moved), first.commit(moved, old)], ['NONE', 'STALE_MEMBER_EPOCH'])
    assert.equal(first.commit(kept, first.generation + 1), 'STALE_MEMBER_EPOCH')
    assert.equal(
      scene.group.checkCommit({ ...first, topics: [], generation: 99 }, 0, true),
      'ILLEGAL_GENERATION',
    )
  })

  it('removes a member that does not revoke in time', () => {
    const scene = new Scene()
    const [slow, other] = [scene.add(), scene.add()]
    for (let count = 0; count < 6; count++) {
      for (const client of [slow, other]) client.beat()
      assert.equal(other.reading.size, 0)
      scene.pass(1000)
    }
    other.beat()
    assert.deepEqual([scene.departures, partitionCountOf(other.reading)], [['rebalance timeout'], 15])
  })

  it('keeps the partitions of a static member for its next process', () => {
    const scene = new Scene()
    const [client] = [scene.add('x'), scene.add()]
    scene.settle()
    const { generation, reading } = client
    client.restart(false, false)
    scene.restart()
    scene.settle()
    assert.deepEqual([client.generation, withoutPartitions(reading, client.reading).size], [generation, 0])
  })
})
