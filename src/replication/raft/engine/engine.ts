import type { Logger, Random } from '../../../base/host.ts'

/** The place of an entry in a Raft log. */
export interface LogPosition {
  readonly index: number
  readonly term: number
}

/** A Raft membership change. `addVoter` also promotes a learner, and does nothing for a voter. */
export interface NodeChange {
  readonly kind: 'addLearner' | 'addVoter' | 'remove'
  readonly node: number
}

export interface EngineEntry extends LogPosition {
  readonly change: NodeChange | undefined
  /**
   * The proposed data; empty in a leader's first entry. Except in membership changes, the first four bytes (big-endian)
   * are the entry's weight: the size of the commit log range that is sent with it.
   */
  readonly data: Buffer
}

export interface EngineMessage {
  readonly to: number
  /** `vote` is a request for a vote or pre-vote. `timeoutNow` hands over the leadership. */
  readonly kind: 'append' | 'snapshot' | 'vote' | 'timeoutNow' | 'other'
  readonly term: number
  /**
   * For `append`, the entry before the first sent one. For `snapshot`, its last entry. For `vote`, the candidate's last
   * entry.
   */
  readonly position: LogPosition
  readonly entryCount: number
  /** The encoded message, which the receiver passes to `Engine.step`. */
  readonly bytes: Buffer
}

export type EngineRole = 'follower' | 'candidate' | 'leader'

/** A batch of work that the Raft engine hands to its caller, as in raft-rs. Its buffers stay valid. */
export interface Ready {
  /** The sequence number to pass to `Engine.persisted`. */
  readonly number: number
  readonly role: EngineRole
  /** The leader's node id; 0 if no leader is known. */
  readonly leader: number
  /** Term and vote must be on disk before any of these messages is sent. */
  readonly term: number
  readonly vote: number
  /** Index of the last entry that is committed and persisted locally, and so may be applied. */
  readonly applicable: number
  /** A snapshot that replaces the whole log. */
  readonly snapshot: LogPosition | undefined
  /** Entries to store. They replace those with the same or a higher index. */
  readonly entries: readonly EngineEntry[]
  /** Raft messages that may be sent before this batch is persisted. */
  readonly messages: readonly EngineMessage[]
  /** Messages that may be sent only when this `Ready` and all earlier ones are persisted. */
  readonly persistedMessages: readonly EngineMessage[]
}

/** The leader's view of another node's replication progress. */
export interface Progress {
  /** Index of the last entry that the node is known to have. */
  readonly matched: number
  /** Whether a snapshot is being sent to the node. */
  readonly awaitsSnapshot: boolean
}

export interface EngineOptions {
  /** This node's id, from 1 to 2^32 - 1. */
  readonly node: number
  readonly random: Random
  readonly log: Logger
  readonly heartbeatTicks: number
  /** A follower without a leader begins an election after at least `min` and fewer than `max` ticks. */
  readonly electionTicks: { readonly min: number; readonly max: number }
  /** Maximum number of appends to one node without a response. */
  readonly inFlightMax: number
  /** Maximum size of one append's entries, including their commit log ranges. An append has at least one entry. */
  readonly messageBytesMax: number
  /** The persisted Raft state. A node that has never been in a group has only zeros and empty lists. */
  readonly stored: {
    /** The position just before the first of `entries`. */
    readonly base: LogPosition
    readonly entries: readonly EngineEntry[]
    readonly term: number
    readonly vote: number
    readonly committed: number
    readonly applied: number
    /** The voters as of the last applied entry. */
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
  /** Transfers leadership to another voter. Proposals are refused until the transfer ends or times out. */
  transfer(to: number): void
  /** Proposes a log entry. Returns false if this node is not the leader, or is transferring leadership. */
  propose(data: Buffer): boolean
  /** Proposes a membership change. False if `propose` would be, a change is unapplied, or no voter would remain. */
  proposeChange(change: NodeChange, data: Buffer): boolean
  /**
   * Handles another node's message. Ignores invalid messages, proposals, membership changes that this engine would not
   * propose, and messages that are not from `from` to this node.
   */
  step(from: number, bytes: Buffer): void
  /** Returns the next batch of work, or undefined. Call it until it returns undefined, even before `persisted`. */
  ready(): Ready | undefined
  /** Reports that the entries and snapshots of each `Ready` up to this number are on disk. */
  persisted(number: number): void
  /** Reports that the entries up to this index are applied. Their membership changes then take effect. */
  applied(index: number): void
  /**
   * Registers a snapshot at an applied entry. The listed nodes get it if they need compacted entries. There is no
   * snapshot before the first call.
   */
  offerSnapshot(at: LogPosition, voters: readonly number[], learners: readonly number[]): void
  /** Discards the entries up to this index, which must be applied. */
  compact(index: number): void
  /** A node's replication progress. Undefined if this node is not the leader, or the other is not in the group. */
  progressOf(node: number): Progress | undefined
  /** Makes the leader forget a node's replication progress, because that node has lost entries. */
  resetProgress(node: number): void
  /** Called at a leader when a message for a node was lost. */
  unreachable(node: number): void
  /** Called at a leader when a snapshot did not arrive. */
  snapshotFailed(node: number): void
}
