import type { Clock, Timer } from '../../base/host.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { StoreSettings } from '../store-settings.ts'

/**
 * Decides when a message may be read and acknowledged, depending on the flush mode. It is notified
 * of written bytes and confirms positions of the log.
 */
export interface Durability {
  /** Called when the kernel has all bytes before `writtenEnd`. May confirm in the same turn. */
  written(writtenEnd: number): void
  /** Whether messages with the property WAIT=false are answered as soon as they are written. */
  readonly mayAnswerWritten: boolean
  /** Stops all syncs and timers permanently. */
  stop(): void
}

interface DurabilityEvents {
  /** Called when all records before `position` are as durable as the flush mode requires. */
  confirmed(position: number): void
  /** Called when the records before `position` have waited for their sync longer than the timeout. */
  late(position: number): void
  /** A datasync has failed. Nothing more can be confirmed with this file handle. */
  failed(error: unknown): void
}

/**
 * Replication's hook into the append path. It decides when locally stored messages count as stored, for example once
 * other machines have a copy, and then calls `MessageStore.confirm`.
 */
export interface ReplicationPolicy {
  /** Whether producers wait until other machines have a copy of their messages. */
  readonly waits: boolean
  /** Called when everything before `position` is as durable here as the flush mode requires. */
  stored(position: number): void
  /**
   * Whether unconfirmed messages can still be removed, as in a Raft group. Producers then get no result before the
   * confirmation, not even after a timeout.
   */
  readonly isRevocable?: boolean
  /** The log offset up to which enough slaves have copies, in modes that also confirm messages without them. */
  copiedEnd?(): number | undefined
  /** Number of copies that a stored message has, including the local one. Default: 2 if `waits`, else 1. */
  readonly copiesNeeded?: number
  /** For each connected replica, the log offset up to which it has the log. */
  replicaEnds?(): readonly number[]
  /** Log offset up to which the slave with this replica id has the log; -1 if it is not connected. */
  endOf?(replicaId: string): number
  /** Replica ids of the connected slaves that have caught up with nearly the whole log at some point. */
  caughtUpIds?(): readonly string[]
  /** Whether consumers must wait, because the queues may contain messages that are not replicated yet. */
  readonly holdsReads?: boolean
  /** Why the store refuses new messages while earlier ones are not replicated yet. */
  readonly uncopiedRefusal?: string | undefined
  /** Whether fewer slaves are connected than are required to confirm a message. */
  readonly lacksSlaves?: boolean
  /** Called at the end of a turn if the log write of its messages is deferred to a later turn. */
  writesLater?(): void
  /** Called when a write or a datasync of the log has failed. */
  failed?(error: unknown): void
  /** Called when the store begins to refuse messages, for example because its disk is full. */
  refuses?(): void
  /**
   * Makes the confirmed position durable. Called before a checkpoint or a queue deletion, because neither can be undone
   * after a power loss.
   * @throws the disk's error
   */
  keepConfirmed?(): void
  /**
   * Resolves when the messages confirmed so far survive a power loss. Never resolves if the replication role ends
   * first. Default: a log sync is enough.
   */
  whenKept?(): Promise<void>
  /** Whether messages are confirmed before their sync. Default: with ASYNC_FLUSH. */
  readonly isLazy?: boolean
  /** Returns the offset up to which a full disk may delete messages that have not expired. Default: no limit. */
  forcibleEnd?(): number
  /**
   * Returns the offset up to which replicas allow the log to be moved into segments early, and the pop revive log to be
   * trimmed. Default: no limit.
   */
  sortableEnd?(isUrgent: boolean): number
  /**
   * Waits until the broker group has committed the current state of the metadata tables. Default: no wait.
   * @returns false if no data may be deleted on the basis of that state
   */
  whenCommitted?(): Promise<boolean>
}

/**
 * ASYNC_FLUSH: confirms messages when the kernel has the bytes. Syncs them every `intervalMs`, or
 * sooner if there are many.
 */
class AsyncFlushDurability implements Durability {
  readonly mayAnswerWritten = false
  readonly #log: CommitLog
  readonly #clock: Clock
  readonly #intervalMs: number
  readonly #events: DurabilityEvents
  #timer: Timer | undefined
  #isFlushing = false
  #isStopped = false

  constructor(parts: { log: CommitLog; clock: Clock; intervalMs: number; events: DurabilityEvents }) {
    this.#log = parts.log
    this.#clock = parts.clock
    this.#intervalMs = parts.intervalMs
    this.#events = parts.events
  }

  written(writtenEnd: number): void {
    this.#events.confirmed(writtenEnd)
    if (this.#isFlushing || this.#isStopped) return
    if (this.#log.isSyncDue) void this.#flush()
    else this.#timer ??= this.#clock.after(this.#intervalMs, () => void this.#flush())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #flush(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#isFlushing = true
    try {
      await this.#log.datasync()
    } catch (error) {
      if (!this.#isStopped) this.#events.failed(error)
      return
    } finally {
      this.#isFlushing = false
    }
    if (this.#log.writtenEnd > this.#log.durableEnd && !this.#isStopped) this.written(this.#log.writtenEnd)
  }
}

/**
 * SYNC_FLUSH: confirms messages when the device has the bytes. Runs one datasync at a time; the
 * next one includes all messages that arrived in the meantime.
 */
class SyncFlushDurability implements Durability {
  readonly mayAnswerWritten = true
  readonly #log: CommitLog
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #events: DurabilityEvents
  #isSyncing = false
  #isStopped = false
  #watchdog: Timer | undefined

  constructor(parts: { log: CommitLog; clock: Clock; timeoutMs: number; events: DurabilityEvents }) {
    this.#log = parts.log
    this.#clock = parts.clock
    this.#timeoutMs = parts.timeoutMs
    this.#events = parts.events
  }

  written(_writtenEnd: number): void {
    if (!this.#isSyncing && !this.#isStopped) void this.#sync()
  }

  stop(): void {
    this.#isStopped = true
    this.#watchdog?.cancel()
  }

  async #sync(): Promise<void> {
    this.#isSyncing = true
    this.#startWatchdog(this.#log.writtenEnd)
    let end = 0
    try {
      end = await this.#log.datasync()
    } catch (error) {
      if (!this.#isStopped) this.#events.failed(error)
      return
    } finally {
      this.#isSyncing = false
      this.#watchdog?.cancel()
    }
    if (this.#isStopped) return
    this.#events.confirmed(end)
    if (this.#log.writtenEnd > this.#log.durableEnd) this.written(this.#log.writtenEnd)
  }

  /** Starts the timeout that limits how long producers wait for a sync that hangs. */
  #startWatchdog(position: number): void {
    this.#watchdog?.cancel()
    this.#watchdog = this.#clock.after(this.#timeoutMs, () => {
      this.#events.late(position)
      this.#startWatchdog(this.#log.writtenEnd)
    })
  }
}

export function durabilityFor(
  settings: StoreSettings,
  log: CommitLog,
  clock: Clock,
  events: DurabilityEvents,
): Durability {
  return settings.flushDiskType === 'SYNC_FLUSH'
    ? new SyncFlushDurability({ log, clock, timeoutMs: settings.syncFlushTimeoutMs, events })
    : new AsyncFlushDurability({ log, clock, intervalMs: settings.flushIntervalMs, events })
}
