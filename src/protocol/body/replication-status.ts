import { RELEASE_0_2, type Release } from '../../base/release.ts'
import { type JsonBody, JsonFields } from '../json/json-fields.ts'
import { FIRST_LEVEL, featuresIn, type GroupFeatures, releaseIn } from '../model/group-features.ts'
import { type GroupLineage, lineageIn } from '../model/group-lineage.ts'

/** A broker of a replicated group, as the others see it. */
export interface ReplicaStatus {
  /** `host:port` for clients. For a RocketMQ slave, its end of the replication connection. */
  readonly address: string
  /** `host:port` of the slave's end of the replication connection. Only in a master's report on a connected slave. */
  readonly connectedFrom?: string
  /** -1 if it is unknown: a RocketMQ slave does not send its id. */
  readonly brokerId: number
  /** The replica's process id; 0 if it is unknown. */
  readonly processId: number
  /** End offset of the replica's log. */
  readonly logEnd: number
  /** Bytes that the replica must still copy. */
  readonly lagBytes: number
  /**
   * Age of the oldest message that the replica must still copy. In its own report, the time since it last received
   * anything from its master.
   */
  readonly lagMs: number
  readonly isInSync: boolean
  readonly bytesPerSecond: number
  /** Why the replica does not copy the log. Empty if it does. */
  readonly problem: string
  /** Whether the replica has messages that the master does not have. */
  readonly isDiverged: boolean
  /** The replica's software release. Undefined if the reporting broker does not know it. */
  readonly release?: Release | undefined
  /** The feature level in the replica's store. Undefined for slaves in a master's report. */
  readonly features?: GroupFeatures | undefined
}

/**
 * Roles of Raft members. A `LEARNER` copies the log, and does not vote yet. `JOINING` runs, but is not part of the
 * group yet, and `REMOVED` not any more. `FAULTY` runs, but is refused, or cannot use its store. `DOWN` has no
 * connection to the reporting member.
 */
export const MEMBER_ROLES = ['LEADER', 'FOLLOWER', 'LEARNER', 'JOINING', 'REMOVED', 'FAULTY', 'DOWN'] as const

/** Whether a member is connected, and has opened its store. */
export function isMemberUp({ role }: MemberStatus): boolean {
  return role !== 'DOWN' && role !== 'FAULTY'
}

/** Whether a member's disk syncs are slower than the others', or slow enough to make sends time out. */
export function hasSlowDisk({ isSlow = false, syncMs = 0 }: MemberStatus): boolean {
  return isSlow || syncMs >= 1000
}

/** Whether a member belongs to the Raft configuration, so that it receives log entries when it runs. */
export function isInRaftConfig({ role }: MemberStatus): boolean {
  return role !== 'JOINING' && role !== 'REMOVED'
}

/** Advice for the operator when a Raft group has lost its majority for good. */
export const MAJORITY_LOST_ADVICE =
  'If a majority of the stores is lost for good, start the members that are left, and run: ternmq broker recover'

/** Advice for the operator when two Raft groups have the same name. */
export const COMPARE_GROUPS_ADVICE =
  'Delete nothing before you have compared both groups: ternmq broker replication'

/** How up to date a member's store is. Used to choose the best store for a recovery. */
export interface StoreSummary {
  /** Id of the Raft group that wrote the store. Empty if unknown; `lastTerm` and `lastIndex` are then 0. */
  readonly groupId: string
  readonly lastTerm: number
  readonly lastIndex: number
  /** Store time of its newest confirmed message; 0 if it has none. */
  readonly newestMs: number
  readonly isDamaged: boolean
}

/** A member of a Raft group. Its `address` is empty if it has not run since the reporting member started. */
export interface MemberStatus extends ReplicaStatus {
  /** The member's dLegerSelfId. */
  readonly name: string
  /** `host:port` for the other members. */
  readonly raftAddress: string
  readonly role: (typeof MEMBER_ROLES)[number]
  /** Set if the member's store belongs to another Raft group of the same name: the id of that group. */
  readonly otherGroup?: string | undefined
  /** The member's Raft term; 0 if it is unknown. */
  readonly term: number
  /** How long a sync of the member's log takes. Absent if it has not reported that. */
  readonly syncMs?: number
  /** Present if the member's syncs are persistently slower than those of the others. */
  readonly isSlow?: boolean
  /** Present if the member runs, and its `problem` is a broken link to another member. */
  readonly isCutOff?: boolean
}

/** A Raft group, as one of its members sees it. */
export interface RaftStatus {
  /** The Raft group's name: the setting dLegerGroup. */
  readonly group: string
  /** Name of the member that reports. */
  readonly name: string
  readonly term: number
  /** Name of the member that accepts messages. Empty if there is none. */
  readonly leader: string
  /** Name of a leader that other members follow, and this one cannot reach. */
  readonly unreachedLeader?: string | undefined
  readonly voterCount: number
  /** Voters that run and are connected to this member, including itself. */
  readonly reachableCount: number
  /** Leader changes that this member has seen since its start. `recentElectionCount` covers ten minutes. */
  readonly electionCount: number
  readonly recentElectionCount: number
  /** All members, by name, including this one. */
  readonly members: readonly MemberStatus[]
  /** History of the reporting member's Raft group. Absent before 0.12.0, like `store` and `isFenced`. */
  readonly lineage?: GroupLineage | undefined
  readonly store?: StoreSummary | undefined
  /** Whether this Raft group is fenced, because another group holds its broker name. */
  readonly isFenced?: boolean | undefined
}

/** Response to TERN_GET_REPLICATION. */
export interface ReplicationStatus {
  readonly role: 'ASYNC_MASTER' | 'SYNC_MASTER' | 'SLAVE'
  readonly self: ReplicaStatus
  /** Address of the master that a slave copies. Empty for a master, or if there is none. */
  readonly masterAddress: string
  /** The master's replication address. Empty for a master, or if there is none. */
  readonly masterHaAddress: string
  /** Wall-clock time at which a slave has last received something from its master; 0 if never. */
  readonly masterReadMs: number
  /** Wall-clock time at which a slave has last sent something to its master; 0 if never. */
  readonly masterWriteMs: number
  /** Slaves of a master: connected ones, those that were refused, and those that are missing. */
  readonly slaves: readonly ReplicaStatus[]
  /** `host:port` of all brokers that this master knows to have had a copy of its log. */
  readonly formerReplicas?: readonly string[]
  /** Number of brokers that must have a message before its send is confirmed. */
  readonly copiesNeeded: number
  /** The stored number of replicas of a master or leader, including itself. Undefined before 0.12.0. */
  readonly replicaCount?: number
  /** Whether this master may have lost the end of its log, and waits for its slaves. */
  readonly isEndOpen?: boolean
  /** Whether this slave has caught up with its master at some time since its start. */
  readonly hasCaughtUp?: boolean
  /** The replica id of a slave that has caught up with its master, and has lost nothing since. */
  readonly caughtUpId?: string | undefined
  /** Ids of the last epochs of the broker's log, oldest first. Empty if a RocketMQ broker has written the log. */
  readonly epochs?: readonly string[]
  /** Id of the last log epoch from which the broker has messages. */
  readonly lastWritten?: string | undefined
  /**
   * Address of the broker that this master waits for before it registers: one that holds its broker name, or that must
   * get the chance to register first.
   */
  readonly waitsFor?: string | undefined
  /**
   * The former brokerName of a slave that still has that group's messages. Set only if the slave was renamed, and
   * replicates from no master.
   */
  readonly groupBefore?: string | undefined
  /**
   * Only in a Raft group. Its leader has the role SYNC_MASTER and the other members as `slaves`; these have
   * the role SLAVE.
   */
  readonly raft?: RaftStatus | undefined
}

/** @param status its `timeMs` is the broker's current time, which only its slaves read */
export function encodeReplicationStatus(status: ReplicationStatus & { readonly timeMs?: number }): Buffer {
  return Buffer.from(JSON.stringify(status))
}

/** @throws MqError badBody */
export function decodeReplicationStatus(body: JsonBody): ReplicationStatus {
  const fields = JsonFields.ofBody(body, 'replication status')
  const lastWritten = fields.text('lastWritten', '')
  const waitsFor = fields.text('waitsFor', '')
  const groupBefore = fields.text('groupBefore', '')
  const raft = fields.optionalObject('raft')
  return {
    role: fields.word('role', ['ASYNC_MASTER', 'SYNC_MASTER', 'SLAVE']),
    self: { release: RELEASE_0_2, features: FIRST_LEVEL, ...readReplica(fields.object('self')) },
    masterAddress: fields.text('masterAddress'),
    masterHaAddress: fields.text('masterHaAddress'),
    masterReadMs: fields.integer('masterReadMs'),
    masterWriteMs: fields.integer('masterWriteMs'),
    slaves: fields.objects('slaves', readReplica),
    ...(fields.has('formerReplicas') && { formerReplicas: fields.texts('formerReplicas') }),
    copiesNeeded: fields.integer('copiesNeeded'),
    ...(fields.has('replicaCount') && { replicaCount: fields.integer('replicaCount') }),
    ...(fields.flag('isEndOpen', false) && { isEndOpen: true }),
    ...(fields.flag('hasCaughtUp', false) && { hasCaughtUp: true }),
    ...(fields.has('caughtUpId') && { caughtUpId: fields.text('caughtUpId') }),
    epochs: fields.texts('epochs'),
    ...(lastWritten !== '' && { lastWritten }),
    ...(waitsFor !== '' && { waitsFor }),
    ...(groupBefore !== '' && { groupBefore }),
    ...(raft && { raft: readRaft(raft) }),
  }
}

function readRaft(fields: JsonFields): RaftStatus {
  return {
    group: fields.text('group'),
    name: fields.text('name'),
    term: fields.integer('term'),
    leader: fields.text('leader'),
    ...(fields.has('unreachedLeader') && { unreachedLeader: fields.text('unreachedLeader') }),
    voterCount: fields.integer('voterCount'),
    reachableCount: fields.integer('reachableCount'),
    electionCount: fields.integer('electionCount'),
    recentElectionCount: fields.integer('recentElectionCount'),
    ...(fields.has('lineage') && { lineage: lineageIn(fields), isFenced: fields.flag('isFenced') }),
    ...(fields.has('store') && { store: readStoreSummary(fields.object('store')) }),
    members: fields.objects('members', (member) => ({
      ...readReplica(member),
      name: member.text('name'),
      raftAddress: member.text('raftAddress'),
      role: member.word('role', MEMBER_ROLES),
      term: member.integer('term'),
      ...(member.has('otherGroup') && { otherGroup: member.text('otherGroup') }),
      ...(member.has('syncMs') && { syncMs: member.number('syncMs') }),
      ...(member.flag('isSlow', false) && { isSlow: true }),
      ...(member.flag('isCutOff', false) && { isCutOff: true }),
    })),
  }
}

function readStoreSummary(fields: JsonFields): StoreSummary {
  return {
    groupId: fields.text('groupId'),
    lastTerm: fields.integer('lastTerm'),
    lastIndex: fields.integer('lastIndex'),
    newestMs: fields.integer('newestMs'),
    isDamaged: fields.flag('isDamaged'),
  }
}

function readReplica(fields: JsonFields): ReplicaStatus {
  const connectedFrom = fields.text('connectedFrom', '')
  return {
    address: fields.text('address'),
    ...(connectedFrom !== '' && { connectedFrom }),
    brokerId: fields.integer('brokerId'),
    processId: fields.integer('processId'),
    logEnd: fields.integer('logEnd'),
    lagBytes: fields.integer('lagBytes'),
    lagMs: fields.integer('lagMs'),
    isInSync: fields.flag('isInSync'),
    bytesPerSecond: fields.integer('bytesPerSecond'),
    problem: fields.text('problem'),
    isDiverged: fields.flag('isDiverged'),
    ...(fields.has('release') && { release: releaseIn(fields) }),
    ...(fields.has('features') && { features: featuresIn(fields) }),
  }
}

/** Default status of a broker that is not replicating. */
export const NO_REPLICA: ReplicaStatus = {
  address: '',
  brokerId: -1,
  processId: 0,
  logEnd: 0,
  lagBytes: 0,
  lagMs: 0,
  isInSync: false,
  bytesPerSecond: 0,
  problem: '',
  isDiverged: false,
}

/** The master fields of a broker that replicates from no master. */
export const NO_MASTER = {
  masterAddress: '',
  masterHaAddress: '',
  masterReadMs: 0,
  masterWriteMs: 0,
} as const
