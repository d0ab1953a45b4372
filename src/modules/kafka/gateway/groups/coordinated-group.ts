import type { GroupType } from '../../model/kafka-groups.ts'
import type {
  ClassicGroupSnapshot,
  CommitClaim,
  GenerationClaim,
  GroupError,
  JoinRequest,
  JoinResult,
  MemberDeclaration,
  MemberIdentity,
  SyncRequest,
  SyncResult,
} from './group-requests.ts'

/** Why a member left its group. `replaced`: another process has joined with its instance id. */
export type LeaveReason = 'left' | 'replaced' | 'session timeout' | 'rebalance timeout'

/** A group member as tools and metrics see it. The object keeps its identity until the member leaves. */
export interface GroupMember {
  readonly id: string
  readonly declared: Pick<MemberDeclaration, 'instanceId' | 'clientId' | 'address' | 'software' | 'topics'>
}

/** The requests of Kafka's classic group protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup. */
export interface ClassicCalls {
  readonly members: {
    readonly bytes: number
    find(identity: MemberIdentity): { readonly declared: MemberDeclaration } | undefined
  }
  isNew(identity: MemberIdentity): boolean
  join(request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void
  sync(request: SyncRequest, nowMs: number, answer: (result: SyncResult) => void): void
  heartbeat(claim: GenerationClaim, nowMs: number): GroupError
  leave(identity: MemberIdentity, nowMs: number): GroupError
  /** Converts a KIP-848 group to classic form, once all its members are classic and in one generation. */
  asClassicGroup?(): ClassicGroupSnapshot | undefined
}

/** The state machine of a consumer group, in any of Kafka's group protocols. Callers pass in the time. */
export interface CoordinatedGroup {
  readonly type: GroupType
  /** The state's name as Kafka's tools show it. `Empty` without members. */
  readonly state: string
  readonly protocolType: string
  /** The generation (classic) or group epoch. It keeps counting when the group changes its type. */
  readonly generation: number
  readonly members: { readonly all: readonly GroupMember[]; get(id: string): GroupMember | undefined }
  /** Number of current and expected members. The coordinator unloads the group at 0. */
  readonly size: number
  /** Estimated memory of the group. */
  readonly bytes: number
  /** The earliest time at which `tick` must be called. */
  readonly deadlineMs: number
  /** The handlers for classic protocol requests. Omitted if the group accepts no classic members. */
  readonly classic?: ClassicCalls
  tick(nowMs: number): void
  checkCommit(claim: CommitClaim, nowMs: number, isTransactional: boolean): GroupError
  /** Whether a client may read the group's offsets. Default: all may. */
  checkFetch?(claim: GenerationClaim): GroupError
  /** Responds to all waiting requests, before the group is unloaded. */
  refuseWaiting?(error: GroupError, nowMs: number): void
}
