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
  /** Stops all work permanently. */
  stop(): void
}

interface DurabilityEvents {
  /** All records before `position` are as durable as the mode requires. */
  confirmed(position: number): void
  /** Records before `position` have waited longer than the mode allows. */
  late(position: number): void
  /** A datasync has failed. Nothing more can be confirmed with this file handle. */
  failed(error: unknown): void
}

/**
 * Decides when messages count as stored that this machine has: replication can wait until other
 * machines have a copy. It calls `MessageStore.confirm` for these.
 */
export interface CopyRule {
  /** Whether producers wait for other machines. */
  readonly waits: boolean
  /** Called when everything before `position` is as durable here as the flush mode requires. */
  stored(position: number): void
  /**
   * Whether messages can be removed until they are confirmed, as in a Raft group. Then no producer gets
   * a result before that, also not after a timeout.
   */
  readonly isRevocable?: boolean
  /** Offset before which enough slaves have everything, if messages without their copies are confirmed too. */
  copiedEnd?(): number | undefined
  /** Copies that a stored message has, with that of this machine. Default: 2 if `waits`, else 1. */
  readonly copiesNeeded?: number
  /** The offset before which each connected replica has everything. */
  replicaEnds?(): readonly number[]
  /** Like `replicaEnds`, for the slave with this replica id. -1 if it is not connected. */
  endOf?(replicaId: string): number
  /** Replica ids of the connected slaves that have had nearly the whole log. */
  caughtUpIds?(): readonly string[]
  /** Whether consumers must wait, because the queues may have messages that lack their copies. */
  readonly holdsReads?: boolean
  /** Why the store refuses messages, while earlier ones lack their copies. */
  readonly uncopiedRefusal?: string | undefined
  /** Whether fewer slaves are connected than a message waits for. */
  readonly lacksSlaves?: boolean
  /** Called at the end of a turn whose messages are written in a later one. */
  writesLater?(): void
  /** Called when a write or a datasync of the log has failed. */
  failed?(error: unknown): void
  /** Called when the store begins to refuse messages, for example because its disk is full. */
  refuses?(): void
  /**
   * Called before a checkpoint or a deletion of queues. Neither can be undone, so a power loss must not take
   * back what is confirmed.
   * @throws the disk's error
   */
  keepConfirmed?(): void
  /**
   * Resolves when a power loss cannot take back what is confirmed now. It never does if the role ends before.
   * Default: a sync of the log is enough.
   */
  whenKept?(): Promise<void>
  /** Whether messages are confirmed before their sync. Default: with ASYNC_FLUSH. */
  readonly isLazy?: boolean
  /** Returns the offset up to which a full disk may delete messages that have not expired. Default: all. */
  forcibleEnd?(): number
  /**
   * Returns the offset up to which replicas allow the log to be sorted before it expires, and the revive log to be
   * trimmed. Default: all.
   */
  sortableEnd?(isUrgent: boolean): number
  /**
   * Waits until the tables, as they are at the call, are committed in the group. Default: they are.
   * @returns false if nothing may be destroyed because of them
   */
  whenCommitted?(): Promise<boolean>
}

/**
 * ASYNC_FLUSH: confirms messages when the kernel has the bytes. Syncs them every `intervalMs`, or
 * sooner if there are many.
 */
class KernelDurability implements Durability {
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
class DiskDurability implements Durability {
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
    this.#watch(this.#log.writtenEnd)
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

  /** Limits the time that producers wait for a device that hangs. */
  #watch(position: number): void {
    this.#watchdog?.cancel()
    this.#watchdog = this.#clock.after(this.#timeoutMs, () => {
      this.#events.late(position)
      this.#watch(this.#log.writtenEnd)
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
    ? new DiskDurability({ log, clock, timeoutMs: settings.syncFlushTimeoutMs, events })
    : new KernelDurability({ log, clock, intervalMs: settings.flushIntervalMs, events })
}
