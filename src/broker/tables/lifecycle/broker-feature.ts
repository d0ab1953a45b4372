import type { HeapEstimators } from '../../../base/heap-budget.ts'
import type { Steps } from '../../../base/steps.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { LogEnd } from '../metadata/logged-table.ts'
import type { DeletionListener, StoredTable } from '../metadata/metadata.ts'

/** What a broker knows when it begins to work as a master or leader. */
export interface Takeover extends LogEnd {
  /** Whether the broker has won a Raft election. If so, clients have stayed connected to its broker group. */
  readonly isElected: boolean
  /** Wall clock time of the election, or else of the opening of the store. */
  readonly beganMs: number
}

/** Something whose messages take disk space until an operator or a consumer frees them. */
export interface SpaceHolder {
  /** The kind of holder, such as `queue`. The largest holders of each kind are shown. */
  readonly kind: string
  readonly name: string
  /** Estimated disk use. A message can count for several holders. */
  readonly bytes: number
  /** The words of the CLI command that frees the space, unquoted. A `--` before the last is shown only if needed. */
  readonly command: readonly string[]
  /** The vhost or topics on which a user needs rights to see the name. If unset, `Get` on the cluster is enough. */
  readonly owner?: { readonly vhost: string } | { readonly topics: readonly string[] }
}

/** A `slave` serves consumers. A Raft `follower` changes nothing except what its group commits. */
export type ReplicaKind = 'slave' | 'follower'

/**
 * A part of a broker that has state or background work. Each hook is called in the order of registration.
 *
 *     master       opened          start  stop  close
 *     slave        opened  follow               close
 *     Raft leader  opened  follow  start  stop  close
 *
 * Any other role change creates a new broker. Timers belong in `Broker.scope`, which closes before `stop`.
 */
export interface BrokerFeature extends DeletionListener {
  /** The feature's tables. The broker loads, journals and replicates them, and backups include them. */
  readonly tables?: readonly StoredTable[]
  /**
   * Topics whose lost queue files the store must detect before their log files expire, or offsets would be reused.
   * @param load reads the file of a table, because the tables are not open yet
   */
  watchedTopics?(load: (table: StoredTable) => Steps): Steps<Iterable<string>>
  /** Throws MqError storeUnreadable if the tables do not match the store. Called before anything expires. */
  checkTables?(): void
  /** Called when the store and the tables are open. Nothing may be added to the log yet. */
  opened?(): void
  follow?(kind: ReplicaKind): void
  start?(takeover: Takeover): void
  /** Called when the wall clock has jumped. Stored times must move by the same amount. */
  clockSet?(byMs: number): void
  /** Whether replicas notify this feature of clock jumps too. Times in replicated tables move only at the master. */
  readonly hasOwnTimes?: boolean
  /** Called when an admin sets or deletes the offset of a group. */
  offsetReplaced?(group: string, queue: TopicQueue): void
  /** Called at a master now and then, to free the memory of topics and groups that no longer exist. */
  forgetDeleted?(): void
  /** Whether the feature has its own users or access rules. Disk-full errors then name no topics or queues. */
  readonly restrictsAccess?: boolean
  connectionClosed?(connectionId: number): void
  /**
   * Called at a master before the log files below `minOffset` expire, but not for deletions forced by a full disk.
   * @returns log offset of the first record that the feature still needs
   */
  retainFrom?(minOffset: number): number | Promise<number>
  /** Lists what uses disk space in this feature. Called in any role while the disk fills; read over many turns. */
  holders?(): Iterable<SpaceHolder> | AsyncIterable<SpaceHolder>
  /** Returns the feature's entries for the runtime information that RocketMQ's tools read. */
  runtimeInfo?(): readonly (readonly [name: string, value: string])[]
  /** Like `runtimeInfo`, for entries that only TernMQ's tools get. */
  toolInfo?(): readonly (readonly [name: string, value: string])[]
  /** Estimates of the memory that the feature's state takes, in any role. See `HeapBudget.track`. */
  readonly estimates?: HeapEstimators
  /** Ends waiting requests and refuses new ones. May be called several times. */
  drain?(): void
  /** Stops a feature that was started. The log and the tables are still writable. */
  stop?(): Promise<void> | void
  /** The last hook of a shutdown, in every role. The tables are still writable. */
  close?(): void
}
