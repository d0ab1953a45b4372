import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { BrokerFixture, TEST_START_MS, testHost } from '../../test-kit/broker-fixture.ts'

function opened(t: TestContext) {
  const disk = new FaultyDisk({ clock: { nowMs: () => TEST_START_MS } })
  const test = BrokerFixture.open({ host: testHost(disk) })
  t.after(() => test.close())
  const { broker, clock } = test
  test.topic('orders', 1)
  const sync = () => clock.advanceUntilSettled(broker.lifecycle.syncAllTables(1000), 2000)
  const after = (delayMs: number) => new Promise<void>((resolve) => clock.after(delayMs, resolve))
  return { after, broker, clock, disk, sync }
}

describe('syncAllTables', () => {
  it('waits for the journal of a Raft group, within its time', async (t) => {
    const { after, broker, sync } = opened(t)
    Object.assign(broker, { replication: { committed: async () => undefined } })
    for (const syncMs of [500, 1500]) {
      broker.store.copyRule = { waits: true, stored: () => undefined, whenKept: () => after(syncMs) }
      assert.equal(await sync(), syncMs < 1000)
    }
  })

  for (const hasFailed of [false, true])
    it(
      hasFailed ? 'waits for the checkpoint after a failed write' : 'does not wait for a usual checkpoint',
      async (t) => {
        const { after, broker, clock, disk, sync } = opened(t)
        await clock.advance(100)
        const written = after(8000)
        disk.slowDown(
          ({ kind, path }) => kind === 'datasync' && path.includes('/config/'),
          () => written,
        )
        const free = disk.fail(({ kind }) => hasFailed && kind === 'write', 'ENOSPC')
        broker.offsets.of('billing', 'orders').commit(0, 0)
        await clock.advance(100)
        free()
        await clock.advance(5500)
        const isStored = await sync()
        await clock.advance(3000)
        assert.deepEqual([isStored, await sync()], [!hasFailed, true])
      },
    )
})
