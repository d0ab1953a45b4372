import type { ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import type { GroupQueue, ReadRange } from '../offsets/slave-reads.ts'

/** The view of replication that request handlers use. The `server` layer supplies the implementation. */
export interface Replication {
  status(): ReplicationStatus
  /** Whether this slave is connected to its master. */
  readonly isMasterUp: boolean
  /** The stored number of replicas, with this broker. Only an operator lowers it. Default: 1. */
  readonly replicaCount?: number
  /** Identifies the store of a master or slave. A replacement has another id. */
  readonly replicaId?: string | undefined
  /** Whether this master refuses messages until its slaves have repaired its log. It stays visible to those slaves. */
  readonly isHeld?: boolean
  /** Whether this slave is refused by its master, so that clients should read from another slave. */
  readonly isRefused?: boolean
  /** Whether another slave has more messages, while there is no master. */
  readonly isBehind?: boolean
  /**
   * Returns the ranges that a group has read at this master's slaves. Undefined if no slave records them. Slaves that
   * do not respond in time are left out.
   */
  readAtSlaves?(queue: GroupQueue): Promise<readonly ReadRange[]> | undefined
  /** Bytes that each connected replica can write below its diskSpaceWarningLevelRatio, by name. */
  roomOfOthers?(): Promise<ReadonlyMap<string, number>> | undefined
  /** The first offset of the leader's log that a running Raft member still needs. */
  readonly neededFrom?: number
  /** Term of a member of a Raft group. */
  readonly term?: number
  /**
   * Resolves when a Raft group has committed all that its leader has done so far. Never does if this broker
   * stops being the leader before.
   */
  committed?(): Promise<void>
  /** Called when a Raft leader fails to apply a change that it has already replicated. The broker then restarts. */
  failed?(error: unknown): void
  /** Offset before which the current or last master's log has expired; 0 if unknown. Only for slaves. */
  masterLogStart?(): Promise<number>
}
