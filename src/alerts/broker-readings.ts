import { hasLeader, noLeaderReason } from '../admin/cluster/raft-leader.ts'
import {
  downProblems,
  machineProblems,
  replicaProblems,
  replicationOf,
  storeProblems,
  tierProblems,
} from '../admin/reports/broker-problems.ts'
import type { BrokerSummary } from '../admin/reports/broker-summaries.ts'
import type { Problem } from '../admin/reports/problem.ts'
import { hostOf } from '../admin/topology/replication/slave-entries.ts'
import type { Alert, AlertKind } from '../protocol/body/alerts.ts'
import { isMemberUp, type RaftStatus } from '../protocol/body/replication-status.ts'
import type { AlertSettings } from './alert-settings.ts'
import type { AlertReading, Finding } from './reading.ts'

/** A disk alert ends when usage is more than this many percentage points below the limit. */
const DISK_HYSTERESIS_PERCENT = 3

const LOCAL_ALERT_KINDS = [
  'damage',
  'memory',
  'slowDisk',
  'wrongClock',
  'tieredStorage',
  'damagedObjects',
  'certificates',
  'identityProvider',
] as const
const REPLICA_KINDS = ['brokerDown', 'replicaBehind'] as const

/**
 * Returns the readings about this broker's own health, in any role.
 * @param open its own open alerts, which keep their subject if the broker restarts at another address
 */
export function ownReadings(
  self: BrokerSummary,
  {
    alertDiskPercent: diskLimit,
    alertUploadLagMs,
  }: Pick<AlertSettings, 'alertDiskPercent' | 'alertUploadLagMs'>,
  open: readonly Alert[],
): AlertReading[] {
  const subjectFor = (kind: AlertKind): string =>
    open.find((alert) => alert.kind === kind)?.subject ?? subjectOf(self)
  const problems = [
    ...storeProblems(self, diskLimit - DISK_HYSTERESIS_PERCENT),
    ...machineProblems(self),
    ...tierProblems(self, alertUploadLagMs),
  ]
  const refusal = problems.find(({ kind }) => kind === 'refusesMessages')
  const disk = problems.find(({ kind }) => kind === 'disk')
  const { brokerName, raft } = self.group
  return [
    { kind: 'noMaster', subject: brokerName, state: raft ? leaderState(brokerName, raft) : 'fine' },
    {
      kind: 'refusesMessages',
      subject: subjectFor('refusesMessages'),
      state: refusal ? findingOf(refusal) : 'fine',
    },
    { kind: 'disk', subject: subjectFor('disk'), state: diskState(disk, diskLimit) },
    ...LOCAL_ALERT_KINDS.map((kind): AlertReading => {
      const problem = problems.find((each) => each.kind === kind)
      return { kind, subject: subjectFor(kind), state: problem ? findingOf(problem) : 'fine' }
    }),
  ]
}

function diskState(problem: Problem | undefined, limit: number): AlertReading['state'] {
  if (!problem || limit === 0) return 'fine'
  const { count: value = 0 } = problem
  return value < limit ? 'undecided' : { ...findingOf(problem), value, limit, unit: 'percent' }
}

/** Checks for a missing Raft leader. Of the members that reach each other, only the first one reports it. */
function leaderState(brokerName: string, raft: RaftStatus): AlertReading['state'] {
  // If a leader exists, that leader reports the members that it cannot reach.
  if (hasLeader(raft) || raft.unreachedLeader) return 'fine'
  if ((raft.members.find(isMemberUp)?.name ?? raft.name) !== raft.name) return 'undecided'
  const finding = `Member ${raft.name} of ${brokerName} has ${noLeaderReason(raft)}.`
  return { severity: 'critical', finding, command: replicationOf(brokerName) }
}

/**
 * Returns the readings of a master or leader about its replicas.
 * @param all this broker and its replicas
 * @param open the open alerts of the replicated table
 */
export function replicaReadings(all: readonly BrokerSummary[], open: readonly Alert[]): AlertReading[] {
  const readings = all.flatMap((replica): AlertReading[] => {
    const subject = subjectOf(replica)
    const slaveId = replica.member === undefined ? replica.id : undefined
    const [[down], [behind]] = [downProblems(replica, true), replicaProblems(replica)]
    const lag = behind?.count ? { value: behind.count, unit: 'bytes' } : {}
    const notBehind = down ? 'undecided' : 'fine'
    return [
      { kind: 'brokerDown', subject, state: down ? { ...findingOf(down), slaveId } : 'fine' },
      {
        kind: 'replicaBehind',
        subject,
        state: behind ? { ...findingOf(behind), ...lag, slaveId } : notBehind,
      },
    ]
  })
  // Keep the alerts of unlisted slaves open: a restarted master lists a slave only after it has reconnected.
  const awaited = open.filter(
    ({ slaveId, subject }) =>
      slaveId !== undefined && all.every((each) => each.id !== slaveId && subjectOf(each) !== subject),
  )
  return [
    ...readings,
    ...awaited.flatMap(({ subject }) =>
      REPLICA_KINDS.map((kind): AlertReading => ({ kind, subject, state: 'undecided' })),
    ),
  ]
}

/** Returns a replica's name in alerts. A RocketMQ slave is named by host only, as its connection's port changes. */
function subjectOf({ address = '', id, isUp, member }: BrokerSummary): string {
  return member ?? (id === undefined && isUp ? hostOf(address) : address)
}

function findingOf({ command, finding, severity }: Problem): Finding {
  return { severity, finding, command }
}
