import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BatchStore } from '../test-kit/test-batches.ts'

describe('QueueReads', () => {
  it('reads entries of batches synchronously after the cache has dropped them', async () => {
    const { disk, stored } = await BatchStore.stopped(new Array<number>(20).fill(3))
    const test = new BatchStore(disk, { cacheBytesMax: 1 })
    const { queue, store } = test
    const { reads } = store.queues
    await test.finish(reads.load(queue, 0))
    // a block of the log takes their place
    store.reader.read(
      queue,
      { queueOffset: 0, countMax: 1, bytesMax: 0, filter: undefined, isWhole: true },
      3,
    )
    assert.equal(reads.find(queue, 16), false)
    assert.equal(reads.findQuickly(queue, 16), true)
    assert.equal(reads.foundSpan?.physicalOffset, stored[5]?.physicalOffset)
    await test.stop()
  })
})
