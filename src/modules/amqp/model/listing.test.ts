import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { pageOf } from './listing.ts'

describe('pageOf', () => {
  it('equals a filter, a stable sort and a slice', async () => {
    const [clock, random] = [new VirtualClock(0), new SeededRandom(1)]
    const items = Array.from({ length: 12_000 }, () => random.u32())
    const keyOf = (item: number): number => item % 500
    const matches = (item: number): boolean => item % 7 > 0
    for (const [skip, countMax, sign] of [
      [0, 10, 1],
      [3000, 100, -1],
      [0, Number.POSITIVE_INFINITY, 1],
      [20_000, 5, 1],
    ] as const) {
      const all = items.filter(matches).sort((a, b) => sign * (keyOf(a) - keyOf(b)))
      const page = pageOf(clock, items, { keyOf, matches, skip, countMax, isReversed: sign < 0 })
      assert.deepEqual(await clock.advanceUntilSettled(page, 1000), {
        items: all.slice(skip, skip + countMax),
        matchCount: all.length,
        totalCount: items.length,
      })
    }
  })
})
