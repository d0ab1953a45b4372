import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ElectionRules } from './election-rules.ts'
import type { MemberReport } from './links/member-report.ts'
import type { Peer } from './links/peer.ts'
import { NO_POSITION } from './log/entry.ts'
import type { RaftLog } from './log/raft-log.ts'
import { NO_ROSTER, type RosterMember } from './log/roster.ts'
import { Timing } from './timing.ts'

const member = (name: string, node: number, isVoter = true): RosterMember => ({
  name,
  node,
  address: '',
  isVoter,
})
const voters = [member('n0', 1), member('n1', 2), member('n2', 3)]
const report = (node: number, index: number, more: Partial<MemberReport> = {}): Partial<MemberReport> => ({
  ...{ node, term: 5, last: { index, term: 5 }, isLeader: false },
  ...more,
})

/** Node 1 in term 5, with entries up to 10. */
function nodeWith(
  seats: readonly RosterMember[],
  reports: readonly Partial<MemberReport>[],
  { isInDoubt = false, reachesAll = true, weight = 0 },
): { elections: ElectionRules; state: RaftLog['state'] } {
  const state = {
    ...{ groupId: 'g', name: 'n0', node: 1, term: 5, vote: 0 },
    ...{ positionMin: NO_POSITION, isInDoubt, unsyncedBoot: undefined },
  }
  const roster = { ...NO_ROSTER, seats }
  const nothing = (): void => undefined
  const elections = new ElectionRules({
    log: {
      state,
      last: { index: 10, term: 5, logEnd: 0 },
      change: (changes: object) => void Object.assign(state, changes),
    },
    logger: { debug: nothing, info: nothing, warn: nothing, error: nothing },
    roster: () => roster,
    peers: () => reports.map((each) => ({ isHeard: true, report: { roster, ...each } }) as Peer),
    reachesAll: () => reachesAll,
    fitness: { weight },
    timing: new Timing(),
  })
  return { elections, state }
}

/** The index of the `positionMin` that node 1 finds; undefined while it is in doubt. */
function indexMin(
  seats: readonly RosterMember[],
  reports: readonly Partial<MemberReport>[],
  reachesAll = true,
): number | undefined {
  const { elections, state } = nodeWith(seats, reports, { isInDoubt: true, reachesAll })
  elections.tick(false)
  return state.isInDoubt ? undefined : state.positionMin.index
}

describe('a member that may have lost entries', () => {
  it('takes the end of the log of a leader, unless its term is older', () => {
    assert.equal(indexMin(voters, [report(2, 20, { isLeader: true })], false), 20)
    assert.equal(indexMin(voters, [report(2, 20, { isLeader: true, term: 4 })], false), undefined)
  })

  it('otherwise waits for all members, and takes the longest log', () => {
    assert.equal(indexMin(voters, [report(2, 20)]), undefined)
    assert.equal(indexMin(voters, [report(2, 20), report(3, 30)], false), undefined)
    assert.equal(indexMin(voters, [report(2, 20), report(3, 30)]), 30)
  })

  it('waits for a voter whose member has an empty store, until that has a seat', () => {
    const reports = [report(2, 20), report(4, 0)]
    assert.equal(indexMin(voters, reports), undefined)
    assert.equal(indexMin([...voters, member('n2', 4, false)], reports), 20)
  })

  it('ignores the log of a learner, which cannot become the leader', () => {
    assert.equal(
      indexMin([...voters, member('n3', 4, false)], [report(2, 20), report(3, 10), report(4, 30)]),
      20,
    )
  })
})

describe('a member that loads its queues', () => {
  const beside = (other: Partial<MemberReport>): ElectionRules =>
    nodeWith(voters, [{ isFit: true, ...other }], { weight: 5 }).elections

  it('leaves the election to a fit voter, but not for ever', () => {
    const elections = beside(report(2, 10))
    assert.equal(elections.mayCampaign, false)
    for (let tick = 0; tick <= new Timing().ticks(3000); tick++) elections.tick(false)
    assert.equal(elections.mayCampaign, true)
  })

  it('stands at once if the other one is behind, unfit, the lost leader or no voter', () => {
    const others = [
      report(2, 9),
      report(2, 10, { isFit: false }),
      report(2, 10, { isLeader: true }),
      report(4, 10),
    ]
    for (const other of others) assert.equal(beside(other).mayCampaign, true)
  })
})
