import type { Clock } from '../../../base/host.ts'
import type { ReplicaStatus, ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { newNameProblem } from '../../cluster/problem-text.ts'
import type { BrokerAddress } from '../../cluster/servers.ts'
import { countText } from '../../output/rows.ts'
import { type RaftGroup, raftGroupOf } from './raft-groups.ts'
import {
  type BrokerReport,
  type BrokerWithReport,
  isChosenByAddress,
  reportOf,
} from './replication-report.ts'
import { slaveEntries } from './slave-entries.ts'

/** The state of one broker in a master-slave group, combined from its own report and its master's. */
export interface GroupMember extends Pick<ReplicaStatus, 'release' | 'features'> {
  /** `SLAVE`, `ASYNC_MASTER` or `SYNC_MASTER`. Undefined for a master that does not respond. */
  readonly role: string | undefined
  readonly address: string
  /** Undefined if it is unknown, as for a RocketMQ slave that is not registered. */
  readonly brokerId: number | undefined
  readonly processId: number | undefined
  readonly logEnd: number | undefined
  readonly lagBytes: number | undefined
  readonly lagMs: number | undefined
  readonly isInSync: boolean
  readonly bytesPerSecond: number
  /** Why the broker does not replicate or does not respond. Empty if there is no problem. */
  readonly problem: string
  readonly isDiverged: boolean
  /** The master address that a slave replicates from. Empty for other roles. */
  readonly masterHaAddress: string
}

/** The brokers with one name: a master and its slaves. */
export interface ReplicationGroup {
  readonly cluster: string
  readonly brokerName: string
  /** The master, followed by its slaves. Empty for a Raft group. */
  readonly members: readonly GroupMember[]
  /** Number of brokers that must have a message before its send is confirmed. */
  readonly copiesNeeded: number
  /** The configured number of replicas, including the master or leader. Undefined for releases before 0.12.0. */
  readonly replicaCount?: number | undefined
  /** The Raft state. Undefined for a master-slave group. */
  readonly raft?: RaftGroup
}

/** Reads the state of each group: registered brokers, and others that the masters know. */
export async function replicationGroups(
  cluster: Cluster,
  clock: Clock,
  brokers: readonly BrokerAddress[],
): Promise<ReplicationGroup[]> {
  const all = await Promise.all(brokers.map((broker) => reportOf(cluster, clock, broker)))
  const names = new Set(all.map(({ brokerName }) => brokerName))
  return Promise.all(
    [...names].map(async (name) => {
      const registered = all.filter(({ brokerName }) => brokerName === name)
      const raft = raftGroupOf(
        await withOtherGroupMembers(cluster, clock, await withLeader(cluster, clock, registered)),
      )
      if (raft)
        return { cluster: registered[0]?.cluster ?? '', brokerName: name, members: [], copiesNeeded: 1, raft }
      return groupOf(registered, await fetchUnlistedMaster(cluster, clock, registered))
    }),
  )
}

/** Builds a replication group from the report of just one of its brokers. */
export function groupSeenBy(broker: BrokerWithReport): ReplicationGroup {
  const { brokerName, cluster } = broker
  const raft = raftGroupOf([broker])
  return raft ? { cluster, brokerName, members: [], copiesNeeded: 1, raft } : groupOf([broker], undefined)
}

/** Adds the Raft leader if only its followers were selected. */
async function withLeader(
  cluster: Cluster,
  clock: Clock,
  registered: readonly BrokerWithReport[],
): Promise<readonly BrokerWithReport[]> {
  const follower = registered.find(({ status }) => status?.raft && status.masterAddress !== '')
  const address = follower?.status?.masterAddress ?? ''
  if (!follower || registered.some((broker) => broker.address === address)) return registered
  return [...registered, await reportOf(cluster, clock, { ...follower, brokerId: 0, address })]
}

/** Adds the members of rival Raft groups (split brain) to which these members are connected. */
async function withOtherGroupMembers(
  cluster: Cluster,
  clock: Clock,
  known: readonly BrokerWithReport[],
): Promise<readonly BrokerWithReport[]> {
  const [first] = known as [BrokerWithReport]
  const members = known.flatMap(({ status }) => status?.raft?.members ?? [])
  const strangers = new Set(members.filter(({ otherGroup }) => otherGroup).map(({ address }) => address))
  for (const { address } of known) strangers.delete(address)
  return [
    ...known,
    ...(await Promise.all([...strangers].map((address) => reportOf(cluster, clock, { ...first, address })))),
  ]
}

/** Fetches the master's report if only its slaves were selected or are registered. */
async function fetchUnlistedMaster(
  cluster: Cluster,
  clock: Clock,
  registered: readonly BrokerWithReport[],
): Promise<BrokerReport | undefined> {
  if (registered.some(isMaster)) return undefined
  const slave = registered.find((broker) => {
    const { masterAddress, self } = broker.status ?? {}
    // Ask only a master that is probably up, to avoid waiting for a timeout.
    return masterAddress && (self?.isInSync || isChosenByAddress(broker))
  })
  if (!slave) return undefined
  const address = slave.status?.masterAddress ?? ''
  const { status } = await reportOf(cluster, clock, { ...slave, brokerId: 0, address })
  return status?.role === 'SLAVE' ? undefined : status
}

/** Describes the problem if a SYNC_MASTER has fewer slaves than its sends wait for. Otherwise returns ''. */
export function missingCopiesText({ copiesNeeded, members }: ReplicationGroup): string {
  const available = members.filter(({ problem, role }) => role === 'SLAVE' && problem === '').length
  if (!members.some(({ role }) => role === 'SYNC_MASTER') || available >= copiesNeeded - 1) return ''
  return (
    `sends wait for ${countText(copiesNeeded - 1, 'slave')}, but ${available || 'none'} can confirm them: ` +
    'each send ends with FLUSH_SLAVE_TIMEOUT after slaveTimeout (default: 2.5 s) or is refused (strictReplication), ' +
    'and a Kafka client with acks=all gets NOT_ENOUGH_REPLICAS'
  )
}

/**
 * Whether a broker is configured as master but was refused that role. It reports as a slave, but replicates nothing.
 */
export function isRefusedMaster({ brokerId, role }: GroupMember): boolean {
  return role === 'SLAVE' && brokerId === MASTER_ID
}

function isMaster({ brokerId, status }: BrokerWithReport): boolean {
  return status ? status.role !== 'SLAVE' : brokerId === 0
}

/** @param elsewhere the master's report, if the master is not among these brokers */
function groupOf(
  registered: readonly BrokerWithReport[],
  elsewhere: BrokerReport | undefined,
): ReplicationGroup {
  const [first] = registered as [BrokerWithReport]
  const masters = registered.filter(isMaster)
  const master = masters.find(({ status }) => status)?.status
  const known = master ?? elsewhere
  const others = registered.filter((broker) => !isMaster(broker))
  const { entries, unmatched } = slaveEntries(known, others)
  const slaves = others.map((broker) => slaveOf(broker, known, entries.get(broker)))
  return {
    cluster: first.cluster,
    brokerName: first.brokerName,
    members: [...masters.map(masterOf), ...slaves, ...(master ? unmatched.map(unregisteredSlave) : [])],
    copiesNeeded: master?.copiesNeeded ?? 1,
    replicaCount: master?.replicaCount,
  }
}

function masterOf({ address, brokerId, failure, status }: BrokerWithReport): GroupMember {
  return {
    role: status?.role,
    address,
    brokerId,
    processId: status?.self.processId || undefined,
    release: status?.self.release,
    features: status?.self.features,
    logEnd: status?.self.logEnd,
    lagBytes: status && 0,
    lagMs: status && 0,
    isInSync: status !== undefined,
    bytesPerSecond: 0,
    problem: failure,
    isDiverged: false,
    masterHaAddress: '',
  }
}

/** @param copied what the master reports about this slave; undefined if it is not connected */
function slaveOf(
  broker: BrokerWithReport,
  master: ReplicationStatus | undefined,
  copied: ReplicaStatus | undefined,
): GroupMember {
  const { address, brokerId, failure, status } = broker
  const common = {
    role: 'SLAVE',
    address,
    brokerId,
    processId: status?.self.processId || copied?.processId || undefined,
    release: status?.self.release ?? copied?.release,
    features: status?.self.features,
    masterHaAddress: status?.masterHaAddress ?? '',
  }
  // Use the slave's report: a RocketMQ master does not notice a diverged log, and keeps listing the slave.
  const isDiverged = status?.self.isDiverged === true
  if (copied?.problem !== '' || isDiverged)
    return { ...common, ...disconnectedSlaveState(broker, master, copied) }
  const { bytesPerSecond, isInSync, lagBytes, lagMs, logEnd } = copied
  // Use the slave's own problem text if it has caught up, because only the slave knows of gaps inside its log.
  const problem = failure || (status?.self.lagMs === 0 ? status.self.problem : '')
  return {
    ...{ ...common, logEnd, lagBytes, lagMs, bytesPerSecond, problem, isDiverged },
    isInSync: isInSync && problem === '',
  }
}

/** Builds the state of a slave that its master does not replicate to, from the slave's own report. */
function disconnectedSlaveState(
  { address, failure, status }: BrokerWithReport,
  master: ReplicationStatus | undefined,
  refused: ReplicaStatus | undefined,
): Omit<GroupMember, 'role' | 'address' | 'brokerId' | 'processId' | 'masterHaAddress'> {
  const self = status?.self
  // The slave's master may be registered elsewhere, so trust the slave's own report.
  const isInSync = master === undefined && self?.isInSync === true
  const reason = refused?.problem || (master ? 'not connected to its master' : 'it has no running master')
  // The master's record of a refused slave may name only the host, and so concern another slave on that machine.
  const isOwn = refused?.address === address || !self?.processId
  const isDiverged = self?.isDiverged === true || (isOwn && refused?.isDiverged === true)
  const newName = status?.groupBefore && newNameProblem(status.groupBefore, address)
  return {
    logEnd: self?.logEnd,
    // The lag of a diverged log is unknown, because its length does not show how much it lacks.
    lagBytes: isDiverged ? undefined : bytesBehind(master, self),
    // The time lag of a refused or diverged slave is unknown: it keeps contacting its master, but copies nothing.
    lagMs: isInSync ? self.lagMs : refused || isDiverged ? undefined : self?.lagMs || undefined,
    isInSync,
    bytesPerSecond: 0,
    problem: isInSync ? '' : newName || self?.problem || failure || reason,
    isDiverged,
  }
}

function bytesBehind(
  master: ReplicationStatus | undefined,
  slave: ReplicaStatus | undefined,
): number | undefined {
  return master && slave && Math.max(master.self.logEnd - slave.logEnd, 0)
}

/** Builds the entry for a slave that only its master knows. */
function unregisteredSlave(slave: ReplicaStatus): GroupMember {
  const isCopying = slave.problem === ''
  return {
    ...slave,
    role: 'SLAVE',
    brokerId: slave.brokerId < 0 ? undefined : slave.brokerId,
    processId: slave.processId || undefined,
    logEnd: isCopying ? slave.logEnd : undefined,
    lagBytes: isCopying ? slave.lagBytes : undefined,
    lagMs: isCopying ? slave.lagMs : undefined,
    masterHaAddress: '',
  }
}
