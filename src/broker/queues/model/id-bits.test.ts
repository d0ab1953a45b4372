import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { IdBits } from './id-bits.ts'
import { NO_ID, rangesOf } from './id-ranges.ts'

describe('IdBits', () => {
  for (const range of [100, 30_000])
    it(`behaves like a set of ${range} ids`, () => {
      const random = new SeededRandom(range)
      const [bits, model] = [new IdBits(), new Set<number>()]
      for (let step = 0; step < 4000; step++) {
        const id = 2 ** 40 + (random.u32() % range)
        if (step < 3000 && step % 3 === 0) assert.equal(bits.delete(id), model.delete(id))
        else {
          bits.add(id)
          model.add(id)
        }
      }
      const ids = [...model].sort((one, other) => one - other)
      assert.deepEqual([bits.count, bits.ranges()], [ids.length, rangesOf(ids)])
      for (const [at, id] of ids.entries()) {
        assert.equal(bits.nextFrom(id + 1), ids[at + 1] ?? NO_ID)
        assert.ok(bits.delete(id))
        assert.equal(bits.nextFrom(0), ids[at + 1] ?? NO_ID)
      }
    })
})
