import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Roster, RosterMember } from '../log/roster.ts'
import { type ConnectedMember, nextRosterChange, removalChange } from './membership.ts'

const member = (name: string, node: number, isVoter = true): RosterMember => ({
  name,
  node,
  address: `${name}:1`,
  isVoter,
})

function running(name: string, node: number, index = 0): ConnectedMember {
  return { name, address: `${name}:1`, report: { node, last: { index, term: index } } }
}

const three: Roster = {
  seats: [member('n0', 1), member('n1', 2), member('n2', 3)],
  votersAwaited: 0,
  removed: [],
}

/** Makes changes until there are no more. */
function follow(
  from: Roster,
  present: readonly ConnectedMember[],
  caughtUp: readonly number[],
): { steps: string[]; roster: Roster } {
  const steps: string[] = []
  let roster = from
  while (steps.length < 10) {
    const next = nextRosterChange(roster, present, (node) => caughtUp.includes(node))
    if (!next) break
    steps.push(`${next.change.kind} ${next.change.node}`)
    roster = next.roster
  }
  return { steps, roster }
}

describe('the leader of a Raft group', () => {
  it('keeps members that are down, and does not take a removed store back', () => {
    assert.deepEqual(follow(three, [running('n0', 1, 5), running('n3', 4, 5)], [1, 4]).steps, [])
  })

  it('lets an empty store vote only when it has caught up', () => {
    assert.deepEqual(follow(three, [running('n3', 4)], []).steps, ['addLearner 4'])
    assert.deepEqual(follow(three, [running('n3', 4)], [4]).steps, ['addLearner 4', 'addVoter 4'])
  })

  it('removes the former store of a member only when the new one votes', () => {
    assert.deepEqual(follow(three, [running('n1', 4)], []).steps, ['addLearner 4'])
    const { roster, steps } = follow(three, [running('n1', 4)], [4])
    assert.deepEqual(steps, ['addLearner 4', 'addVoter 4', 'remove 2'])
    assert.deepEqual(roster.seats, [member('n0', 1), member('n2', 3), member('n1', 4)])
  })

  it('forgets a store that was emptied again before it had caught up', () => {
    const copying = { ...three, seats: [...three.seats, member('n1', 4, false)] }
    assert.deepEqual(follow(copying, [running('n1', 5)], []).steps, ['addLearner 5', 'remove 4'])
  })

  it('does not take a store back that was removed while it copied', () => {
    const learner = member('n3', 4, false)
    const { roster } = removalChange({ ...three, seats: [...three.seats, learner] }, learner)
    assert.deepEqual(follow(roster, [running('n3', 4)], []).steps, [])
  })

  it('notes a new address, and keeps the vote', () => {
    const { roster } = follow(three, [{ ...running('n1', 2, 5), address: 'new:2' }], [])
    assert.deepEqual(roster.seats[1], { ...member('n1', 2), address: 'new:2' })
  })

  it('awaits the first voters of a new group, and does not count learners', () => {
    const founded = { seats: [member('n0', 1)], votersAwaited: 2, removed: [] }
    assert.equal(follow(founded, [running('n1', 2), running('n2', 3)], []).roster.votersAwaited, 2)
    assert.equal(follow(founded, [running('n1', 2)], [2]).roster.votersAwaited, 0)
  })
})
