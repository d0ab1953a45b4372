import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import { type FoundingCandidate, nextBootstrapStep } from './founding.ts'

const EMPTY: FoundingCandidate = {
  standing: 'new',
  peers: ['n0', 'n1', 'n2'],
  hasTables: false,
  logEnd: 0,
  isLeader: false,
  groupId: '',
  features: FIRST_LEVEL,
}

type Members = Readonly<Record<string, Partial<FoundingCandidate>>>

/** What a member does: `found`, `join <group>`, or why it waits. */
function stepOf(name: string, members: Members): string {
  const others = new Map(Object.entries(members).map(([each, given]) => [each, { ...EMPTY, ...given }]))
  others.delete(name)
  const step = nextBootstrapStep(name, { ...EMPTY, ...members[name] }, others)
  if (step.kind === 'wait') return step.problem
  return step.kind === 'join' ? `join ${step.leader.groupId}` : 'found'
}

function foundersOf(members: Members): string[] {
  return Object.keys(members).filter((name) => stepOf(name, members) === 'found')
}

describe('a new Raft group', () => {
  it('is begun by one member: that with messages, else one with tables, else the first', () => {
    assert.deepEqual(foundersOf({ n2: {}, n1: {}, n0: {} }), ['n0'])
    assert.deepEqual(foundersOf({ n2: { hasTables: true }, n1: { hasTables: true }, n0: {} }), ['n1'])
    assert.deepEqual(foundersOf({ n0: { hasTables: true }, n1: {}, n2: { logEnd: 1 } }), ['n2'])
    assert.deepEqual(foundersOf({ n0: { peers: ['n0'] } }), ['n0'])
  })

  const waits: [Members, RegExp][] = [
    [{ n0: {}, n1: {} }, /Start n2/],
    [{ n0: { logEnd: 1 }, n1: {}, n2: { logEnd: 1 } }, /n0 and n2 have messages/],
    [{ n0: {}, n1: {}, n2: { peers: ['n2', 'n1'] } }, /the same members in each dLegerPeers/],
  ]
  for (const [members, problem] of waits)
    it(`is begun by nobody: ${problem.source}`, () => {
      assert.deepEqual(foundersOf(members), [])
      assert.match(stepOf('n0', members), problem)
    })

  it('is not begun a second time while a member of the first one has no leader', () => {
    for (const standing of ['running', 'paused', 'damaged'] as const)
      assert.match(stepOf('n0', { n1: {}, n2: { standing } }), /has no leader/)
  })

  it('is joined by an empty store, but not by one with messages', () => {
    const n2 = { standing: 'running', isLeader: true, groupId: 'g' } as const
    assert.equal(stepOf('n0', { n2 }), 'join g')
    assert.match(stepOf('n0', { n0: { logEnd: 1 }, n2 }), /the group exists already/)
  })
})
