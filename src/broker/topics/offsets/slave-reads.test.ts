import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testHost } from '../../../store/test-kit/test-store.ts'
import { SlaveReads } from './slave-reads.ts'

const queue = { group: 'billing', topic: 'orders', queueId: 0 }

describe('SlaveReads', () => {
  it('joins reads without a gap, and forgets what was before one', () => {
    const reads = new SlaveReads(testHost().clock)
    reads.begin()
    reads.served(queue, { from: 3, to: 5 })
    reads.served(queue, { from: 5, to: 9 })
    reads.served(queue, { from: 4, to: 6 })
    assert.deepEqual(reads.rangeOf(queue), { from: 3, to: 9 })
    reads.served(queue, { from: 12, to: 13 })
    assert.deepEqual(reads.rangeOf(queue), { from: 12, to: 13 })
    assert.equal(reads.rangeOf({ ...queue, queueId: 1 }), undefined)
  })

  it('notes nothing without a new master, or after five minutes', async () => {
    const clock = testHost().clock
    const reads = new SlaveReads(clock)
    assert.equal(reads.isRecording, false)
    reads.begin()
    reads.served(queue, { from: 3, to: 5 })
    assert.equal(reads.isRecording, true)
    await clock.advance(300_001)
    assert.equal(reads.isRecording, false)
    assert.equal(reads.rangeOf(queue), undefined)
  })
})
