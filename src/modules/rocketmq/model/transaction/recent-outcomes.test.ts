import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { RecentOutcomes, type TransactionEndState } from './recent-outcomes.ts'

describe('Endings', () => {
  it('has exactly the last ones, however rarely it is asked', () => {
    const step = fc.tuple(fc.nat(3), fc.nat(40), fc.constantFrom('COMMITTED', 'ROLLED_BACK', 'PARKED'))
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
        const endings = new RecentOutcomes(4)
        const all = new Map<number, TransactionEndState>()
        for (const [kind, origin, ending] of steps) {
          if (kind === 0) assert.equal(endings.get(origin), new Map([...all].slice(-4)).get(origin))
          else if (!all.has(origin)) {
            all.set(origin, ending)
            endings.add(origin, ending)
          }
        }
      }),
      { numRuns: 1000 },
    )
  })
})
