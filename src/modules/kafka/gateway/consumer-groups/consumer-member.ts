import type { MemberDeclaration } from '../groups/group-requests.ts'
import { declarationBytesOf } from '../groups/member-set.ts'
import { NO_PARTITIONS, type Partitions } from './partition-sets.ts'

export const NEVER = Number.POSITIVE_INFINITY

/**
 * A member's subscription. `topics` includes the `pattern` matches. Only members of the classic protocol have
 * `protocols` and their own session timeout.
 */
export interface Subscription extends MemberDeclaration {
  readonly rackId: string | null
  /** The stored names of the topics that the member subscribes to by name, sorted. */
  readonly names: readonly string[]
  /** The member's regular expression for topics. Empty if it has none. */
  readonly pattern: string
  readonly assignor: string | null
}

/** The stored state of a member, from which the next coordinator restores it. */
export interface SavedMember {
  readonly id: string
  declared: Subscription
  epoch: number
  /** The epoch in the member's last request. It lags behind `epoch` until the member gets a response. */
  knownEpoch: number
  /** Whether a static member has stopped, and is expected back. */
  isAway: boolean
  assigned: Partitions
  /** Partitions that the member must give up, and may still be reading. */
  revoking: Partitions
}

export interface ConsumerMember extends SavedMember {
  target: Partitions
  /** Whether the member has acknowledged its current assignment. */
  hasConfirmed: boolean
  heardMs: number
  /** The deadline for the member to revoke partitions or, for a classic member, to join or sync. */
  dueMs: number
}

export function savedMember(id: string, declared: Subscription, epoch: number): SavedMember {
  return {
    id,
    declared,
    epoch,
    knownEpoch: epoch,
    isAway: false,
    assigned: NO_PARTITIONS,
    revoking: NO_PARTITIONS,
  }
}

export function isClassic({ declared }: SavedMember): boolean {
  return declared.protocols.length > 0
}

/** Estimates the memory that a member's subscription uses. */
export function subscriptionBytesOf(declared: Subscription): number {
  const { pattern, protocols, rackId, topics } = declared
  // A classic member's protocol metadata already contains the topic names, so do not count them twice.
  const nameBytes = protocols.length > 0 ? 0 : topics.reduce((sum, { length }) => sum + length, 0)
  return declarationBytesOf(declared) + pattern.length + (rackId?.length ?? 0) + nameBytes
}
