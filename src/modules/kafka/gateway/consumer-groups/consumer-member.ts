import type { Declared } from '../groups/group-requests.ts'
import { bytesOf } from '../groups/member-set.ts'
import { NO_PARTITIONS, type Partitions } from './partition-sets.ts'

export const NEVER = Number.POSITIVE_INFINITY

/** `topics` includes the matches of `pattern`. Only classic members have `protocols` and their own session timeout. */
export interface Subscription extends Declared {
  readonly rackId: string | null
  /** The stored names of the topics that it has listed, sorted. */
  readonly names: readonly string[]
  /** Empty if it has none. */
  readonly pattern: string
  readonly assignor: string | null
}

/** What the next coordinator needs of a member. */
export interface SavedMember {
  readonly id: string
  declared: Subscription
  epoch: number
  /** The epoch in its last request. It is behind `epoch` until a response arrives. */
  knownEpoch: number
  /** Whether a static member has stopped, and is expected back. */
  isAway: boolean
  assigned: Partitions
  /** What it must give up, and may still be reading. */
  revoking: Partitions
}

export interface ConsumerMember extends SavedMember {
  target: Partitions
  /** Whether it has confirmed `assigned`. */
  hasConfirmed: boolean
  heardMs: number
  /** When it must have revoked. For a classic member: when it must have joined or synced. */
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

/** Estimates its memory. */
export function subscriptionBytesOf(declared: Subscription): number {
  const { pattern, protocols, rackId, topics } = declared
  // the protocols of a classic member contain the names
  const nameBytes = protocols.length > 0 ? 0 : topics.reduce((sum, { length }) => sum + length, 0)
  return bytesOf(declared) + pattern.length + (rackId?.length ?? 0) + nameBytes
}
