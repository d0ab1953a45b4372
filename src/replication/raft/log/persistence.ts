import type { Clock, Timer } from '../../../base/host.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { RaftLog } from './raft-log.ts'
import type { SyncTimes } from './sync-times.ts'

interface RaftPersistenceParts {
  readonly clock: Clock
  readonly log: Pick<RaftLog, 'isDirty' | 'isRosterChanging' | 'sync' | 'write'>
  readonly store: MessageStore
  readonly isLazy: boolean
  readonly syncTimes: SyncTimes
  /** Called when a sync ends, before deciding whether another sync must follow. */
  readonly syncEnds: () => void
  /** Called when all of the Raft engine's work batches (`Ready`) up to this number count as persisted. */
  readonly persisted: (number: number) => void
  readonly failed: (error: unknown) => void
}

/**
 * Decides when entries count as persisted: after their sync, or with `isLazy` when the kernel has them. One
 * sync runs at a time, and the next one covers all that arrived meanwhile.
 */
export class RaftPersistence {
  readonly #parts: RaftPersistenceParts
  #readyToPersist = 0
  #syncing: Promise<void> | undefined
  /** Callbacks that wait for the next sync to begin and finish. */
  readonly #waiters: (() => void)[] = []
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: RaftPersistenceParts) {
    this.#parts = parts
  }

  /** Whether a new entry would wait for the end of another sync. */
  get isSyncing(): boolean {
    return this.#syncing !== undefined && !this.#parts.isLazy
  }

  /** Starts a probe sync after slow syncs, to find out whether the disk has recovered. */
  tick(): void {
    if (!this.#syncing && !this.#isStopped && this.#parts.syncTimes.isProbeDue) this.#sync()
  }

  /**
   * Persists what each engine `Ready` up to this number has added to the log.
   * @throws the disk's error
   */
  flush(number: number): void {
    const { log, persisted } = this.#parts
    this.#readyToPersist = number
    if (this.#isLazy) {
      log.write()
      this.#syncLater()
      persisted(number)
    } else if (this.#syncing) log.write()
    else if (log.isDirty) this.#sync()
    else persisted(number)
  }

  /** Calls back once the entries acknowledged so far are synced to disk. Never calls back after a stop or failure. */
  whenKept(callback: () => void): void {
    if (this.#parts.isLazy) {
      this.#waiters.push(callback)
      if (!this.#syncing && !this.#isStopped) this.#sync()
    } else callback()
  }

  /** Prevents further syncs, and resolves when the current one has ended. */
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
    const number = this.#readyToPersist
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
      persisted(this.#readyToPersist)
    } else if (log.isDirty || isAwaited) {
      this.#sync()
      persisted(number)
    } else persisted(this.#readyToPersist)
  }

  /**
   * Whether entries count as persisted before their sync. Never during a membership change: after a power loss, a
   * member must know whom to ask for lost entries, and no committed entry may survive only at a learner.
   */
  get #isLazy(): boolean {
    return this.#parts.isLazy && !this.#parts.log.isRosterChanging
  }
}
