import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isRemovedStore } from './member-problem.ts'

/** A report of node 2, or of its leader. */
function reportOf(
  index: number,
  nodes: number[],
  removed: number[] = [],
): Parameters<typeof isRemovedStore>[0] {
  const seats = nodes.map((node) => ({ node, name: `n${node}`, address: '', isVoter: true }))
  return { node: 2, last: { index, term: 1 }, roster: { seats, removed, votersAwaited: 0 } }
}

describe('a store of a Raft group', () => {
  it('is not removed while it joins', () => {
    assert.equal(isRemovedStore(reportOf(0, []), reportOf(4, [1])), false)
    assert.equal(isRemovedStore(reportOf(5, [1, 2]), reportOf(4, [1])), false)
    assert.equal(isRemovedStore(reportOf(4, [1]), reportOf(4, [1])), false)
    assert.equal(isRemovedStore(reportOf(4, [1]), undefined), false)
  })

  it('is removed if a roster says so, or if a leader that is ahead has no membership for it', () => {
    assert.equal(isRemovedStore(reportOf(9, [1, 2]), reportOf(6, [1], [2])), true)
    assert.equal(isRemovedStore(reportOf(6, [1], [2]), undefined), true)
    assert.equal(isRemovedStore(reportOf(5, [1, 2]), reportOf(6, [1])), true)
  })
})
