import { hasLeader, withoutLeader } from '../admin/cluster/raft-leader.ts'
import {
  copyProblems,
  downProblems,
  machineProblems,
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
import type { Finding, Reading } from './reading.ts'

/** A disk is fine again when it is more than so many percentage points below its limit. */
const DISK_MARGIN = 3

const OWN_KINDS = [
  'damage',
  'memory',
  'slowDisk',
  'wrongClock',
  'tieredStorage',
  'damagedObjects',
  'certificates',
] as const
const REPLICA_KINDS = ['brokerDown', 'replicaBehind'] as const

/**
 * The readings of this broker itself, whatever its role is.
 * @param open its own alerts. They keep their subject if the broker starts with another address
 */
export function ownReadings(
  self: BrokerSummary,
  {
    alertDiskPercent: diskLimit,
    alertUploadLagMs,
  }: Pick<AlertSettings, 'alertDiskPercent' | 'alertUploadLagMs'>,
  open: readonly Alert[],
): Reading[] {
  const subjectFor = (kind: AlertKind): string =>
    open.find((alert) => alert.kind === kind)?.subject ?? subjectOf(self)
  const problems = [
    ...storeProblems(self, diskLimit - DISK_MARGIN),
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
    ...OWN_KINDS.map((kind): Reading => {
      const problem = problems.find((each) => each.kind === kind)
      return { kind, subject: subjectFor(kind), state: problem ? findingOf(problem) : 'fine' }
    }),
  ]
}

function diskState(problem: Problem | undefined, limit: number): Reading['state'] {
  if (!problem || limit === 0) return 'fine'
  const { count: value = 0 } = problem
  return value < limit ? 'undecided' : { ...findingOf(problem), value, limit, unit: 'percent' }
}

/** Of the members that reach each other, only the first one reports that they have no leader. */
function leaderState(brokerName: string, raft: RaftStatus): Reading['state'] {
  // a leader reports the members that it cannot reach
  if (hasLeader(raft) || raft.unreachedLeader) return 'fine'
  if ((raft.members.find(isMemberUp)?.name ?? raft.name) !== raft.name) return 'undecided'
  const finding = `Member ${raft.name} of ${brokerName} has ${withoutLeader(raft)}.`
  return { severity: 'critical', finding, command: replicationOf(brokerName) }
}

/**
 * The readings of a master or leader about its replicas.
 * @param all this broker and its replicas
 * @param open the shared alerts
 */
export function replicaReadings(all: readonly BrokerSummary[], open: readonly Alert[]): Reading[] {
  const readings = all.flatMap((replica): Reading[] => {
    const subject = subjectOf(replica)
    const slaveId = replica.member === undefined ? replica.id : undefined
    const [[down], [behind]] = [downProblems(replica, true), copyProblems(replica)]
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
  // after its restart, a master lists a slave only when that has connected again
  const awaited = open.filter(
    ({ slaveId, subject }) =>
      slaveId !== undefined && all.every((each) => each.id !== slaveId && subjectOf(each) !== subject),
  )
  return [
    ...readings,
    ...awaited.flatMap(({ subject }) =>
      REPLICA_KINDS.map((kind): Reading => ({ kind, subject, state: 'undecided' })),
    ),
  ]
}

/** A connected RocketMQ slave is known by the port of its connection, which changes. */
function subjectOf({ address = '', id, isUp, member }: BrokerSummary): string {
  return member ?? (id === undefined && isUp ? hostOf(address) : address)
}

function findingOf({ command, finding, severity }: Problem): Finding {
  return { severity, finding, command }
}
