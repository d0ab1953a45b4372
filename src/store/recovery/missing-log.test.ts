import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

describe('The missing oldest log file of a replica above diskSpaceCleanForciblyRatio', () => {
  for (const isCleanForciblyEnabled of ['auto', false, true] as const)
    it(`is repaired unless the store deletes for space: ${isCleanForciblyEnabled}`, async () => {
      const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
      const first = new TestStore(testHost(disk))
      first.store.open()
      for (let i = 0; i < 100; i++) await first.send({ topic: 'T' })
      await first.store.close()
      disk.unlinkSync(`/store/commitlog/${'0'.repeat(20)}`)
      disk.capacityBytes = 1024 ** 3
      const retention = { ...testSettings().retention, cleanForciblyRatio: 0, isCleanForciblyEnabled }
      const { store } = new TestStore(testHost(disk), testSettings({ retention }))
      store.damage.hasReplicas = () => true
      store.open()
      assert.deepEqual(
        [store.log.minOffset, store.damage.waiting.overlaps(0, 1)],
        isCleanForciblyEnabled === true ? [4096, false] : [0, true],
      )
    })
})
