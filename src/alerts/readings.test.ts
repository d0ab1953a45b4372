import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { summariesSeenBy } from '../admin/reports/broker-summaries.ts'
import type { Alert } from '../protocol/body/alerts.ts'
import {
  type MemberStatus,
  NO_MASTER,
  NO_REPLICA,
  type ReplicaStatus,
  type ReplicationStatus,
} from '../protocol/body/replication-status.ts'
import type { GroupReport } from '../protocol/body/reports.ts'
import { ownReadings, replicaReadings } from './broker-readings.ts'
import { groupReadings } from './group-readings.ts'
import type { AlertReading } from './reading.ts'

const broker = { cluster: 'shop', brokerName: 'a', brokerId: 0, address: 'master:1' }

const OWN_LIMITS = { alertDiskPercent: 80, alertUploadLagMs: 60_000 }

/** The readings that are not fine. */
function shown(readings: readonly AlertReading[]): string[] {
  return readings.flatMap(({ kind, state, subject }) => {
    if (typeof state === 'string') return state === 'fine' ? [] : `${kind} ${subject} ?`
    return [kind, subject, state.value, state.limit, state.unit]
      .filter((each) => each !== undefined)
      .join(' ')
  })
}

function seen(
  given: Partial<ReplicationStatus>,
  info: Record<string, string> = {},
): ReturnType<typeof summariesSeenBy> {
  const status = {
    ...NO_MASTER,
    role: 'ASYNC_MASTER',
    self: NO_REPLICA,
    slaves: [],
    copiesNeeded: 1,
    ...given,
  } as const
  return summariesSeenBy({ ...broker, status, failure: '' }, new Map(Object.entries(info)))
}

describe('the readings of a group', () => {
  const limits = { alertBacklogMessages: 100, alertBacklogAgeMs: 60_000, alertDeadLetters: 1 }
  const read = (lag: number, ageMs: number, more: Partial<GroupReport> = {}, own = limits): string[] => {
    const report: GroupReport = {
      ...{ group: 'g', isEnabled: true, isBroadcasting: false, outPerSecond: 0, inFlight: 0 },
      ...{ deadLetters: 0, deadLettersOpen: 0, queues: [], members: undefined, contradictions: [] },
      topics: [{ topic: 'orders', lag, ageMs, stalledMs: 0 }],
      ...more,
    }
    return shown(groupReadings(broker, report, own))
  }

  it('have a backlog by messages or by age, which is fine again below 80 % of both limits', () => {
    assert.deepEqual(read(100, 0), ['backlog g 100 100 messages'])
    assert.deepEqual(read(1, 61_000), ['backlog g 61 60 seconds'])
    assert.deepEqual([read(80, 0), read(1, 48_000), read(79, 47_999)], [['backlog g ?'], ['backlog g ?'], []])
    assert.deepEqual(read(1e9, 1e9, {}, { ...limits, alertBacklogMessages: 0, alertBacklogAgeMs: 0 }), [])
  })

  it('miss members only if messages wait for a group that may consume', () => {
    const retries = [{ topic: '%RETRY%g', lag: 2, ageMs: 0, stalledMs: 0 }]
    assert.deepEqual(read(3, 0, { members: [] }), ['noMembers g 3 1 messages'])
    assert.deepEqual(read(0, 0, { members: [], topics: retries }), ['noMembers g 2 1 messages'])
    assert.deepEqual([read(0, 0, { members: [] }), read(3, 0, { members: [], isEnabled: false })], [[], []])
  })

  it('count the dead letters that were not sent again', () => {
    assert.deepEqual(read(0, 0, { deadLetters: 9, deadLettersOpen: 2 }), ['deadLetters g 2 1 messages'])
    assert.deepEqual(read(0, 0, { deadLetters: 9 }), [])
  })
})

describe('the readings of a broker', () => {
  const about = { severity: 'warning', finding: '', command: '', sinceMs: 0, isSent: true } as const

  it('have a margin below the limit of the disk, and keep the subject of an open alert', () => {
    const read = (commitLogDiskRatio: string, open: Alert[] = []): string[] =>
      shown(ownReadings(seen({}, { commitLogDiskRatio }).self, OWN_LIMITS, open))
    assert.deepEqual(
      ['0.8', '0.77', '0.76'].flatMap((ratio) => read(ratio)),
      ['disk master:1 80 80 percent', 'disk master:1 ?'],
    )
    assert.deepEqual(read('0.9', [{ ...about, kind: 'disk', subject: 'old:1' }]), [
      'disk old:1 90 80 percent',
    ])
  })

  it('have a late, failing or damaged bucket, but not a disk that is filled on purpose', () => {
    const tier = { tierUrl: 's3://b/a', tierIsOn: 'true', tierIntervalMs: '10000', tierDiskPercent: '85' }
    const kinds = (info: Record<string, string>, alertUploadLagMs = 60_000): string =>
      shown(ownReadings(seen({}, { ...tier, ...info }).self, { ...OWN_LIMITS, alertUploadLagMs }, []))
        .map((text) => text.split(' ')[0])
        .join()
    assert.equal(kinds({ tierLagMs: '59999', commitLogDiskRatio: '0.85' }), '')
    assert.equal(kinds({ tierLagMs: '60000', commitLogDiskRatio: '0.86' }), 'disk,tieredStorage')
    assert.equal(kinds({ tierLagMs: '60000' }, 0), '')
    assert.equal(kinds({ tierLagMs: '29999' }, 1), '')
    assert.equal(kinds({ tierLagMs: '30000' }, 1), 'tieredStorage')
    assert.equal(kinds({ tierProblem: 'denied', commitLogDiskRatio: '0.85' }, 0), 'disk,tieredStorage')
    assert.equal(kinds({ tierDamagedObjects: '1' }), 'damagedObjects')
  })

  it('have a store that refuses messages, also at a slave', () => {
    const { self } = seen({ role: 'SLAVE' }, { messagesRefused: 'the disk is full' })
    assert.deepEqual(shown(ownReadings(self, OWN_LIMITS, [])), ['refusesMessages master:1'])
  })

  it('tell slaves that are behind from those that are down', () => {
    const slave: ReplicaStatus = {
      ...NO_REPLICA,
      address: 'slave:1',
      brokerId: 1,
      isInSync: true,
      lagBytes: 50,
    }
    const read = (more: Partial<ReplicaStatus>): string[] =>
      shown(replicaReadings(seen({ slaves: [{ ...slave, ...more }] }).all, []))
    assert.deepEqual(read({}), [])
    assert.deepEqual(read({ isInSync: false }), ['replicaBehind slave:1 50 bytes'])
    assert.deepEqual(read({ isInSync: false, brokerId: -1, address: 'plain:50123' }), [
      'replicaBehind plain 50 bytes',
    ])
    assert.deepEqual(read({ isInSync: false, problem: 'it is gone' }), [
      'brokerDown slave:1',
      'replicaBehind slave:1 ?',
    ])
  })

  it('wait for a slave that a restarted master does not list, until another one has its id', () => {
    const open = [{ ...about, kind: 'brokerDown', subject: 'slave:1', slaveId: 1 }]
    const other = { ...NO_REPLICA, address: 'other:1', brokerId: 1, isInSync: true }
    assert.deepEqual(shown(replicaReadings(seen({}).all, open)), [
      'brokerDown slave:1 ?',
      'replicaBehind slave:1 ?',
    ])
    assert.deepEqual(shown(replicaReadings(seen({ slaves: [other] }).all, open)), [])
  })

  it('let only the first running member report that there is no leader', () => {
    const members = (['DOWN', 'FOLLOWER', 'FOLLOWER', 'DOWN', 'DOWN'] as const).map(
      (role, index): MemberStatus => ({ ...NO_REPLICA, name: `n${index}`, raftAddress: '', role, term: 1 }),
    )
    const counts = { term: 1, voterCount: 5, reachableCount: 2, electionCount: 0, recentElectionCount: 0 }
    const read = (name: string): string[] => {
      const raft = { ...counts, group: 'a', name, leader: '', members }
      return shown(ownReadings(seen({ role: 'SLAVE', raft }).self, OWN_LIMITS, []))
    }
    assert.deepEqual([read('n1'), read('n2')], [['noMaster a'], ['noMaster a ?']])
  })
})
