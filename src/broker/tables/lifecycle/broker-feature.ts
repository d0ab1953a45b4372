import type { Estimates } from '../../../base/heap-budget.ts'
import type { Steps } from '../../../base/steps.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { LogEnd } from '../metadata/logged-table.ts'
import type { DeletionListener, StoredTable } from '../metadata/metadata.ts'

/** What a broker knows when it begins to work as a master or leader. */
export interface Takeover extends LogEnd {
  /** Whether the broker has won a Raft election. Clients have stayed connected to its group then. */
  readonly isElected: boolean
  /** Wall clock time of that election, or else of the opening of the store. */
  readonly beganMs: number
}

/** Something whose messages take disk space until an operator or a consumer frees them. */
export interface SpaceHolder {
  /** Such as `queue`. The largest holders of each kind are shown. */
  readonly kind: string
  readonly name: string
  /** An estimate. A message can count for several holders. */
  readonly bytes: number
  /** The words of the command that frees the space, without quotes. A `--` before the last one is shown only if necessary. */
  readonly command: readonly string[]
  /** Where a user needs rights to see the name. Without it, `Get` on the cluster is enough. */
  readonly owner?: { readonly vhost: string } | { readonly topics: readonly string[] }
}

/** A `slave` serves consumers. A Raft `follower` changes nothing but what its group commits. */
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
  /** The broker loads, journals and replicates them. Backups include them. */
  readonly tables?: readonly StoredTable[]
  /**
   * Topics whose lost queue files the store must find before their log files expire, or their offsets are used again.
   * @param load reads the file of a table, because the tables are not open yet
   */
  watchedTopics?(load: (table: StoredTable) => Steps): Steps<Iterable<string>>
  /** Throws MqError storeUnreadable if the tables do not fit the store. Nothing has expired yet. */
  checkTables?(): void
  /** Called when the store and the tables are open. Nothing may be added to the log yet. */
  opened?(): void
  follow?(kind: ReplicaKind): void
  start?(takeover: Takeover): void
  /** Called when the wall clock was set. Stored times must move by the same amount. */
  clockSet?(byMs: number): void
  /** Whether `clockSet` is called at a replica too. Times in copied tables move only at their master. */
  readonly hasOwnTimes?: boolean
  /** Called when an admin sets or deletes the offset of a group. */
  offsetReplaced?(group: string, queue: TopicQueue): void
  /** Called at a master now and then, to free the memory of topics and groups that no longer exist. */
  forgetDeleted?(): void
  /** Whether it has users or rules of its own. Refusals of a full disk then name no topics and queues. */
  readonly restrictsAccess?: boolean
  connectionClosed?(connectionId: number): void
  /**
   * Called at a master before the log files below `minOffset` expire. A store that deletes for space does not ask.
   * @returns log offset of the first record that the feature still needs
   */
  retainFrom?(minOffset: number): number | Promise<number>
  /** Called in any role while the disk fills, and read over many turns. */
  holders?(): Iterable<SpaceHolder> | AsyncIterable<SpaceHolder>
  /** Returns its entries of the runtime information that RocketMQ's tools read. */
  runtimeInfo?(): readonly (readonly [name: string, value: string])[]
  /** Like `runtimeInfo`, for entries that only TernMQ's tools get. */
  toolInfo?(): readonly (readonly [name: string, value: string])[]
  /** The memory that its state takes, in any role. See `HeapBudget.track`. */
  readonly estimates?: Estimates
  /** Ends waiting requests and refuses new ones. May be called several times. */
  drain?(): void
  /** Log and tables are still writable. */
  stop?(): Promise<void> | void
  /** The tables are still writable. */
  close?(): void
}
