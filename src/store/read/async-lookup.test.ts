import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FileSequence } from '../files/file-sequence.ts'
import { TEST_START_MS, TestStore } from '../test-kit/test-store.ts'

describe('AsyncLookup', () => {
  it('reads nothing synchronously that is far from the end of the log', async (t) => {
    const before = new TestStore()
    before.store.open()
    for (let i = 0; i < 40; i++) {
      await before.send({ topic: 'T', body: `m${i}` })
      await before.host.clock.advance(100)
    }
    await before.store.close()
    const { settings } = before.store
    const readLimits = { ...settings.readLimits, hotDistanceBytes: 0 }
    const { host, store } = new TestStore(before.host, { ...settings, readLimits })
    store.open()
    const queue = store.queues.existing('T', 0) ?? assert.fail()
    assert.equal(queue.localStart, 0)
    const syncReads = t.mock.method(FileSequence.prototype, 'readSync')
    const search = async (): Promise<void> => {
      assert.equal(await store.search.offsetByTime(queue, TEST_START_MS + 250, 'LOWER'), 3)
      assert.equal(await store.search.storedMsAt(queue, 3), TEST_START_MS + 300)
      const { physicalOffset } = (await store.search.entry(queue, 3)) ?? assert.fail()
      assert.ok((await store.search.recordAt(physicalOffset))?.includes('m3'))
      assert.equal(await store.search.recordAt(physicalOffset + 1), undefined)
    }
    await host.clock.advanceUntilSettled(search(), 1000)
    assert.equal(syncReads.mock.callCount(), 0)
    await store.close()
  })
})
