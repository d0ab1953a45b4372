import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import type { StoreSettings } from '../store/store-settings.ts'
import { TEST_START_MS, testHost } from '../store/test-kit/test-store.ts'

function opened(disk: FaultyDisk, store: Partial<StoreSettings> = {}): ModuleFixture {
  return ModuleFixture.open({ host: testHost(disk, new VirtualClock(TEST_START_MS)), store })
}

function newDisk(): FaultyDisk {
  return new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
}

// problems reported by users of RocketMQ; docs/operations/reliability.md lists the resulting rules and their
// tests
describe('A broker in the situation of a RocketMQ issue', () => {
  it('apache/rocketmq#1094, #1440, #7790, #9711: loses no committed offset in a kill, whenever the files were written [sweep]', async () => {
    let disk = newDisk()
    let test = opened(disk)
    test.topic('orders', 1)
    for (let i = 0; i < 40; i++) await test.send({ topic: 'orders' })
    for (let offset = 1; offset <= 40; offset++) {
      test.broker.offsets.of('billing', 'orders').commit(0, offset)
      // the response is sent at the end of this turn; the file is written every five seconds
      await test.clock.settle()
      if (offset % 3 === 0) await test.clock.advance(1700)
      disk = disk.afterProcessKill()
      test = opened(disk)
      assert.equal(test.broker.offsets.of('billing', 'orders').get(0), offset)
    }
    // only an explicit reset may decrease the offset
    test.broker.offsets.reset('billing', 'orders', 0, 7)
    await test.clock.settle()
    assert.equal(opened(disk.afterProcessKill()).broker.offsets.of('billing', 'orders').get(0), 7)
  })

  it('alibaba/RocketMQ#210, apache/rocketmq#351, #395: corrects an offset out of range to the bounds of the queue, counts it, and commits nothing', async () => {
    const test = opened(newDisk())
    test.topic('orders', 1)
    for (let i = 0; i < 100; i++) await test.send({ topic: 'orders', body: 'x'.repeat(100) })
    await test.clock.advance(11_000)
    test.clock.pass(80 * 3_600_000)
    await test.broker.store.deleteExpired()
    const { localStart, maxOffset } = test.broker.store.queues.existing('orders', 0) ?? {}
    assert.ok(localStart !== undefined && localStart > 0 && localStart < 100)
    const offsets = test.broker.offsets.of('billing', 'orders')
    const { reader } = test.broker.store
    for (const [asked, committed, answered] of [
      [0, localStart - 1, localStart],
      [maxOffset, 42, maxOffset],
      [5000, 42, maxOffset],
    ] as const) {
      offsets.commit(0, committed)
      assert.equal(test.pull('billing', 'orders', 0, asked ?? -1), 0)
      assert.equal(reader.nextBeginOffset, answered)
      assert.equal(offsets.get(0), committed)
    }
    assert.equal(offsets.outOfRangeCount, 2, 'a pull at the end waits')
    await test.close()
  })

  it('apache/rocketmq#2709, #4425: refuses messages as busy while the disk is slow, and accepts them again afterwards [sweep]', async () => {
    const disk = newDisk()
    const test = opened(disk, { commitLogFileBytes: 4 * 1024 * 1024 })
    test.topic('orders', 1)
    let release = (): void => undefined
    const isReleased = new Promise<void>((resolve) => {
      release = resolve
    })
    const end = disk.delay(
      (op) => op.kind === 'write' && op.path.includes('commitlog'),
      () => isReleased,
    )
    const body = Buffer.alloc(500_000)
    // larger writes are asynchronous, and the disk hangs; further messages stay in memory
    let taken = 0
    const put = (): void => {
      test.put({ topic: 'orders', body })
      taken++
    }
    put()
    await test.clock.settle()
    assert.throws(
      () => {
        for (;;) put()
      },
      { kind: 'busy' },
    )
    assert.ok(taken * body.length < 70 * 1024 * 1024, `${taken} messages in memory`)
    // small messages of others have a reserve
    test.put({ topic: 'orders', body: 'small' })
    end()
    release()
    await test.clock.advance(100)
    await test.send({ topic: 'orders', body: 'last' })
    assert.equal((await test.bodies('orders')).length, taken + 2)
    await test.close()
  })
})
