import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FeatureTally } from './feature-tally.ts'
import { OrderedPopQueue } from './ordered-pop-queue.ts'
import type { Popped } from './pop-client.ts'

const INVISIBLE_MS = 3_600_000

function setUp() {
  const tally = new FeatureTally('pop in order')
  const queue = new OrderedPopQueue(tally, 't/0')
  let popTimeMs = Date.now()
  let orderCount = 0
  /** Pops after the previous pop has expired. Returns a function that acknowledges offsets of this pop. */
  const pop = (...queueOffsets: number[]) => {
    popTimeMs += INVISIBLE_MS
    orderCount++
    const taken = queue.delivered(
      queueOffsets.map((queueOffset) => ({
        message: { text: String(queueOffset) },
        handle: { queueOffset, popTimeMs, invisibleMs: INVISIBLE_MS },
        orderCount,
      })) as Popped[],
    )
    return (...acked: number[]) =>
      queue.acknowledging(
        taken.filter(({ queueOffset }) => acked.includes(queueOffset)),
        popTimeMs,
      )()
  }
  return { tally, pop }
}

describe('OrderedPopQueue', () => {
  it('finds a pop that begins before the first message that is not acknowledged', () => {
    const { tally, pop } = setUp()
    pop(0, 1, 2)(0, 1)
    pop(1, 2)
    assert.equal(tally.count('duplicate'), 1)
  })

  it('expects all messages after an open one again, also if they come in several pops', () => {
    const { tally, pop } = setUp()
    pop(0, 1, 2, 3)(1, 2, 3)
    pop(0, 1)(0, 1)
    pop(2, 3)
    assert.deepEqual(tally.findings, [])
  })

  it('finds a pop that skips such messages', () => {
    const { tally, pop } = setUp()
    pop(0, 1, 2, 3)(1, 2, 3)
    pop(0, 1)(0, 1)
    pop(4)
    assert.deepEqual([tally.count('lost'), tally.count('duplicate')], [1, 0])
  })
})
