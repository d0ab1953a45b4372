import type { Logger, Random } from '../../../base/host.ts'

/** The place of an entry in a Raft log. */
export interface LogPosition {
  readonly index: number
  readonly term: number
}

/** A change of one node. `addVoter` also promotes a learner, and changes nothing for a voter. */
export interface NodeChange {
  readonly kind: 'addLearner' | 'addVoter' | 'remove'
  readonly node: number
}

export interface EngineEntry extends LogPosition {
  readonly change: NodeChange | undefined
  /**
   * What was proposed; empty in the first entry of a leader. Unless the entry is a change, its first
   * four bytes (big-endian) are its weight: the number of bytes that travel beside it.
   */
  readonly data: Buffer
}

export interface EngineMessage {
  readonly to: number
  /** `vote` is a request for a vote or pre-vote. `timeoutNow` hands over the leadership. */
  readonly kind: 'append' | 'snapshot' | 'vote' | 'timeoutNow' | 'other'
  /** Term of the message. */
  readonly term: number
  /**
   * `append`: the entry before its first one. `snapshot`: the last entry that it includes. `vote`: the
   * last entry of the candidate.
   */
  readonly position: LogPosition
  readonly entryCount: number
  /** For `step` of the receiver. */
  readonly bytes: Buffer
}

export type EngineRole = 'follower' | 'candidate' | 'leader'

/** The work that the engine has for its caller. Its buffers stay valid. */
export interface Ready {
  /** For `persisted`. */
  readonly number: number
  readonly role: EngineRole
  /** 0 if no leader is known. */
  readonly leader: number
  /** Term and vote must be on disk before any of these messages is sent. */
  readonly term: number
  readonly vote: number
  /** The last entry that is committed, and persisted here. */
  readonly applicable: number
  /** A snapshot that replaces the whole log. */
  readonly snapshot: LogPosition | undefined
  /** Entries to store. They replace those with the same or a higher index. */
  readonly entries: readonly EngineEntry[]
  /** May be sent at once. */
  readonly messages: readonly EngineMessage[]
  /** May be sent when this and all earlier readies are persisted. */
  readonly persistedMessages: readonly EngineMessage[]
}

/** What a leader knows of another node. */
export interface Progress {
  /** The last entry that it has. */
  readonly matched: number
  /** Whether a snapshot for it is under way. */
  readonly awaitsSnapshot: boolean
}

export interface EngineOptions {
  /** From 1 to 2^32 - 1. */
  readonly node: number
  readonly random: Random
  readonly log: Logger
  readonly heartbeatTicks: number
  /** A follower without a leader begins an election after at least `min` and fewer than `max` ticks. */
  readonly electionTicks: { readonly min: number; readonly max: number }
  /** Maximum number of appends to one node without a response. */
  readonly inFlightMax: number
  /** Maximum size and weight of the entries of one append. It has at least one. */
  readonly messageBytesMax: number
  /** What was stored. A node that has never been in a group has only zeros and empty lists. */
  readonly stored: {
    /** The entry before the first one. */
    readonly base: LogPosition
    readonly entries: readonly EngineEntry[]
    readonly term: number
    readonly vote: number
    readonly committed: number
    readonly applied: number
    /** The nodes after the entry `applied`. */
    readonly voters: readonly number[]
    readonly learners: readonly number[]
  }
}

/**
 * One node of a Raft group, with pre-vote and check-quorum. It has no clock, disk or network. A broken
 * invariant throws MqError internal, and so does each later call.
 */
export interface Engine {
  tick(): void
  /** Begins an election now. */
  campaign(): void
  /** Lets a leader hand over to another voter. It accepts no proposals until that ends or times out. */
  transfer(to: number): void
  /** @returns false if this node is not the leader, or hands over */
  propose(data: Buffer): boolean
  /** @returns false as `propose`, while another change is not applied, and if no voter would be left */
  proposeChange(change: NodeChange, data: Buffer): boolean
  /**
   * Takes a message of another node. Ignores one that is invalid, is a proposal, has a change that this
   * engine would not propose, or is not from `from` to this node.
   */
  step(from: number, bytes: Buffer): void
  /** @returns undefined if there is nothing to do. Otherwise call it again, also before `persisted` */
  ready(): Ready | undefined
  /** Called when the entries and snapshots of all readies up to this one are on disk. */
  persisted(number: number): void
  /** Called when the entries up to this one are applied. Carries out their changes of nodes. */
  applied(index: number): void
  /**
   * Reports a snapshot of an applied entry. The nodes in it get it if they need
   * entries that are gone. Until the first call, there is no snapshot.
   */
  offerSnapshot(at: LogPosition, voters: readonly number[], learners: readonly number[]): void
  /** Forgets the entries up to this one. It must be applied. */
  compact(index: number): void
  /** Undefined if this node is not the leader, or the other one is not in the group. */
  progressOf(node: number): Progress | undefined
  /** Lets a leader forget which entries a node has, because it has lost some. */
  resetProgress(node: number): void
  /** Called at a leader when a message for a node was lost. */
  unreachable(node: number): void
  /** Called at a leader when a snapshot did not arrive. */
  snapshotFailed(node: number): void
}
