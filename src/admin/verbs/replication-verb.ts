import { ClientError } from '../../client/client-error.ts'
import {
  COMPARE_GROUPS_ADVICE,
  isInRaftConfig,
  isMemberUp,
  type MemberStatus,
} from '../../protocol/body/replication-status.ts'
import type { BrokerAddress, BrokerChoice, Cluster } from '../cluster/cluster.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { adviceForLeader, hasLeader, noLeaderReason } from '../cluster/raft-leader.ts'
import { fencedMembers, unregisteredMembers } from '../cluster/refused-brokers.ts'
import { runningMembers, splitGroupFindings } from '../topology/replication/raft-findings.ts'
import type { RaftGroup } from '../topology/replication/raft-groups.ts'
import {
  type GroupMember,
  isRefusedMaster,
  missingCopiesText,
  type ReplicationGroup,
  replicationGroups,
} from '../topology/replication/replication-groups.ts'
import { ACCESS_DENIED_PREFIX } from '../topology/replication/replication-report.ts'
import { JsonOnly, type Row, table, type Value, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const COLUMNS = [
  ...['broker', 'id', 'role', 'address', 'processId', 'maxOffset', 'behind', 'behindSeconds'],
  ...['isInSync', 'bytesPerSecond', 'version', 'featureLevel', 'problem'],
]

/** The table columns if any broker is in a Raft group. */
const RAFT_COLUMNS = ['broker', 'member', 'id', 'role', 'term', ...COLUMNS.slice(COLUMNS.indexOf('address'))]

/** The table columns if two Raft groups use the same broker name (split brain). */
const SPLIT_BRAIN_COLUMNS = RAFT_COLUMNS.toSpliced(1, 0, 'raftGroup')

const replicationVerb = verb('broker', 'replication', {
  about:
    'show masters, slaves and the members of Raft groups, their versions, and how far each has copied the log',
  options: brokerOptions,
  mqadmin: {
    name: 'haStatus',
    flags: { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster', 'i,interval': '' },
  },
  api: { changes: false, rows: 'Replica' },
  mcp: {
    about: 'How far each slave or member of a Raft group is behind its master or leader.',
    paging: 'skip',
  },
  async run({ cluster, clock }, input) {
    const groups = await replicationGroups(cluster, clock, await brokersOf(cluster, input))
    const all = groups.flatMap(({ members }) => members)
    if (all[0] && all.every(({ problem }) => problem.startsWith(ACCESS_DENIED_PREFIX)))
      throw new ClientError('noPermission', `${all[0].address} ${all[0].problem}`)
    const rows = groups.flatMap((group): Row[] => {
      const { brokerName, members, raft } = group
      if (raft) return raftRows(raft)
      const inSync = members.filter(({ isInSync, role }) => role === 'SLAVE' && isInSync).length
      return members.map((member) => {
        const problem = member.problem || (member.role === 'SYNC_MASTER' ? missingCopiesText(group) : '')
        const isUnknown = problem.startsWith(ACCESS_DENIED_PREFIX) && member.logEnd === undefined
        return {
          ...rowOf(brokerName, { ...member, problem }),
          ...(isUnknown && { isInSync: undefined }),
          inSync,
        }
      })
    })
    const shown = {
      processId: { heading: 'pid' },
      maxOffset: { heading: 'log end' },
      behind: { heading: 'behind', text: (bytes: Value) => (bytes === undefined ? '' : `${bytes} B`) },
      behindSeconds: {
        heading: 'for',
        text: (seconds: Value) => (seconds === undefined ? '' : `${seconds} s`),
      },
      isInSync: { heading: 'in sync' },
      bytesPerSecond: { heading: 'B/s' },
      featureLevel: { heading: 'level' },
      problem: { heading: 'problem', text: (problem: Value) => partsOfProblem(String(problem ?? '')).reason },
    }
    const rafts = groups.flatMap(({ raft }) => raft ?? [])
    const rivalries = rafts
      .flatMap(splitGroupFindings)
      .flatMap(({ finding, todo, what }) => [`The ${what}: ${finding}.`, `Advice: ${todo}`])
    const notes = [...rivalries, ...rafts.flatMap(leaderAdvice), ...adviceOf(rows)]
    const columns = rafts.length === 0 ? COLUMNS : rivalries.length === 0 ? RAFT_COLUMNS : SPLIT_BRAIN_COLUMNS
    const failure = groups.flatMap((group) => failuresOf(group, !input.broker?.includes(':'))).join('; ')
    return { ...table(rows, columns, notes), shown, failure: failure || undefined }
  },
})

export const replicationVerbs: readonly Verb[] = [replicationVerb]

/** Returns the selected brokers, including unregistered and fenced Raft members. */
async function brokersOf(cluster: Cluster, where: BrokerChoice): Promise<BrokerAddress[]> {
  const isByName = where.cluster === undefined && !where.broker?.includes(':')
  const fenced = async (known: readonly BrokerAddress[]): Promise<BrokerAddress[]> =>
    isByName
      ? (await fencedMembers(cluster, known)).filter(
          ({ brokerName }) => brokerName === (where.broker ?? brokerName),
        )
      : []
  try {
    const registered = await cluster.selectedBrokers(where)
    const known = [...registered, ...(await unregisteredMembers(cluster, registered))]
    return [...known, ...(await fenced(known))]
  } catch (error) {
    const found = error instanceof ClientError && error.code === 'notFound' ? await fenced([]) : []
    if (found.length === 0) throw error
    return found
  }
}

/** Returns the problems that include advice, as notes below the table: they are too long for a column. */
function adviceOf(rows: readonly Row[]): string[] {
  return rows.flatMap(({ address, broker, member, problem }) => {
    const text = String(problem ?? '')
    const { advice } = partsOfProblem(text)
    if (advice === undefined || advice === COMPARE_GROUPS_ADVICE) return []
    return [member === undefined ? `At ${address}, ${text}` : `Member ${member} of ${broker}: ${text}`]
  })
}

function leaderAdvice(group: RaftGroup): string[] {
  return hasLeader(group)
    ? []
    : [`${group.brokerName} has ${noLeaderReason(group)}: ${adviceForLeader(group)}`]
}

/**
 * Lists the reasons why a broker group accepts no messages, or why its replicas disagree.
 * @param isWhole false if only one of its brokers was asked
 */
function failuresOf({ brokerName, members, raft }: ReplicationGroup, isWhole: boolean): string[] {
  const isRunning = ({ isInSync, problem, role }: GroupMember): boolean =>
    problem.startsWith(ACCESS_DENIED_PREFIX) || (role === 'SLAVE' ? isInSync : role !== undefined)
  const diverged = [...members, ...(raft?.members ?? [])].filter(({ isDiverged }) => isDiverged)
  return [
    ...(raft && !hasLeader(raft) ? [`${brokerName} has no leader`] : []),
    ...(!raft && isWhole && !members.some(isRunning) ? [`${brokerName} has no master`] : []),
    ...(!isWhole && members[0] && members[0].role === undefined ? [`${brokerName} does not respond`] : []),
    ...(raft?.rivals ? [`two Raft groups have the name ${brokerName}`] : []),
    ...diverged.map(({ address }) => `the log at ${address} has diverged`),
  ]
}

/** Returns a row per Raft member. After a split brain, each member is listed under its own Raft group. */
function raftRows(group: RaftGroup): Row[] {
  const others = (group.rivals ?? []).flatMap((rival) =>
    runningMembers(rival).map((member) => memberRow(rival, member)),
  )
  const own = group.members.filter(
    ({ address, otherGroup }) => !otherGroup || !others.some((row) => row.address === address),
  )
  return [...own.map((member) => memberRow(group, member)), ...others]
}

function memberRow(group: RaftGroup, member: MemberStatus): Row {
  const isUp = isMemberUp(member)
  // Only a leader knows how far a member lags.
  const hasLag = isUp && hasLeader(group) && isInRaftConfig(member)
  return {
    broker: group.brokerName,
    member: member.name,
    id: member.brokerId < 0 ? undefined : member.brokerId,
    role: group.isFenced && isUp && !member.otherGroup ? 'FAULTY' : member.role,
    term: member.term || undefined,
    address: member.address || undefined,
    processId: (member.role !== 'DOWN' && member.processId) || undefined,
    maxOffset: isUp ? member.logEnd : undefined,
    behind: hasLag ? member.lagBytes : undefined,
    behindSeconds: hasLag ? secondsOf(member.lagMs) : undefined,
    isInSync: member.isInSync,
    bytesPerSecond: member.bytesPerSecond,
    ...versionCells(member),
    problem: member.problem,
    inSync: group.members.filter(({ isInSync, role }) => isInSync && role === 'FOLLOWER').length,
    leader: hasLeader(group) ? group.leader : undefined,
    raftAddress: member.raftAddress,
    raftGroup: member.otherGroup ?? (group.lineage?.id || undefined),
  }
}

function versionCells({ features, release }: GroupMember | MemberStatus): Row {
  return {
    version: release?.version,
    featureLevel: features?.level,
    featureLevelMax: release?.level,
    features: release && new JsonOnly(release.features),
  }
}

function secondsOf(ms: number): number {
  return Math.round(ms / 100) / 10
}

function rowOf(broker: string, member: GroupMember): Row {
  const isRefused = isRefusedMaster(member)
  const lagMs = isRefused ? undefined : member.lagMs
  return {
    broker,
    id: member.brokerId,
    role: isRefused ? 'REFUSED_MASTER' : member.role,
    address: member.address,
    processId: member.processId,
    maxOffset: member.logEnd,
    behind: isRefused ? undefined : member.lagBytes,
    behindSeconds: lagMs === undefined ? undefined : secondsOf(lagMs),
    isInSync: member.isInSync,
    bytesPerSecond: member.bytesPerSecond,
    ...versionCells(member),
    problem: member.problem,
    // `replica` and `ackOffset` are older field names, kept for compatibility.
    ...(member.role === 'SLAVE' && !isRefused && { replica: member.address, ackOffset: member.logEnd }),
  }
}
