import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { DiskOp } from '../../../../base/host/simulated/disk-faults.ts'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { JOURNAL_FOLDER } from '../../../../store/files/store-layout.ts'
import type { FlushDiskType } from '../../../../store/store-settings.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { type TestHeld, TestPops } from '../../test-kit/test-pops.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

const isJournalSync = ({ kind, path }: DiskOp): boolean =>
  kind === 'datasync' && path.includes(`${JOURNAL_FOLDER.path}/`)

/** A group that pops the messages a, b and c. */
class Stage extends TestPops {
  readonly disk: FaultyDisk

  constructor(disk: FaultyDisk, clock: VirtualClock, isOrdered: boolean, flushDiskType: FlushDiskType) {
    super(ModuleFixture.open({ host: testHost(disk, clock), store: { flushDiskType } }), { isOrdered })
    this.disk = disk
  }

  static async open(isOrdered: boolean, flushDiskType: FlushDiskType = 'SYNC_FLUSH'): Promise<Stage> {
    const clock = new VirtualClock(TEST_START_MS)
    const stage = new Stage(new FaultyDisk({ clock }), clock, isOrdered, flushDiskType)
    stage.test.broker.groups.getOrCreate('billing')
    await stage.fill(['a', 'b', 'c'])
    return stage
  }

  async fill(bodies: readonly string[]): Promise<void> {
    this.test.topic('orders', 1)
    for (const body of bodies) await this.test.send({ topic: 'orders', body })
  }

  async popOne(): Promise<TestHeld> {
    return (await this.pop({ countMax: 1 }))?.[0] ?? assert.fail('the pop has no message')
  }

  /** Pops a message, and calls back at the moment of the response. */
  begin(done: () => void): void {
    const { pops } = this.test.broker.feature(rocketmqModel)
    pops.pop(pops.popper.begin({ ...this.request, countMax: 1 }), done)
  }

  slowDown(when: (op: DiskOp) => boolean, delayMs: number): () => void {
    return this.disk.slowDown(when, () => new Promise((resolve) => this.test.clock.after(delayMs, resolve)))
  }

  afterPowerLoss(): Stage {
    const disk = this.disk.afterPowerLoss('lost', new SeededRandom(1))
    return new Stage(disk, new VirtualClock(this.test.clock.nowMs()), this.request.isOrdered, 'SYNC_FLUSH')
  }
}

for (const isOrdered of [false, true])
  describe(`${isOrdered ? 'ordered pops' : 'pops'} with SYNC_FLUSH`, () => {
    it('repeat no acknowledged message after a power loss', async () => {
      const stage = await Stage.open(isOrdered)
      assert.ok(await stage.ack(await stage.popOne()))
      const again = stage.afterPowerLoss()
      await again.test.clock.advance(11_000)
      assert.deepEqual(await again.bodies(), ['b', 'c'])
    })

    it('keep a changed invisible time over a power loss', async () => {
      const stage = await Stage.open(isOrdered)
      assert.ok(await stage.change(await stage.popOne(), 15_000))
      const again = stage.afterPowerLoss()
      await again.test.clock.advance(14_000)
      assert.deepEqual(await again.bodies(), isOrdered ? [] : ['b', 'c'])
      await again.test.clock.advance(2000)
      assert.deepEqual(await again.bodies(), isOrdered ? ['a', 'b', 'c'] : ['a'])
    })

    it('keep a reset to an earlier offset over a power loss', async () => {
      const stage = await Stage.open(isOrdered)
      for (const held of (await stage.pop()) ?? []) await stage.ack(held)
      stage.test.broker.offsets.reset('billing', 'orders', 0, 0)
      await stage.ack(await stage.popOne())
      assert.deepEqual(await stage.afterPowerLoss().bodies(), ['b', 'c'])
    })

    it('skip no message of a topic that was deleted and created again before a power loss', async () => {
      const stage = await Stage.open(isOrdered)
      await stage.ack(await stage.popOne())
      stage.test.broker.deletions.deleteTopic('orders')
      await stage.fill(['x', 'y'])
      assert.deepEqual(await stage.afterPowerLoss().bodies(), ['x', 'y'])
    })

    it('store the offset in its file if the journal cannot be synced', async () => {
      const stage = await Stage.open(isOrdered)
      stage.disk.fail(isJournalSync, 'EIO')
      assert.ok(await stage.ack(await stage.popOne()))
      assert.deepEqual(await stage.afterPowerLoss().bodies(), ['b', 'c'])
    })

    it('wait for the journal, but not for a disk that hangs', async () => {
      const stage = await Stage.open(isOrdered)
      stage.slowDown(isJournalSync, 60_000)
      let count = 0
      stage.begin(() => count++)
      await stage.test.clock.advance(4900)
      assert.equal(count, 0)
      await stage.test.clock.advance(200)
      assert.equal(count, 1)
    })
  })

describe('the syncs of pops', () => {
  it('are shared by the pops that arrive during an earlier one', async () => {
    const stage = await Stage.open(false)
    stage.slowDown(isJournalSync, 100)
    const timesMs: number[] = []
    for (let left = 3; left > 0; left--) {
      stage.begin(() => timesMs.push(stage.test.clock.nowMs() - TEST_START_MS))
      await stage.test.clock.advance(10)
    }
    await stage.test.clock.advance(500)
    assert.deepEqual(timesMs, [100, 200, 200])
  })

  it('do not happen with ASYNC_FLUSH', async () => {
    for (const isOrdered of [false, true]) {
      const stage = await Stage.open(isOrdered, 'ASYNC_FLUSH')
      let count = 0
      stage.disk.slowDown(isJournalSync, async () => void count++)
      assert.ok(await stage.ack(await stage.popOne()))
      assert.equal(count, 0)
    }
  })

  it('cause no retry if the old invisible time ends while a new one is synced', async () => {
    const stage = await Stage.open(false)
    const [first] = (await stage.pop()) ?? []
    assert.ok(first)
    await stage.test.clock.advance(9900)
    const end = stage.slowDown(({ kind }) => kind === 'datasync', 500)
    await stage.change(first, 5000)
    end()
    await stage.test.clock.advance(1000)
    assert.deepEqual(await stage.bodies(), ['b', 'c'])
    await stage.test.clock.advance(4200)
    assert.deepEqual(await stage.bodies(), ['a'])
  })
})
