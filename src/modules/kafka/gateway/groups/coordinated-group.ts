import type { GroupType } from '../../model/kafka-groups.ts'
import type {
  Claim,
  CommitClaim,
  Declared,
  GroupError,
  Identity,
  JoinRequest,
  JoinResult,
  SettledGroup,
  SyncRequest,
  SyncResult,
} from './group-requests.ts'

/** Why a member is gone. `replaced`: another process has joined with its instance id. */
export type Departure = 'left' | 'replaced' | 'session timeout' | 'rebalance timeout'

/** What tools and metrics show of a member. The object stays the same until the member leaves. */
export interface GroupMember {
  readonly id: string
  readonly declared: Pick<Declared, 'instanceId' | 'clientId' | 'address' | 'software' | 'topics'>
}

/** The requests of the classic protocol. `ClassicGroup` describes them. */
export interface ClassicCalls {
  readonly members: {
    readonly bytes: number
    find(identity: Identity): { readonly declared: Declared } | undefined
  }
  isNew(identity: Identity): boolean
  join(request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void
  sync(request: SyncRequest, nowMs: number, answer: (result: SyncResult) => void): void
  heartbeat(claim: Claim, nowMs: number): GroupError
  leave(identity: Identity, nowMs: number): GroupError
  /** For a group of another type: its classic form, once it has only classic members and they are in one generation. */
  asClassicGroup?(): SettledGroup | undefined
}

/** The state machine of a group, in any of Kafka's protocols. It has no clock. */
export interface CoordinatedGroup {
  readonly type: GroupType
  /** As Kafka's tools show it. `Empty` without members. */
  readonly state: string
  readonly protocolType: string
  /** The generation or group epoch. It continues when the type changes. */
  readonly generation: number
  readonly members: { readonly all: readonly GroupMember[]; get(id: string): GroupMember | undefined }
  /** Number of present and expected members. The coordinator unloads the group at 0. */
  readonly size: number
  /** An estimate of its memory. */
  readonly bytes: number
  /** When `tick` is due at the earliest. */
  readonly deadlineMs: number
  /** Omitted if the group takes no members of the classic protocol. */
  readonly classic?: ClassicCalls
  tick(nowMs: number): void
  checkCommit(claim: CommitClaim, nowMs: number, isTransactional: boolean): GroupError
  /** Whether a client may read the group's offsets. Default: all may. */
  checkFetch?(claim: Claim): GroupError
  /** Responds to all waiting requests, before the group is unloaded. */
  refuseWaiting?(error: GroupError, nowMs: number): void
}
