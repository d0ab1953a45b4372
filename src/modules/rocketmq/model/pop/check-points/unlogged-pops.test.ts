import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../../../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../../../../base/steps.ts'
import { TEST_START_MS, testHost } from '../../../../../broker/test-kit/broker-fixture.ts'
import { sortEarly } from '../../../../../broker/test-kit/test-reclaim.ts'
import { fastJsonBytes } from '../../../../../protocol/json/fastjson-writer.ts'
import { reviveTopicOf, SystemGroup } from '../../../../../protocol/model/names.ts'
import type { ReplicationPolicy } from '../../../../../store/append/durability.ts'
import { JOURNAL_FOLDER } from '../../../../../store/files/store-layout.ts'
import { ModuleFixture } from '../../../../test-kit/module-fixture.ts'
import { type TestHeld, TestPops } from '../../../test-kit/test-pops.ts'
import { rocketmqModel } from '../../rocketmq-model.ts'
import { DurableTrims } from './durable-trims.ts'

const JOURNALS = JOURNAL_FOLDER.pathIn('/store')
const MIB = 1024 * 1024
const STORE = { commitLogFileBytes: 4 * MIB }
/** Free MiB with which the log takes everything, only retries, or nothing. */
const FREE_MIB = { plenty: 200, low: 6, none: 3 }

/** A group that pops single messages. */
class Stage extends TestPops {
  readonly disk: FaultyDisk

  constructor(disk: FaultyDisk, clock: VirtualClock) {
    super(ModuleFixture.open({ host: testHost(disk, clock), store: STORE }), { countMax: 1 })
    this.disk = disk
  }

  static async open(bodies: string, space: keyof typeof FREE_MIB): Promise<Stage> {
    const clock = new VirtualClock(TEST_START_MS)
    const stage = new Stage(new FaultyDisk({ clock }), clock)
    stage.test.broker.groups.getOrCreate('billing')
    stage.test.topic('orders', 1)
    for (const body of bodies) await stage.test.send({ topic: 'orders', body })
    await stage.leave(space)
    return stage
  }

  async leave(space: keyof typeof FREE_MIB): Promise<void> {
    this.disk.space = () => ({ totalBytes: 256 * MIB, freeBytes: FREE_MIB[space] * MIB })
    await this.test.clock.advance(1100)
  }

  async one(): Promise<TestHeld> {
    return (await this.pop())?.[0] ?? assert.fail('the pop has no message')
  }

  /** Acknowledges all messages, after the held ones have become visible. */
  async drain(): Promise<string> {
    await this.test.clock.advance(61_000)
    const bodies = []
    for (let held = await this.pop(); held?.[0]; held = await this.pop()) {
      assert.ok(await this.ack(held[0]))
      bodies.push(held[0].body)
    }
    return bodies.sort().join('')
  }

  /** The journal of offsets survives, but not the end of the log. */
  async afterPowerLoss(space: keyof typeof FREE_MIB = 'plenty'): Promise<Stage> {
    for (const name of this.disk.listSync(JOURNALS))
      await this.disk.openSync(`${JOURNALS}/${name}`, 'write').datasync()
    const disk = this.disk.afterPowerLoss('lost', new SeededRandom(1))
    disk.space = () => ({ totalBytes: 256 * MIB, freeBytes: FREE_MIB[space] * MIB })
    return this.restarted(disk)
  }

  get offset(): number | undefined {
    return this.test.broker.offsets.of('billing', 'orders').get(0)
  }

  /** The last record of the revive log that a start does not read. */
  get trimmed(): number | undefined {
    return this.test.broker.offsets.find(SystemGroup.REVIVE, reviveTopicOf('TestCluster'))?.get(0)
  }

  /** Adds a slave whose log stays as it is now, until the test moves its end. */
  slave(rule: Partial<ReplicationPolicy> = {}): { end: number } {
    const { store } = this.test.broker
    const slave = { end: store.log.end }
    store.copyRule = {
      waits: false,
      stored: (position) => store.confirm(position),
      replicaEnds: () => [slave.end],
      sortableEnd: () => slave.end,
      ...rule,
    }
    return slave
  }

  /** A slave connects and gets all tables, but becomes the master before the log arrives. */
  async promoted(disk: FaultyDisk): Promise<Stage> {
    const host = testHost(disk, this.test.clock)
    const slave = ModuleFixture.open({ host, store: STORE, settings: { isSlave: true } })
    for (const [name, table] of this.test.broker.tableCopies.contents())
      runToEnd(
        slave.broker.tableCopies.prepare(name, Buffer.isBuffer(table) ? table : fastJsonBytes(table)),
      )()
    await slave.close()
    return this.restarted(disk)
  }

  restarted(disk = this.disk.afterProcessKill()): Stage {
    return new Stage(disk, new VirtualClock(this.test.clock.nowMs()))
  }
}

it('a popped message survives a power loss that takes its retry or its new invisible time', async () => {
  for (const isChanged of [false, true]) {
    const stage = await Stage.open('a', 'plenty')
    const { clock } = stage.test
    const held = await stage.one()
    await clock.advance(9000)
    stage.disk.slowDown(
      ({ kind, path }) => kind === 'datasync' && path.includes('commitlog'),
      () => new Promise((resolve) => clock.after(60_000, resolve)),
    )
    if (isChanged) await stage.change(held, 30_000)
    await clock.advance(3000)
    assert.equal(await (await stage.afterPowerLoss()).drain(), 'a')
  }
})

it('acknowledged pops stay so after their log file is sorted, while an earlier message is renewed [sweep]', async () => {
  const stage = await Stage.open('abcdef', 'plenty')
  const held = await stage.one()
  for (let left = 5; left > 0; left--) assert.ok(await stage.ack(await stage.one()))
  assert.ok(await stage.change(held, 50_000))
  await stage.test.clock.advance(25_000)
  await sortEarly(stage.test)
  assert.equal(await stage.restarted().drain(), 'a')
})

it('a lost check point that a full disk has refused is written before the next pop [sweep]', async () => {
  const first = await Stage.open('ab', 'plenty')
  await first.one()
  const stage = await first.afterPowerLoss('none')
  assert.equal(stage.test.broker.store.log.end, first.test.broker.store.log.durableEnd)
  await stage.leave('plenty')
  assert.equal((await stage.one()).body, 'b')
  assert.equal(await stage.restarted().drain(), 'ab')
})

it('a pop from very many queues does not pause while it has messages without a record', async () => {
  const { request, test } = await Stage.open('', 'plenty')
  test.topic('wide', 2048)
  for (let queueId = 0; queueId < 2048; queueId += 128) await test.send({ topic: 'wide', queueId })
  const { pops } = test.broker.feature(rocketmqModel)
  const result = pops.pop(pops.popper.begin({ ...request, topic: 'wide', countMax: 32 }), () => undefined)
  assert.ok(result.count > 0 && result.count < 16 && result.restCount > 0, `${result.count} messages`)
  assert.equal(result.isUnfinished, false)
})

describe('trims of the revive log', () => {
  for (const isConnected of [true, false])
    it(`leave a slave that is ${isConnected ? 'behind' : 'away'} the originals of the retries that it lacks [sweep]`, async () => {
      const [stage, twin] = [await Stage.open('ab', 'plenty'), await Stage.open('ab', 'plenty')]
      await stage.one()
      await twin.one()
      stage.slave(isConnected ? {} : { replicaEnds: () => [] })
      await stage.one()
      await stage.test.clock.advance(15_000)
      // an idle broker does not trim
      await stage.one()
      await stage.test.clock.advance(3000)
      assert.equal(await (await stage.promoted(twin.disk.afterProcessKill())).drain(), 'ab')
    })

  it('wait until the slave has the records, but not for ever', async () => {
    const stage = await Stage.open('ab', 'plenty')
    const trimmedAfter = (ms: number) => stage.test.clock.advance(ms).then(() => stage.trimmed)
    const slave = stage.slave()
    await stage.ack(await stage.one())
    assert.equal(await trimmedAfter(5000), undefined)
    slave.end = stage.test.broker.store.log.end
    assert.equal(await trimmedAfter(1000), 1)
    await stage.ack(await stage.one())
    assert.deepEqual([await trimmedAfter(299_000), await trimmedAfter(2000)], [1, 3])
  })

  it('wait for a slave only while few records follow', () => {
    const trims = new DurableTrims()
    const next = (end: number, durableEnd = end + 1) =>
      trims.next({ neededFrom: end, reviveEnd: end, lastRecordAt: end, monoMs: 0 }, durableEnd, 0)?.neededFrom
    assert.deepEqual([next(1), next(60_000), next(70_000, 0)], [undefined, undefined, undefined])
    assert.equal(next(70_000), 70_000)
  })

  it('do not wait for a Raft follower', async () => {
    const stage = await Stage.open('a', 'plenty')
    stage.slave({ isRevocable: true })
    await stage.ack(await stage.one())
    await stage.test.clock.advance(2000)
    assert.equal(stage.trimmed, 1)
  })

  it('end during a stop, after a sync of the log', async () => {
    const stage = await Stage.open('a', 'plenty')
    const { broker, clock } = stage.test
    await stage.ack(await stage.one())
    stage.disk.slowDown(
      ({ kind, path }) => kind === 'datasync' && path.includes('commitlog'),
      () => new Promise((resolve) => clock.after(1000, resolve)),
    )
    const closed = broker.close()
    await clock.advance(500)
    assert.equal(stage.trimmed, undefined)
    await clock.advance(5000)
    await closed
    assert.equal(stage.restarted().trimmed, 1)
  })
})

describe('a pop after a group has gone back', () => {
  async function rewound(by: 'commit' | 'reset'): Promise<Stage> {
    const stage = await Stage.open('abc', 'plenty')
    const { broker, clock } = stage.test
    await stage.drain()
    await clock.advance(2000)
    if (by === 'commit') broker.offsets.of('billing', 'orders').commit(0, 0)
    else broker.offsets.reset('billing', 'orders', 0, 0)
    return stage
  }

  for (const by of ['commit', 'reset'] as const)
    it(`survives a power loss (${by})`, async () => {
      const stage = await rewound(by)
      await stage.one()
      await stage.test.clock.advance(2000)
      assert.equal(stage.offset, 1)
      await stage.one()
      assert.equal(await (await stage.afterPowerLoss()).drain(), 'abc')
    })

  it('survives a power loss if the first delivery was before the start [sweep]', async () => {
    const first = await Stage.open('abc', 'plenty')
    await first.drain()
    await first.test.close()
    const stage = first.restarted()
    stage.test.broker.offsets.of('billing', 'orders').commit(0, 0)
    await stage.one()
    assert.equal(await (await stage.afterPowerLoss()).drain(), 'abc')
  })

  for (const by of ['commit', 'reset'] as const)
    for (const end of ['stop', 'kill'])
      it(`survives a power loss if a ${end} has followed the ${by}`, async () => {
        const first = await rewound(by)
        await (end === 'stop' ? first.test.close() : first.test.clock.settle())
        const stage = first.restarted()
        await stage.one()
        assert.equal(await (await stage.afterPowerLoss()).drain(), 'abc')
      })

  for (const keepsRetries of [false, true])
    it(`survives a power loss if the group was deleted ${keepsRetries ? 'as unused' : 'by an admin'}`, async () => {
      const stage = await rewound('commit')
      stage.test.broker.deletions.deleteGroup('billing', true, { keepsRetries })
      stage.test.broker.groups.getOrCreate('billing')
      await stage.test.clock.advance(2000)
      await stage.one()
      assert.equal(await (await stage.afterPowerLoss()).drain(), 'abc')
    })

  it('survives a power loss if the group was deleted after a restart [sweep]', async () => {
    const first = await rewound('commit')
    await first.drain()
    await first.test.close()
    const stage = first.restarted()
    stage.test.broker.deletions.deleteGroup('billing', true)
    stage.test.broker.groups.getOrCreate('billing')
    await stage.test.clock.advance(2000)
    await stage.one()
    assert.equal(await (await stage.afterPowerLoss()).drain(), 'abc')
  })

  it('leaves no mark in the table when the group has passed its former offset', async () => {
    const stage = await rewound('commit')
    const hasMark = () => 'rewindTable' in stage.test.broker.offsets.content()
    assert.ok(hasMark())
    await stage.drain()
    await stage.test.clock.advance(2000)
    assert.ok(!hasMark())
  })

  it('stays acknowledged after a stop', async () => {
    const stage = await rewound('commit')
    await stage.ack(await stage.one())
    await stage.test.close()
    assert.equal(await stage.restarted().drain(), 'bc')
  })

  it('moves the offset at once in a Raft group', async () => {
    const stage = await rewound('commit')
    stage.slave({ isRevocable: true })
    await stage.one()
    assert.equal(stage.offset, 1)
  })
})

describe('pops on a nearly full disk', () => {
  it('drain a backlog without writing to the log, and keep their offset', async () => {
    const stage = await Stage.open('abcd', 'none')
    const { end } = stage.test.broker.store.log
    assert.equal(await stage.drain(), 'abcd')
    assert.equal(stage.test.broker.store.log.end, end)
    assert.equal(await stage.restarted().drain(), '')
  })

  it('continue at the oldest held message after a kill', async () => {
    const stage = await Stage.open('abcd', 'none')
    await stage.ack(await stage.one())
    await stage.one()
    assert.equal(await stage.restarted().drain(), 'bcd')
  })

  it('confirm an ack only when it is stored, although an earlier message stays open', async () => {
    const stage = await Stage.open('abc', 'none')
    const { broker, clock } = stage.test
    await stage.one()
    const results: boolean[] = []
    broker.feature(rocketmqModel).pops.acks.ack(await stage.one(), (isStored) => results.push(isStored))
    await clock.advance(1000)
    assert.deepEqual(results, [])
    await clock.advanceUntil(() => results.length > 0, 2000)
    assert.deepEqual(results, [true])
    assert.equal(await stage.restarted().drain(), 'ac')
  })

  it('refuse an ack that cannot be stored, and also its repetition', async () => {
    const stage = await Stage.open('ab', 'none')
    await stage.one()
    stage.disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog'), 'ENOSPC')
    const results: boolean[] = []
    const message = await stage.one()
    for (let count = 0; count < 2; count++) {
      stage.test.broker.feature(rocketmqModel).pops.acks.ack(message, (isStored) => results.push(isStored))
      await stage.test.clock.advance(3000)
    }
    assert.deepEqual(results, [false, false])
  })

  it('retry messages while there is space for that', async () => {
    const stage = await Stage.open('abc', 'low')
    await stage.one()
    assert.ok(await stage.change(await stage.one(), 1000))
    assert.equal(await stage.drain(), 'abc')
    assert.equal(await stage.restarted().drain(), '')
  })

  it('keep the offset before a retry until that is durable', async () => {
    const stage = await Stage.open('a', 'low')
    const { broker, clock } = stage.test
    await stage.one()
    stage.disk.slowDown(
      ({ kind, path }) => kind === 'datasync' && path.includes('commitlog'),
      () => new Promise((resolve) => clock.after(3000, resolve)),
    )
    await clock.advance(12_000)
    const offsets = broker.offsets.of('billing', 'orders')
    assert.deepEqual([broker.feature(rocketmqModel).pops.heldCount(offsets, 0), offsets.get(0)], [0, 0])
    await clock.advance(5000)
    assert.equal(offsets.get(0), 1)
  })

  it('keep the offset before a retry until the slave has that', async () => {
    const stage = await Stage.open('a', 'low')
    const slave = stage.slave()
    await stage.one()
    await stage.test.clock.advance(15_000)
    assert.equal(stage.offset, 0)
    slave.end = stage.test.broker.store.log.end
    await stage.test.clock.advance(200)
    assert.equal(stage.offset, 1)
  })

  it('keep an offset to which an admin has skipped', async () => {
    const stage = await Stage.open('abcd', 'none')
    await stage.one()
    stage.test.broker.offsets.reset('billing', 'orders', 0, 3)
    await stage.test.clock.advance(1000)
    assert.equal((await stage.one()).body, 'd')
    assert.equal(await stage.restarted().drain(), 'd')
  })

  it('change invisible times without the log', async () => {
    const stage = await Stage.open('ab', 'none')
    assert.ok(await stage.ack((await stage.change(await stage.one(), 5000)) ?? assert.fail()))
    assert.ok(await stage.change(await stage.one(), 5000))
    await stage.test.clock.advance(1000)
    assert.equal(await stage.restarted().drain(), 'b')
  })

  it('are recorded when there is space again', async () => {
    const stage = await Stage.open('abc', 'none')
    await stage.one()
    await stage.ack(await stage.one())
    await stage.leave('plenty')
    await stage.test.clock.advance(2000)
    // a start finds the held message by this range if its record is damaged
    assert.deepEqual(stage.test.broker.offsets.of('billing', 'orders').popRanges?.get(0), { from: 0, end: 1 })
    const again = stage.restarted()
    assert.deepEqual([await again.bodies(), await again.bodies()], [['c'], []])
    assert.equal(await again.drain(), 'ac')
  })

  it('lose nothing as the space changes and the power fails [sweep]', async () => {
    const all = 'abcdefghijkl'
    for (let seed = 0; seed < 30; seed++) {
      const random = new SeededRandom(seed)
      const pick = <Item>(items: readonly Item[]): Item => items[random.u32() % items.length] as Item
      let stage = await Stage.open(all, 'low')
      const held = [await stage.one()]
      const acked: string[] = []
      const pop = async () => held.push(...((await stage.pop({ countMax: pick([1, 2]) })) ?? []))
      const isHeld = (message: TestHeld) =>
        stage.test.broker.feature(rocketmqModel).pops.acks.visibleMs(message) !== undefined
      const steps = [
        pop,
        pop,
        // an ack can still wait for its confirmation
        async (message = pick(held)) =>
          isHeld(message) && (await stage.ack(message)) !== false && acked.push(message.body),
        (message = pick(held)) =>
          isHeld(message) &&
          stage.change(message, 2000).catch((error) => assert.equal(error.kind, 'notWritable')),
        () => stage.test.clock.advance(pick([100, 5000])),
        () => stage.leave(pick(['plenty', 'low', 'none'] as const)),
      ]
      for (const count of [15, 3, 8]) {
        for (let step = 0; step < count; step++) await pick(steps)()
        stage = await pick([async () => stage.restarted(), () => stage.afterPowerLoss()])()
      }
      assert.equal([...new Set([...acked, ...(await stage.drain())])].sort().join(''), all, `seed ${seed}`)
    }
  })
})
