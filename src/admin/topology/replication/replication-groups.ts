import type { Clock } from '../../../base/host.ts'
import type { ReplicaStatus, ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { newNameProblem } from '../../cluster/problem-text.ts'
import type { BrokerAddress } from '../../cluster/servers.ts'
import { counted } from '../../output/rows.ts'
import { type RaftGroup, raftGroupOf } from './raft-groups.ts'
import { type BrokerReport, isChosenByAddress, type Registered, reportOf } from './replication-report.ts'
import { slaveEntries } from './slave-entries.ts'

/** A broker of a group, from its own report and that of its master. */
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
  /** Why it does not copy the log, or does not respond. Empty if there is no problem. */
  readonly problem: string
  readonly isDiverged: boolean
  /** Address at which a slave copies the log. Empty for others. */
  readonly masterHaAddress: string
}

/** The brokers with one name: a master and its slaves. */
export interface ReplicationGroup {
  readonly cluster: string
  readonly brokerName: string
  /** The master first. Empty for a Raft group. */
  readonly members: readonly GroupMember[]
  /** Number of brokers that must have a message before its send is confirmed. */
  readonly copiesNeeded: number
  /** See `ReplicationStatus.replicaCount`. */
  readonly replicaCount?: number | undefined
  /** Undefined for a master and its slaves. */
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
        await withStrangers(cluster, clock, await withLeader(cluster, clock, registered)),
      )
      if (raft)
        return { cluster: registered[0]?.cluster ?? '', brokerName: name, members: [], copiesNeeded: 1, raft }
      return groupOf(registered, await masterElsewhere(cluster, clock, registered))
    }),
  )
}

/** A group as one of its brokers knows it. */
export function groupSeenBy(broker: Registered): ReplicationGroup {
  const { brokerName, cluster } = broker
  const raft = raftGroupOf([broker])
  return raft ? { cluster, brokerName, members: [], copiesNeeded: 1, raft } : groupOf([broker], undefined)
}

/** Adds the leader of members of a Raft group that were chosen without it. */
async function withLeader(
  cluster: Cluster,
  clock: Clock,
  registered: readonly Registered[],
): Promise<readonly Registered[]> {
  const follower = registered.find(({ status }) => status?.raft && status.masterAddress !== '')
  const address = follower?.status?.masterAddress ?? ''
  if (!follower || registered.some((broker) => broker.address === address)) return registered
  return [...registered, await reportOf(cluster, clock, { ...follower, brokerId: 0, address })]
}

/** Adds the members of other groups that these members are connected to. */
async function withStrangers(
  cluster: Cluster,
  clock: Clock,
  known: readonly Registered[],
): Promise<readonly Registered[]> {
  const [first] = known as [Registered]
  const members = known.flatMap(({ status }) => status?.raft?.members ?? [])
  const strangers = new Set(members.filter(({ otherGroup }) => otherGroup).map(({ address }) => address))
  for (const { address } of known) strangers.delete(address)
  return [
    ...known,
    ...(await Promise.all([...strangers].map((address) => reportOf(cluster, clock, { ...first, address })))),
  ]
}

/** The master of slaves that were chosen without it, or that are registered without it. */
async function masterElsewhere(
  cluster: Cluster,
  clock: Clock,
  registered: readonly Registered[],
): Promise<BrokerReport | undefined> {
  if (registered.some(isMaster)) return undefined
  const slave = registered.find((broker) => {
    const { masterAddress, self } = broker.status ?? {}
    // a master that is down would only cost time
    return masterAddress && (self?.isInSync || isChosenByAddress(broker))
  })
  if (!slave) return undefined
  const address = slave.status?.masterAddress ?? ''
  const { status } = await reportOf(cluster, clock, { ...slave, brokerId: 0, address })
  return status?.role === 'SLAVE' ? undefined : status
}

/** What is wrong while a SYNC_MASTER has fewer slaves than its sends wait for; '' if that is not so. */
export function missingCopies({ copiesNeeded, members }: ReplicationGroup): string {
  const available = members.filter(({ problem, role }) => role === 'SLAVE' && problem === '').length
  if (!members.some(({ role }) => role === 'SYNC_MASTER') || available >= copiesNeeded - 1) return ''
  return (
    `sends wait for ${counted(copiesNeeded - 1, 'slave')}, but ${available || 'none'} can confirm them: ` +
    'each send ends with FLUSH_SLAVE_TIMEOUT after slaveTimeout (default: 2.5 s) or is refused (strictReplication), ' +
    'and a Kafka client with acks=all gets NOT_ENOUGH_REPLICAS'
  )
}

/** A master that its group has refused reports itself as a slave. It refuses clients as one does, but copies nothing. */
export function isRefusedMaster({ brokerId, role }: GroupMember): boolean {
  return role === 'SLAVE' && brokerId === MASTER_ID
}

function isMaster({ brokerId, status }: Registered): boolean {
  return status ? status.role !== 'SLAVE' : brokerId === 0
}

/** @param elsewhere the master, if it is not one of these brokers */
function groupOf(registered: readonly Registered[], elsewhere: BrokerReport | undefined): ReplicationGroup {
  const [first] = registered as [Registered]
  const masters = registered.filter(isMaster)
  const master = masters.find(({ status }) => status)?.status
  const known = master ?? elsewhere
  const others = registered.filter((broker) => !isMaster(broker))
  const { entries, unmatched } = slaveEntries(known, others)
  const slaves = others.map((broker) => slaveOf(broker, known, entries.get(broker)))
  return {
    cluster: first.cluster,
    brokerName: first.brokerName,
    members: [...masters.map(masterOf), ...slaves, ...(master ? unmatched.map(unregistered) : [])],
    copiesNeeded: master?.copiesNeeded ?? 1,
    replicaCount: master?.replicaCount,
  }
}

function masterOf({ address, brokerId, failure, status }: Registered): GroupMember {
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
  broker: Registered,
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
  // a RocketMQ master does not notice it, and lists the slave at each attempt
  const isDiverged = status?.self.isDiverged === true
  if (copied?.problem !== '' || isDiverged) return { ...common, ...notCopying(broker, master, copied) }
  const { bytesPerSecond, isInSync, lagBytes, lagMs, logEnd } = copied
  // only the slave knows what it lacks before the end of its log
  const problem = failure || (status?.self.lagMs === 0 ? status.self.problem : '')
  return {
    ...{ ...common, logEnd, lagBytes, lagMs, bytesPerSecond, problem, isDiverged },
    isInSync: isInSync && problem === '',
  }
}

/** The state of a slave that its master does not send the log to, from its own report. */
function notCopying(
  { address, failure, status }: Registered,
  master: ReplicationStatus | undefined,
  refused: ReplicaStatus | undefined,
): Omit<GroupMember, 'role' | 'address' | 'brokerId' | 'processId' | 'masterHaAddress'> {
  const self = status?.self
  // the slave's master can be registered elsewhere
  const isInSync = master === undefined && self?.isInSync === true
  const reason = refused?.problem || (master ? 'not connected to its master' : 'it has no running master')
  // a refusal without an address can be that of another slave on the same machine, and a TernMQ slave
  // knows its own
  const isOwn = refused?.address === address || !self?.processId
  const isDiverged = self?.isDiverged === true || (isOwn && refused?.isDiverged === true)
  const newName = status?.groupBefore && newNameProblem(status.groupBefore, address)
  return {
    logEnd: self?.logEnd,
    // the length of a log with other messages does not tell what it lacks
    lagBytes: isDiverged ? undefined : bytesBehind(master, self),
    // a refused slave reaches its master at each attempt, so the last contact is not the age of its log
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

/** A slave that only its master knows. */
function unregistered(slave: ReplicaStatus): GroupMember {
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
