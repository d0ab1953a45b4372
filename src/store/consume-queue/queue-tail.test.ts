import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { QueueTail } from './queue-tail.ts'

/** Creates a ring that has received 300 entries from `from` on, and has dropped older ones at times. */
function filled(from: number): QueueTail {
  const tail = new QueueTail()
  tail.clear(from)
  for (let end = from; end < from + 300; end++) {
    tail.push(end, 1000 + end, 100, 7, 1)
    if (end % 23 === 0) tail.keepLast(6)
  }
  return tail
}

describe('QueueTail', () => {
  it('keeps its entries when it grows, at any position in the ring', () => {
    for (let from = 0; from < 70; from++) {
      const tail = filled(from)
      for (let index = tail.from; index < from + 300; index++)
        assert.equal(tail.recordAt(index), 1000 + index)
    }
  })
})
