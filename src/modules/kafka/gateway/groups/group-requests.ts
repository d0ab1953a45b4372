/** The names of the Kafka error codes that a group's state machine returns. */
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

/** A partition assignment strategy, with the metadata that a member sends to the group leader for it. */
export interface AssignmentProtocol {
  readonly name: string
  readonly metadata: Buffer
}

/** The member that a request claims to come from. */
export interface MemberIdentity {
  /** Empty if the client is not a member. */
  readonly memberId: string
  /** `group.instance.id` of a static member. */
  readonly instanceId: string | null
}

export interface GenerationClaim extends MemberIdentity {
  /** The group generation that the client claims. Negative if the client is not a member. */
  readonly generation: number
}

export interface CommitClaim extends GenerationClaim {
  /** The committed partitions, to validate a commit of an older generation. If omitted, such a commit fails. */
  readonly topics?: readonly {
    readonly name: string
    readonly partitions: readonly { readonly partition: number }[]
  }[]
}

/** The client details, timeouts and subscription that a member sent when it last joined. */
export interface MemberDeclaration {
  readonly instanceId: string | null
  readonly clientId: string
  /** The client's `ip:port`. */
  readonly address: string
  /** The client library and its version, as reported in ApiVersions. */
  readonly software: { readonly name: string; readonly version: string }
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  /** The member's assignment strategies, in order of preference. */
  readonly protocols: readonly AssignmentProtocol[]
  /** The stored names of the subscribed topics, sorted. */
  readonly topics: readonly string[]
}

export interface JoinRequest extends MemberIdentity, MemberDeclaration {
  readonly protocolType: string
  /** Whether a new member can be issued its id first, and then joins again with it (KIP-394). */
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
  /** All members with their metadata. Only the group leader gets them. */
  readonly members: readonly (MemberIdentity & { readonly metadata: Buffer })[]
}

export interface SyncRequest extends GenerationClaim {
  readonly protocolType: string | null
  readonly protocol: string | null
  /** The assignments by member id. Only the group leader sends them. */
  readonly assignments: ReadonlyMap<string, Buffer>
}

export interface SyncResult {
  readonly error: GroupError
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly assignment: Buffer
}

/** A stable or empty classic group, with all that another coordinator needs to continue it. */
export interface ClassicGroupSnapshot {
  readonly generation: number
  readonly protocolType: string
  readonly protocol: string | null
  /** The group leader's member id. Empty if the broker assigned the partitions; a restored group then rebalances. */
  readonly leaderId: string
  readonly members: readonly {
    readonly id: string
    readonly declared: MemberDeclaration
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

/** Maximum length of a member id in the protocols in which members choose their own ids. */
export const MEMBER_ID_LENGTH_MAX = 255
