import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isQuorumWithoutSelf, type PeerStatus } from './spare-member.ts'

const seats = [1, 2, 3].map((node) => ({ name: `n${node}`, node, address: '', isVoter: true }))
const roster = { seats, votersAwaited: 0, removed: [] }

function other(node: number, changes: Partial<PeerStatus['report']> = {}): PeerStatus {
  const state = { isCopying: false, isFull: false, lacksData: false }
  return { isHeard: true, report: { node, roster, isServing: node === 1, ...state, ...changes } }
}

describe('isSpare', () => {
  it('is true if the others are a complete majority', () => {
    assert.ok(isQuorumWithoutSelf([other(1), other(2)]))
  })

  it('is false if the majority needs this member', () => {
    const faults = [{ isCopying: true }, { isFull: true }, { lacksData: true }]
    const useless = [other(4), { ...other(2), isHeard: false }, ...faults.map((each) => other(2, each))]
    for (const second of useless) assert.ok(!isQuorumWithoutSelf([other(1), second]))
  })

  it('is false without another leader, and while a new group waits for its voters', () => {
    assert.ok(!isQuorumWithoutSelf([other(2), other(3)]))
    assert.ok(!isQuorumWithoutSelf([other(1, { roster: { ...roster, votersAwaited: 4 } }), other(2)]))
  })
})
