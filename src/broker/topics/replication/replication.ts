import type { ReplicationStatus } from '../../../protocol/body/replication-status.ts'
import type { GroupQueue, ReadRange } from '../offsets/slave-reads.ts'

/**
 * Replication of this broker, as its requests see it. `server` connects the implementation.
 */
export interface Replication {
  status(): ReplicationStatus
  /** Whether this slave is connected to its master. */
  readonly isMasterUp: boolean
  /** The stored number of replicas, with this broker. Only an operator lowers it. Default: 1. */
  readonly replicaCount?: number
  /** Identifies the store of a master or slave. A replacement has another id. */
  readonly replicaId?: string | undefined
  /** Whether this master accepts no messages until its slaves have repaired its log. They must find it. */
  readonly isHeld?: boolean
  /** Whether its master refuses this slave, so that clients should read from another one. */
  readonly isRefused?: boolean
  /** Whether another slave has more messages, while there is no master. */
  readonly isBehind?: boolean
  /**
   * What a group has read at the slaves of this master. Undefined if there are none that know it.
   * Slaves that do not respond in time are left out.
   */
  readAtSlaves?(queue: GroupQueue): Promise<readonly ReadRange[]> | undefined
  /** Bytes that each connected replica can write below its diskSpaceWarningLevelRatio, by name. */
  roomOfOthers?(): Promise<ReadonlyMap<string, number>> | undefined
  /** Offset from which on a running member of a Raft group still needs the log of its leader. */
  readonly neededFrom?: number
  /** Term of a member of a Raft group. */
  readonly term?: number
  /**
   * Resolves when a Raft group has committed all that its leader has done so far. Never does if this broker
   * stops being the leader before.
   */
  committed?(): Promise<void>
  /** Called when the leader of a Raft group could not do what it has told the group. It starts again. */
  failed?(error: unknown): void
  /** `MessageStore.expiredEnd` of the present or last master; 0 if it is unknown. Only for slaves. */
  masterLogStart?(): Promise<number>
}
