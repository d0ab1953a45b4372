import type { Clock, Timer } from '../../../base/host.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { RaftLog } from './raft-log.ts'
import type { SyncTimes } from './sync-times.ts'

interface Parts {
  readonly clock: Clock
  readonly log: Pick<RaftLog, 'isDirty' | 'isRosterChanging' | 'sync' | 'write'>
  readonly store: MessageStore
  readonly isLazy: boolean
  readonly syncTimes: SyncTimes
  /** Called before it is decided whether another sync must follow. */
  readonly syncEnds: () => void
  /** Called when the readies up to this one count as persisted. */
  readonly persisted: (number: number) => void
  readonly failed: (error: unknown) => void
}

/**
 * Decides when entries count as persisted: after their sync, or with `isLazy` when the kernel has them. One
 * sync runs at a time, and the next one covers all that arrived meanwhile.
 */
export class Persistence {
  readonly #parts: Parts
  #wanted = 0
  #syncing: Promise<void> | undefined
  /** They wait for the next sync that begins. */
  readonly #waiters: (() => void)[] = []
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether a new entry would wait for the end of another sync. */
  get isSyncing(): boolean {
    return this.#syncing !== undefined && !this.#parts.isLazy
  }

  /** See `SyncTimes.isProbeDue`. */
  tick(): void {
    if (!this.#syncing && !this.#isStopped && this.#parts.syncTimes.isProbeDue) this.#sync()
  }

  /**
   * Persists what the readies up to this one have added to the log.
   * @throws the disk's error
   */
  flush(number: number): void {
    const { log, persisted } = this.#parts
    this.#wanted = number
    if (this.#isLazy) {
      log.write()
      this.#syncLater()
      persisted(number)
    } else if (this.#syncing) log.write()
    else if (log.isDirty) this.#sync()
    else persisted(number)
  }

  /** Calls back when the disk has the entries that count as persisted now. Never does after a stop or a failure. */
  whenKept(callback: () => void): void {
    if (this.#parts.isLazy) {
      this.#waiters.push(callback)
      if (!this.#syncing && !this.#isStopped) this.#sync()
    } else callback()
  }

  /** Resolves when no sync is under way. No other one begins. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#syncing
  }

  #syncLater(): void {
    const { clock, log, store } = this.#parts
    if (this.#syncing || !log.isDirty) return
    if (store.log.isSyncDue) this.#sync()
    else this.#timer ??= clock.after(store.settings.flushIntervalMs, () => this.#sync())
  }

  #sync(): void {
    const { failed, log, syncTimes } = this.#parts
    const number = this.#wanted
    const waiters = this.#waiters.splice(0)
    this.#timer?.cancel()
    this.#timer = undefined
    syncTimes.began()
    this.#syncing = log
      .sync()
      .then(() => this.#synced(number, waiters))
      .catch((error) => {
        syncTimes.ended()
        failed(error)
      })
  }

  #synced(number: number, waiters: readonly (() => void)[]): void {
    const { log, persisted, syncEnds, syncTimes } = this.#parts
    syncTimes.ended()
    syncEnds()
    this.#syncing = undefined
    if (this.#isStopped) return
    for (const waiter of waiters) waiter()
    const isAwaited = this.#waiters.length > 0
    if (this.#isLazy) {
      if (isAwaited) this.#sync()
      else this.#syncLater()
      persisted(this.#wanted)
    } else if (log.isDirty || isAwaited) {
      this.#sync()
      persisted(number)
    } else persisted(this.#wanted)
  }

  /**
   * After a power loss, a member must know whom to ask for what it has lost. And no committed entry may be left
   * only at a learner, which cannot become the leader.
   */
  get #isLazy(): boolean {
    return this.#parts.isLazy && !this.#parts.log.isRosterChanging
  }
}
