import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestStore, testHost, testSettings } from '../../../store/test-kit/test-store.ts'
import { RaftPersistence } from './persistence.ts'
import { SyncTimes } from './sync-times.ts'

const MIB = 1024 * 1024

describe('a member that confirms from the page cache', () => {
  it('begins a sync when more than 16 MiB wait in memory', async (t) => {
    const { host, store } = new TestStore(testHost(), testSettings({ commitLogFileBytes: 32 * MIB }))
    store.open()
    const sync = t.mock.fn(async () => void (await store.log.datasync()))
    const persistence = new RaftPersistence({
      clock: host.clock,
      log: { isDirty: true, isRosterChanging: false, write: () => store.log.writeSync(), sync },
      store,
      isLazy: true,
      syncTimes: new SyncTimes(host.clock),
      syncEnds: () => undefined,
      persisted: () => undefined,
      failed: assert.ifError,
    })
    const counts = [16 * MIB, 1].map((bytes, number) => {
      store.log.appendBytes(Buffer.alloc(bytes), 0, bytes)
      persistence.flush(number)
      return sync.mock.callCount()
    })
    assert.deepEqual(counts, [0, 1])
    await persistence.stop()
  })
})
