import assert from 'node:assert/strict'
import { it } from 'node:test'
import { LeaderExpiry } from './leader-expiry.ts'

it('a follower takes the expiry of its leader after the entries before it, also if it always lags', () => {
  const expiry = new LeaderExpiry()
  const endAt = (index: number, applied: number): number =>
    expiry.endFor(
      { logStart: 9000, expiredEnd: index * 100, committed: { index, term: 1, logEnd: 9000 } },
      applied,
    )
  assert.deepEqual(
    [endAt(5, 3), endAt(6, 4), endAt(7, 5), endAt(9, 7), endAt(10, 10)],
    [0, 0, 500, 700, 1000],
  )
  assert.equal(expiry.endFor(undefined, 10), 0)
  assert.equal(expiry.endFor({ logStart: 9000 }, 0), 9000)
})
