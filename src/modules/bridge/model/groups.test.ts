import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { RELEASE } from '../../../base/release.ts'
import { recordsIn } from '../../../protocol/message/record-scan.ts'
import { type FeedPoll, type OutboxBatch, POLL_FEEDS } from '../../../protocol/peer/copy-calls.ts'
import type { PeerCall } from '../../../protocol/peer/peer-call.ts'
import type { Outcome } from '../../../store/test-kit/test-crash.ts'
import { TEST_FORMAT } from '../../amqp/test-kit/test-hosts.ts'
import { TestBridge } from '../test-kit/test-bridge.ts'
import { GroupBridge } from './groups/group-bridge.ts'
import type { CatalogueTopic, TopicDirectory } from './groups/group-parts.ts'
import { bridgeModel } from './topic-bridge.ts'

type Side = 'home' | 'far'

/** Two groups with clocks of their own. Only `far` has queues of the topic `orders`. */
class Pair {
  readonly home: TestBridge
  readonly far: TestBridge
  readonly bridges = new Map<Side, GroupBridge>()
  isCut = false
  lastBatch: OutboxBatch | undefined
  /** Fails the calls to the last process of `far`. */
  readonly #aborts: ((error: Error) => void)[] = []
  #topics: Record<Side, CatalogueTopic> | undefined

  constructor(t: TestContext) {
    this.home = new TestBridge(t)
    this.far = new TestBridge(t)
    this.#attach('home')
    this.#attach('far')
    this.define('first', 2)
  }

  define(id: string, count: number): void {
    const topic = {
      name: 'orders',
      id,
      ids: new Map([['far', id]]),
      writable: [{ group: 'far', count }],
      configs: new Map([['max.message.bytes', '100']]),
    }
    this.far.fixture.topic('orders', count)
    this.#topics = { home: { ...topic, others: ['far'] }, far: { ...topic, others: [] } }
    for (const bridge of this.bridges.values()) bridge.changed(['orders'])
  }

  async pass(rounds = 12, stepMs = 200): Promise<void> {
    for (let round = 0; round < rounds; round++)
      for (const side of [this.home, this.far]) await side.pass(stepMs)
  }

  async crash(side: Side, outcome: Outcome): Promise<void> {
    this.bridges.delete(side)
    await this[side].crash(outcome)
    for (const abort of this.#aborts.splice(0)) abort(new Error('crashed'))
    this.#attach(side)
  }

  async stored(): Promise<string[][]> {
    return [await this.far.fixture.bodies('orders', 0), await this.far.fixture.bodies('orders', 1)]
  }

  #attach(side: Side): void {
    const { settings, topics } = this[side].broker
    const bridge = this[side].broker.feature(bridgeModel)
    Object.assign(settings, { brokerName: side })
    const directory: TopicDirectory = {
      isJoined: true,
      mayHaveSubscribers: true,
      names: () => ['orders'],
      find: (name) => (name === 'orders' ? this.#topics?.[side] : undefined),
      local: (name, id) => (id === this.#topics?.far.id ? topics.get(name) : undefined),
      isDeleted: ({ id }) => id !== this.#topics?.far.id,
    }
    this.bridges.set(
      side,
      new GroupBridge(bridge, { directory, call: (_, kind, call) => this.#call(kind, call) }),
    )
  }

  async #call<Call, Result>(kind: PeerCall<Call, Result>, call: Call): Promise<Result> {
    const far = this.bridges.get('far')
    if (this.isCut || !far) throw new MqError('busy', 'far has no leader')
    if (!Object.is(kind, POLL_FEEDS)) this.lastBatch = call as OutboxBatch
    const result = Object.is(kind, POLL_FEEDS)
      ? far.source.poll(call as FeedPoll)
      : far.inbox.store(call as OutboxBatch)
    const aborted = new Promise((_, abort) => this.#aborts.push(abort))
    return kind.decodeResult(kind.encodeResult((await Promise.race([result, aborted])) as Result))
  }
}

const CRASHES = (['home', 'far'] as const).flatMap((side) =>
  (['kill', 'lost'] as const).flatMap((outcome) => [0, 1, 2].map((rounds) => ({ side, outcome, rounds }))),
)

describe('from the topics of other groups', () => {
  for (const ahead of ['home', 'far'] as const)
    it(`begins at the binding, although the source is down and the clock of ${ahead} is ahead`, async (t) => {
      const pair = new Pair(t)
      await pair[ahead].pass(20_000)
      await pair.far.fixture.send({ topic: 'orders', body: 'old' })
      await pair.pass()
      pair.isCut = true
      pair.home.subscribe('q', 'orders.#')
      await pair.far.fixture.send({ topic: 'orders', body: 'new' })
      await pair.pass()
      await pair.crash('home', 'kill')
      pair.isCut = false
      await pair.pass()
      assert.deepEqual(await pair.home.bodies('q'), ['new'])
    })

  it('copies exactly what the source keeps, across kills and power losses [sweep]', async (t) => {
    const pair = new Pair(t)
    pair.home.subscribe('q', 'orders.#')
    await pair.pass()
    for (const [index, { outcome, rounds, side }] of CRASHES.entries()) {
      for (const letter of 'abc') await pair.far.fixture.send({ topic: 'orders', body: letter + index })
      await pair.pass(rounds, 30)
      await pair.crash(side, outcome)
      await pair.pass(2)
    }
    const [kept = []] = await pair.stored()
    assert.ok(kept.length >= 27)
    assert.deepEqual(await pair.home.bodies('q'), kept)
  })

  it('follows a topic that grows and is replaced', async (t) => {
    const pair = new Pair(t)
    pair.home.subscribe('q', 'orders.#')
    for (const id of ['first', 'second']) {
      await pair.pass()
      if (id === 'second') await pair.far.broker.deletions.deleteTopic('orders')
      pair.define(id, 3)
      await pair.far.fixture.send({ topic: 'orders', queueId: 2, body: id })
    }
    await pair.pass()
    assert.deepEqual(await pair.home.bodies('q'), ['first', 'second'])
  })

  it('gives each group the original of a routed message once', async (t) => {
    const pair = new Pair(t)
    const properties = { headers: { count: 3 }, priority: 4 }
    for (const side of [pair.home, pair.far]) side.subscribe('q', 'orders.#')
    for (const side of ['home', 'far'] as const) {
      pair[side].send('amq.topic', 'orders.paid', side, properties)
      await pair.pass()
    }
    for (const side of [pair.home, pair.far]) {
      assert.deepEqual(await side.bodies('q'), ['home', 'far'])
      assert.deepEqual(
        (await side.messages('q')).map((each) => TEST_FORMAT.propertiesOf(each)),
        [properties, properties],
      )
    }
  })

  it('refuses a batch that is cut at any byte', async (t) => {
    const pair = new Pair(t)
    await pair.far.fixture.send({ topic: 'orders' })
    const polling = pair.bridges
      .get('far')
      ?.source.poll({ group: 'home', topics: [{ name: 'orders', id: 'first', sinceMs: 0, offsets: [0] }] })
    await pair.pass(1)
    const body = POLL_FEEDS.encodeResult((await polling) ?? assert.fail())
    for (let end = 0; end < body.length; end++)
      assert.throws(() => POLL_FEEDS.decodeResult(body.subarray(0, end)), MqError)
  })
})

describe('to the topics of other groups', () => {
  /** Both queues get some. */
  function publish({ home }: Pair, suffix: number): string[] {
    const bodies = Array.from('abcdef', (key) => key + suffix)
    for (const body of bodies) home.send('amq.topic', `orders.${body[0]}`, body)
    return bodies
  }

  async function assertStored(pair: Pair, sent: readonly string[]): Promise<void> {
    await pair.pass()
    const queues = await pair.stored()
    assert.deepEqual(queues.flat().sort(), sent.toSorted())
    for (const bodies of queues)
      assert.deepEqual(
        bodies,
        sent.filter((body) => bodies.includes(body)),
      )
  }

  for (const level of [RELEASE.level, 1])
    it(`stores each confirmed message once and in order, across kills and power losses, at level ${level} [sweep]`, async (t) => {
      const pair = new Pair(t)
      const { features } = pair.far.broker.store
      features.adopt({ ...features.state, level })
      const sent: string[] = []
      await pair.pass()
      for (const [index, { outcome, rounds, side }] of CRASHES.entries()) {
        sent.push(...publish(pair, index))
        await pair.home.fixture.clock.advanceUntilSettled(pair.home.broker.queues.stored(true), 1000)
        await pair.pass(rounds, 0)
        await pair.crash(side, outcome)
        await pair.pass(1)
      }
      await assertStored(pair, sent)
      assert.equal(pair.far.broker.store.features.state.level, level)
    })

  it('gives out nothing that a power loss can take from the queues', async (t) => {
    const pair = new Pair(t)
    pair.home.subscribe('q', '#')
    for (const round of [0, 1]) {
      await pair.pass()
      publish(pair, round)
    }
    await pair.pass(2, 0)
    await pair.crash('home', 'lost')
    await assertStored(pair, await pair.home.bodies('q'))
  })

  it('completes a batch of which a crash has left a part [sweep]', async (t) => {
    const counts = new Set<number>()
    for (const share of [0.1, 0.3, 0.6, 0.95]) {
      const pair = new Pair(t)
      const sent = publish(pair, 0)
      await pair.pass()
      sent.push(...publish(pair, 1))
      await pair.home.pass(0)
      const { disk } = pair.far.run
      disk.crashAt(disk.opCount, share)
      await pair.far.pass(0)
      await pair.crash('far', 'kill')
      counts.add((await pair.stored()).flat().length)
      await assertStored(pair, sent)
    }
    assert.equal(counts.size, 4)
  })

  it('completes a batch whose offsets a promoted slave has used again, without a journal', async (t) => {
    const pair = new Pair(t)
    const { features } = pair.far.broker.store
    features.adopt({ ...features.state, level: 1 })
    const sent = publish(pair, 0)
    await pair.pass()
    const batch = pair.lastBatch ?? assert.fail()
    const later = Buffer.from(batch.records)
    for (const { bornHostAt, bornTimestampMs } of recordsIn(later))
      later.writeBigInt64BE(BigInt(bornTimestampMs + 1), bornHostAt - 8)
    for (const records of [later.subarray(0, later.readInt32BE(0)), later]) {
      await pair.crash('far', 'kill')
      await pair.pass(1)
      await Promise.all([pair.bridges.get('far')?.inbox.store({ ...batch, records }), pair.pass()])
    }
    assert.deepEqual((await pair.stored()).flat().sort(), [...sent, ...sent].sort())
  })

  it('applies the limit of the topic, and drops the outbox of a deleted topic', async (t) => {
    const pair = new Pair(t)
    const { count } = pair.home.broker.topics
    pair.isCut = true
    assert.throws(() => pair.home.send('amq.topic', 'orders', 'x'.repeat(101)), /max.message.bytes/)
    publish(pair, 0)
    pair.define('second', 2)
    pair.isCut = false
    await assertStored(pair, [])
    assert.equal(pair.home.broker.topics.count, count)
  })
})
