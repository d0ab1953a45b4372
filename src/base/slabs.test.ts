import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from './host/simulated/seeded-random.ts'
import { SLAB_BYTES, SlabAllocator } from './slabs.ts'

describe('Slabs', () => {
  it('never lends a byte twice, and joins all gaps again', () => {
    const random = new SeededRandom(1)
    const slabs = new SlabAllocator(() => undefined)
    const first = slabs.take(100_000)
    const lent = [first]
    for (let step = 0; step < 2000; step++) {
      if (lent.length > 20) slabs.release(lent.splice(random.u32() % lent.length, 1)[0] as Buffer)
      const bytes = 1 + (random.u32() % 5_000_000)
      const taken = slabs.take(bytes)
      assert.equal(taken.length, bytes)
      for (const { buffer, byteOffset, length } of lent) {
        const isApart = byteOffset + length <= taken.byteOffset || taken.byteOffset + bytes <= byteOffset
        assert(buffer !== taken.buffer || isApart)
      }
      lent.push(taken)
    }
    for (const buffer of lent) slabs.release(buffer)
    assert(slabs.take(SLAB_BYTES).buffer === first.buffer)
  })

  it('asks for a garbage collection when a slab other than the first is empty', () => {
    let count = 0
    const slabs = new SlabAllocator(() => count++)
    const [first, second] = [slabs.take(SLAB_BYTES), slabs.take(SLAB_BYTES)]
    assert.deepEqual([slabs.isFleeting(first), slabs.isFleeting(second)], [false, true])
    slabs.release(first)
    assert.equal(count, 0)
    slabs.release(second)
    assert.equal(count, 1)
  })
})
