import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { QueueBytes } from './queue-bytes.ts'

const END = 200_000

/** The records grow along the queue, so that no sample is right. */
const bytesOf = (from: number, end: number): number => end ** 2 - from ** 2

function setUp() {
  const read = { count: 0 }
  const bytes = new QueueBytes(new VirtualClock(0), async (_, { end, from }) => {
    read.count += end - from
    return bytesOf(from, end)
  })
  return { bytes, read, queue: { maxOffset: END } as ConsumeQueue }
}

describe('QueueBytes', () => {
  it('estimates a long queue at first, becomes exact, and reads each entry once', async () => {
    const { bytes, queue, read } = setUp()
    assert.ok(Math.abs((await bytes.between(queue, 7, END)) / bytesOf(7, END) - 1) < 0.1)
    assert.ok(read.count < END / 2)
    for (let round = 0; round < 3; round++) await bytes.between(queue, 7, END)
    assert.equal(await bytes.between(queue, 7, END + 9), bytesOf(7, END + 9))
    assert.equal(read.count, END + 2)
  })

  it('finds the newest records of a size exactly, whatever it has measured before', async () => {
    const { bytes, queue } = setUp()
    for (const from of [100_000, 8, 8192, 8193, END - 1]) {
      await bytes.between(queue, from, END - 5)
      assert.equal((await bytes.newest(queue, 7, bytesOf(from, END))).from, from)
      assert.equal((await bytes.newest(queue, 7, bytesOf(from, END) + 1)).from, from - 1)
    }
  })
})
