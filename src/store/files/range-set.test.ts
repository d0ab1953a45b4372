import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { type Range, RangeSet } from './range-set.ts'

const offsetsOf = ({ from, end }: Range): number[] =>
  Array.from({ length: end - from }, (_, index) => from + index)

describe('RangeSet', () => {
  it('behaves like a set of numbers', () => {
    const [random, set, model] = [new SeededRandom(1), new RangeSet(), new Set<number>()]
    for (let step = 0; step < 2000; step++) {
      const from = random.u32() % 60
      const range = { from, end: from + (random.u32() % 9) }
      const offsets = offsetsOf(range)
      assert.deepEqual(
        set.inside(range).flatMap(offsetsOf),
        offsets.filter((each) => model.has(each)),
      )
      assert.deepEqual(
        set.outside(range).flatMap(offsetsOf),
        offsets.filter((each) => !model.has(each)),
      )
      assert.equal(
        set.overlaps(from, range.end),
        offsets.some((each) => model.has(each)),
      )
      const change = random.u32() % 2 === 0 ? 'add' : 'delete'
      set[change](range)
      for (const offset of offsets) model[change](offset)
      assert.equal(set.size, model.size)
      assert(set.ranges.every(({ end }) => !model.has(end)))
    }
  })
})
