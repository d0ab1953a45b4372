import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../store/test-kit/test-store.ts'
import { BrokerFixture } from './test-kit/broker-fixture.ts'

const CONFIG = '/store/config'

/** Copies settings, groups and offsets of a store to another one, by default a new one, without its messages. */
function withConfigOf(
  from: MemoryDisk,
  disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) }),
): MemoryDisk {
  disk.mkdirSync(CONFIG)
  for (const name of from.listSync(CONFIG)) {
    const content = readFile(from, `${CONFIG}/${name}`)
    if (content) replaceFileSync(disk, `${CONFIG}/${name}`, content)
  }
  return disk
}

describe('A store whose settings were copied without messages', () => {
  it('delivers all new messages to its groups, including delayed ones', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const first = new MemoryDisk({ clock })
    const before = BrokerFixture.open({ host: testHost(first, clock) })
    before.topic('orders', 1)
    for (let i = 0; i < 5; i++) await before.send({ topic: 'orders', properties: { DELAY: '1' } })
    await clock.advance(2000)
    before.broker.offsets.of('shop', 'orders').commit(0, 5)
    await clock.advance(6000)
    await clock.advanceUntilSettled(before.broker.close(), 60_000)

    const disk = withConfigOf(first)
    const nextClock = new VirtualClock(TEST_START_MS)
    const after = BrokerFixture.open({ host: testHost(disk, nextClock) })
    assert.equal(after.broker.offsets.find('shop', 'orders')?.get(0), 0)
    await after.send({ topic: 'orders', properties: { DELAY: '1' } })
    await nextClock.advance(2000)
    assert.equal((await after.messages('orders')).length, 1)
    await nextClock.advanceUntilSettled(after.broker.close(), 60_000)
  })

  it('delivers all new messages to its groups, even if it has older messages of its own', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const storeWith = async (topic: string, count: number): Promise<MemoryDisk> => {
      const disk = new MemoryDisk({ clock })
      const test = BrokerFixture.open({ host: testHost(disk, clock) })
      test.topic(topic, 1)
      for (let i = 0; i < count; i++) await test.send({ topic })
      test.broker.offsets.of('shop', topic).commit(0, count)
      await clock.advance(6000)
      await clock.advanceUntilSettled(test.broker.close(), 60_000)
      return disk
    }
    const newer = await storeWith('orders', 9)
    for (const [topic, end] of [
      ['bills', 0],
      ['orders', 3],
    ] as const) {
      const disk = withConfigOf(newer, await storeWith(topic, 3))
      const after = BrokerFixture.open({ host: testHost(disk, clock) })
      assert.equal(after.broker.offsets.find('shop', 'orders')?.get(0), end)
      await after.send({ topic: 'orders' })
      assert.equal(after.broker.store.queues.existing('orders', 0)?.maxOffset, end + 1)
      await clock.advanceUntilSettled(after.broker.close(), 60_000)
    }
  })
})
