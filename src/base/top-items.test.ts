import assert from 'node:assert/strict'
import { it } from 'node:test'
import fc from 'fast-check'
import { TopItems } from './top-items.ts'

it('TopItems has the first items of a stable sort, without those of rank 0', () => {
  fc.assert(
    fc.property(
      fc.array(fc.nat(9), { maxLength: 60, size: 'max' }),
      fc.integer({ min: 1, max: 8 }),
      (ranks, countMax) => {
        const items = ranks.map((rank, index) => ({ rank, index }))
        const top = new TopItems<(typeof items)[number]>(countMax, ({ rank }) => rank)
        for (const item of items) top.add(item)
        const sorted = items.filter(({ rank }) => rank > 0).sort((one, other) => other.rank - one.rank)
        assert.deepEqual(top.items, sorted.slice(0, countMax))
      },
    ),
  )
})
