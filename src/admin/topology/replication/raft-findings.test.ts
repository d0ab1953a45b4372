import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { MemberStatus, RaftStatus } from '../../../protocol/body/replication-status.ts'
import { raftFindings } from './raft-findings.ts'
import { raftGroupOf } from './raft-groups.ts'
import type { BrokerWithReport } from './replication-report.ts'

function member(number: number, given: Partial<MemberStatus> = {}): MemberStatus {
  return {
    ...{ name: `n${number}`, address: `host${number}:10911`, raftAddress: `host${number}:40911` },
    ...{ role: number === 0 ? 'LEADER' : 'FOLLOWER', term: 2, brokerId: number, processId: 7, logEnd: 9 },
    ...{ lagBytes: 0, lagMs: 0, isInSync: true, bytesPerSecond: 0, problem: '', isDiverged: false },
    ...given,
  }
}

function report(given: Partial<RaftStatus> = {}): BrokerWithReport {
  const raft: RaftStatus = {
    ...{ group: 'g', name: 'n0', leader: 'n0', term: 2, voterCount: 3, reachableCount: 3 },
    ...{ electionCount: 1, recentElectionCount: 1, members: [member(0), member(1), member(2)] },
    ...given,
  }
  const master = { masterAddress: '', masterHaAddress: '', masterReadMs: 0, masterWriteMs: 0 }
  const status = { ...master, role: 'SLAVE', self: member(0), slaves: [], copiesNeeded: 2, raft } as const
  return { cluster: 'c', brokerName: 'b', brokerId: 0, address: 'host0:10911', failure: '', status }
}

function problems(...reports: BrokerWithReport[]): string {
  const group = raftGroupOf(reports)
  assert.ok(group)
  return raftFindings(group)
    .flatMap(({ finding, todo, what }) => (todo ? [`${what}: ${finding}: ${todo}`] : []))
    .join('\n')
}

describe('The findings about a Raft group', () => {
  const down = { role: 'DOWN', isInSync: false } as const

  it('come from the leader of the highest term', () => {
    const cutOff = { reachableCount: 1, members: [member(0, down), member(1), member(2, down)] }
    assert.equal(problems(report({ ...cutOff, name: 'n1', leader: '' }), report()), '')
    assert.equal(problems(report({ ...cutOff, name: 'n1', leader: 'n1', term: 1 }), report()), '')
  })

  it('do not come from a member whose leader has stepped down', () => {
    assert.match(
      problems(report({ name: 'n2' }), report({ leader: '' })),
      /no leader, although a majority runs/,
    )
  })

  it('name a member that is down, behind or outside', () => {
    const members = [member(0), member(1, down), member(2, { isInSync: false, lagBytes: 50, lagMs: 7000 })]
    const outside = report({ name: 'n3', leader: '', term: 0, members: [member(3)] })
    const found = problems(report({ members, reachableCount: 2 }), outside)
    assert.match(found, /member n1 of b: host1:10911 is down: start it/)
    assert.doesNotMatch(found, /remove-member/)
    const alone = problems(report({ members: [member(0), member(1, down), member(2)], reachableCount: 2 }))
    assert.match(alone, /remove-member n1 --broker b/)
    assert.match(found, /member n2 of b: host2:10911 is 50 bytes and 7 s behind the leader/)
    assert.match(found, /member n3 of b: host3:10911 runs, but is not part of the group/)
  })

  it('name a missing majority, also before the leader has noticed it', () => {
    const members = [member(0), member(1, down), member(2, down)]
    for (const leader of ['', 'n0']) {
      const found = problems(report({ members, leader, reachableCount: 1 }))
      assert.match(found, /only 1 of 3 voters can be reached, and 2 are needed: .*n1 \(host1:40911\), n2/)
      assert.doesNotMatch(found, /remove-member/)
    }
  })

  it('tell a new group from one that has lost its majority', () => {
    const members = [member(0, { role: 'JOINING' }), member(1, down), member(2, down)]
    const found = problems(report({ members, leader: '', term: 0, reachableCount: 0 }))
    assert.match(found, /none of the running members has joined a group yet: start the members/)
  })

  it('name frequent elections that any member has seen', () => {
    assert.equal(problems(report({ recentElectionCount: 4 })), '')
    assert.match(problems(report(), report({ name: 'n1', recentElectionCount: 5 })), /changed 5 times/)
  })
})
