/** Names of the error codes with which a group answers. */
export type GroupError =
  | 'NONE'
  | 'UNKNOWN_MEMBER_ID'
  | 'FENCED_INSTANCE_ID'
  | 'ILLEGAL_GENERATION'
  | 'STALE_MEMBER_EPOCH'
  | 'REBALANCE_IN_PROGRESS'
  | 'MEMBER_ID_REQUIRED'
  | 'INCONSISTENT_GROUP_PROTOCOL'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'INVALID_GROUP_ID'
  | 'INVALID_SESSION_TIMEOUT'
  | 'GROUP_ID_NOT_FOUND'
  | 'GROUP_AUTHORIZATION_FAILED'
  | 'COORDINATOR_LOAD_IN_PROGRESS'
  | 'COORDINATOR_NOT_AVAILABLE'
  | 'NOT_COORDINATOR'
  | 'UNSUPPORTED_VERSION'

/** A way to assign partitions, with what a member tells the leader for it. */
export interface Protocol {
  readonly name: string
  readonly metadata: Buffer
}

/** Who a request says it is from. */
export interface Identity {
  /** Empty if the client is no member. */
  readonly memberId: string
  /** `group.instance.id` of a static member. */
  readonly instanceId: string | null
}

export interface Claim extends Identity {
  /** Negative if the client is no member. */
  readonly generation: number
}

export interface CommitClaim extends Claim {
  /** What it commits, by Kafka's names. Without them, the generation must be the present one. */
  readonly topics?: readonly {
    readonly name: string
    readonly partitions: readonly { readonly partition: number }[]
  }[]
}

/** What a member has declared when it last joined. */
export interface Declared {
  readonly instanceId: string | null
  readonly clientId: string
  /** `ip:port` */
  readonly address: string
  /** See `KafkaConnection.software`. */
  readonly software: { readonly name: string; readonly version: string }
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  /** The preferred one first. */
  readonly protocols: readonly Protocol[]
  /** Topics that a consumer subscribes to, sorted, under their names in the broker. */
  readonly topics: readonly string[]
}

export interface JoinRequest extends Identity, Declared {
  readonly protocolType: string
  /** Whether a new member repeats its request with the id that it gets (KIP-394). */
  readonly asksForId: boolean
  /** Whether a leader can be told to leave the assignment as it is (KIP-814). */
  readonly canSkipAssignment: boolean
}

export interface JoinResult {
  readonly error: GroupError
  readonly generation: number
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly leaderId: string
  readonly memberId: string
  readonly skipsAssignment: boolean
  /** Only for the leader. */
  readonly members: readonly (Identity & { readonly metadata: Buffer })[]
}

export interface SyncRequest extends Claim {
  readonly protocolType: string | null
  readonly protocol: string | null
  /** Only from the leader, by member id. */
  readonly assignments: ReadonlyMap<string, Buffer>
}

export interface SyncResult {
  readonly error: GroupError
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly assignment: Buffer
}

/** A stable or empty group: all that is needed to continue it elsewhere. */
export interface SettledGroup {
  readonly generation: number
  readonly protocolType: string
  readonly protocol: string | null
  /** Empty if the broker has assigned the partitions. The group then begins with a rebalance. */
  readonly leaderId: string
  readonly members: readonly {
    readonly id: string
    readonly declared: Declared
    readonly assignment: Buffer
  }[]
}

export const NO_BYTES: Buffer = Buffer.alloc(0)

export function refusedJoin(error: GroupError, memberId: string): JoinResult {
  return {
    error,
    generation: -1,
    protocolType: null,
    protocol: null,
    leaderId: '',
    memberId,
    skipsAssignment: false,
    members: [],
  }
}

export function refusedSync(error: GroupError): SyncResult {
  return { error, protocolType: null, protocol: null, assignment: NO_BYTES }
}

/** For the protocols in which members choose their ids. */
export const MEMBER_ID_LENGTH_MAX = 255
