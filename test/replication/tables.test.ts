import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { runToEnd } from '#ternmq/base/steps.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { type Replica, TestReplicas, tablesOf } from './test-replicas.ts'

const place = { topic: fc.constantFrom('a', 'b', 'c'), group: fc.constantFrom('g', 'h'), queueId: fc.nat(2) }

const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('topic' as const),
      ...place,
      nums: fc.integer({ min: 1, max: 3 }),
    }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('deleteTopic' as const), ...place }) },
  { weight: 8, arbitrary: fc.record({ do: fc.constant('send' as const), ...place }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('group' as const), ...place, retries: fc.nat(3) }) },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('deleteGroup' as const), ...place, isToo: fc.boolean() }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('forbid' as const), ...place, isReadable: fc.boolean() }),
  },
  { weight: 6, arbitrary: fc.record({ do: fc.constant('commit' as const), ...place, offset: fc.nat(5) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('reset' as const), ...place, offset: fc.nat(5) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('takeReset' as const), ...place }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('mode' as const), ...place, isPop: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('lock' as const), ...place, isLocked: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('order' as const), ...place, offset: fc.nat(5) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('filter' as const), ...place, version: fc.nat(5) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(6000) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('cut' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('heal' as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('restart' as const),
      isKill: fc.boolean(),
      isMaster: fc.boolean(),
    }),
  },
)
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

const [MASTER, SLAVE] = ['10.0.0.1', '10.0.0.2']

/** Changes the tables of a master, and compares them with those of its slave. */
class Run {
  readonly #replicas = new TestReplicas({ copiesNeeded: 1 })
  #master: Replica | undefined
  #slave: Replica | undefined
  #sent = 0

  async run(steps: readonly Step[]): Promise<void> {
    const { clock, network } = this.#replicas
    const master = await this.#replicas.master(MASTER)
    this.#master = master
    this.#slave = this.#replicas.slave(SLAVE)
    for (const each of steps) await this.#step(each)
    network.healAll()
    await clock.advance(12_000)
    await this.#compare('connected')
    // what the slave has must also be on its disk
    network.partition(MASTER, SLAVE)
    this.#slave = this.#replicas.slave(SLAVE, this.#replicas.kill(this.#slave))
    await clock.advance(100)
    await this.#compare('after a kill')
  }

  async #step(each: Step): Promise<void> {
    const { clock, network } = this.#replicas
    const { test } = this.#master as Replica
    if (each.do === 'wait') await clock.advance(each.ms)
    else if (each.do === 'cut') network.partition(MASTER, SLAVE)
    else if (each.do === 'heal') network.healAll()
    else if (each.do === 'restart') await this.#restart(each)
    else if (each.do === 'send') {
      if (!test.broker.topics.get(each.topic)) return
      test.put({ topic: each.topic, queueId: each.queueId, body: `m${this.#sent++}` })
    } else change(test.broker, each)
    // several changes of one turn arrive together
    if (this.#sent % 3 === 0) await clock.settle()
  }

  async #restart({ isKill, isMaster }: { isKill: boolean; isMaster: boolean }): Promise<void> {
    const replicas = this.#replicas
    const replica = (isMaster ? this.#master : this.#slave) as Replica
    const disk = isKill ? replicas.kill(replica) : await replicas.stop(replica)
    if (isMaster) this.#master = await replicas.master(MASTER, disk)
    else this.#slave = replicas.slave(SLAVE, disk)
  }

  async #compare(when: string): Promise<void> {
    const [master, slave] = [(this.#master as Replica).test, (this.#slave as Replica).test]
    assert.deepEqual(tablesOf(slave.broker), tablesOf(master.broker), when)
    for (const topic of ['a', 'b', 'c'])
      for (const queueId of [0, 1, 2]) {
        const [expected, found] = [master, slave].map(({ broker }) => {
          const queue = broker.store.queues.existing(topic, queueId)
          return [queue?.localStart ?? 0, queue?.maxOffset ?? 0]
        })
        assert.deepEqual(found, expected, `${when}: ${topic}/${queueId}`)
        assert.deepEqual(await slave.bodies(topic, queueId), await master.bodies(topic, queueId), when)
        const current = slave.broker.topics.get(topic)
        if (current) assert.equal(current.queues, slave.broker.store.topic(topic))
      }
  }
}

function change(
  broker: Broker,
  each: Exclude<Step, { do: 'wait' | 'cut' | 'heal' | 'restart' | 'send' }>,
): void {
  const { groups, offsets, topics } = broker
  const { consumerFilters, locks, pops, requestModes } = broker.feature(rocketmqModel)
  const { group, queueId, topic } = each
  const nowMs = broker.host.clock.nowMs()
  switch (each.do) {
    case 'topic':
      topics.put(topicConfig(topic, { readQueueNums: each.nums, writeQueueNums: 3 }))
      return
    case 'deleteTopic':
      broker.deletions.deleteTopic(topic)
      return
    case 'group':
      groups.put(subscriptionGroupConfig(group, { retryMaxTimes: each.retries }))
      return
    case 'deleteGroup':
      broker.deletions.deleteGroup(group, each.isToo)
      return
    case 'forbid':
      groups.setReadable(group, topic, each.isReadable)
      return
    case 'commit':
      offsets.of(group, topic).commit(queueId, each.offset)
      return
    case 'reset':
      offsets.reset(group, topic, queueId, each.offset)
      return
    case 'takeReset':
      offsets.takeReset(group, topic, queueId)
      return
    case 'mode':
      if (topics.get(topic) && groups.get(group))
        requestModes.set({
          topic,
          consumerGroup: group,
          mode: each.isPop ? 'POP' : 'PULL',
          popShareQueueNum: 0,
        })
      return
    case 'lock':
      if (each.isLocked) locks.onTaken(group, { topic, queueId }, 'client')
      else locks.onReleased(group, { topic, queueId })
      return
    case 'order': {
      const taken = { popTimeMs: nowMs, invisibleMs: 1000, queueOffsets: [each.offset], attemptId: undefined }
      pops.order.take({ group, topic, queueId }, taken, nowMs)
      return
    }
    case 'filter': {
      const subscription = { topic, subString: `a > ${each.version}`, subVersion: BigInt(each.version) }
      const [rest, type] = [{ classFilterMode: false, tagsSet: [], codeSet: [] }, { expressionType: 'SQL92' }]
      runToEnd(consumerFilters.registering(group, [{ ...subscription, ...rest, ...type }]))
    }
  }
}

describe('the tables of a slave', () => {
  it('get the changes that the master makes while it encodes them', async () => {
    const replicas = new TestReplicas({ copiesNeeded: 1 })
    const master = await replicas.master(MASTER)
    const { offsets, tableCopies, topics } = master.test.broker
    topics.putAll(Array.from({ length: 5000 }, (_, index) => topicConfig(`t${index}`)))
    const contents = tableCopies.contents.bind(tableCopies)
    tableCopies.contents = () => {
      replicas.clock.endOfTurn(() => {
        master.test.broker.deletions.deleteTopic('t4999')
        topics.put(topicConfig('late'))
        offsets.of('g', 'late').commit(0, 0)
      })
      tableCopies.contents = contents
      return contents()
    }
    const slave = replicas.slave(SLAVE).test.broker
    await replicas.clock.advance(3000)
    assert.deepEqual([slave.topics.get('t4999'), slave.topics.get('late')?.name], [undefined, 'late'])
    assert.deepEqual(tablesOf(slave), tablesOf(master.test.broker))
  })

  it('get a new version of the topics without the whole table', async () => {
    const replicas = new TestReplicas({ copiesNeeded: 1 })
    const { topics } = (await replicas.master(MASTER)).test.broker
    const slave = replicas.slave(SLAVE).test.broker
    await replicas.clock.advance(3000)
    slave.topics.prepare = () => assert.fail('the slave has got all topics')
    topics.renewDataVersion()
    await replicas.clock.advance(100)
    assert.deepEqual(slave.topics.dataVersion, topics.dataVersion)
  })

  it('are not ahead of its log, as a group would miss retries after a takeover', async () => {
    const replicas = new TestReplicas({ copiesNeeded: 1, store: { commitLogFileBytes: 8 * 1024 * 1024 } })
    const master = (await replicas.master(MASTER)).test
    const slave = replicas.slave(SLAVE).test
    master.topic('orders', 1)
    await replicas.clock.advance(3000)
    // more than the connection takes at once
    for (let i = 0; i < 40; i++) master.put({ topic: 'orders', body: Buffer.alloc(100_000) })
    await replicas.clock.settle()
    const { end } = master.broker.store.log
    master.broker.offsets.of('g', 'orders').commit(0, 1)
    const isThere = (): boolean => slave.broker.offsets.find('g', 'orders')?.get(0) === 1
    assert.ok(await replicas.clock.advanceUntil(isThere, 10_000))
    assert.equal(slave.broker.store.log.end, end)
  })

  it('keep a topic whose deletion the master has lost in a crash, with its later messages', async () => {
    const place = { topic: 'a', group: 'g', queueId: 0 } as const
    await new Run().run([
      { do: 'topic', ...place, nums: 1 },
      { do: 'wait', ms: 4 },
      { do: 'send', ...place },
      { do: 'deleteTopic', ...place },
      { do: 'restart', isKill: true, isMaster: true },
      { do: 'send', ...place },
    ])
  })

  it('have a rewind from an offset of the same turn [sweep]', async () => {
    const place = { topic: 'a', group: 'g', queueId: 0 } as const
    await new Run().run([
      { do: 'topic', ...place, nums: 1 },
      { do: 'wait', ms: 4 },
      { do: 'send', ...place },
      { do: 'commit', ...place, offset: 1 },
      { do: 'commit', ...place, offset: 0 },
    ])
  })

  it('are those of its master, whatever changes, and while either side is away [sweep]', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => new Run().run(steps)),
      { numRuns: Number(process.env.RUNS ?? 15), endOnFailure: process.env.RUNS !== undefined },
    )
  })
})
