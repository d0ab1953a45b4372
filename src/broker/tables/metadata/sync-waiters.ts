import type { Clock, Timer } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'

/** Longest wait for a sync. If the disk hangs, popped messages must not use up their attempts undelivered. */
const WAIT_MS_MAX = 5000

interface Batch {
  readonly callbacks: (() => void)[]
  readonly timer: Timer
}

/** Responses that wait for a sync. Only one sync runs at a time, and the next one covers all that came meanwhile. */
export class SyncWaiters {
  readonly #clock: Clock
  readonly #turn: Turn
  readonly #sync: () => Promise<void>
  #next: Batch | undefined
  #isSyncing = false

  /** @param sync must not reject */
  constructor(clock: Clock, turn: Turn, sync: () => Promise<void>) {
    this.#clock = clock
    this.#turn = turn
    this.#sync = sync
  }

  add(callback: () => void): void {
    if (!this.#next) {
      const batch: Batch = {
        callbacks: [],
        timer: this.#clock.after(WAIT_MS_MAX, () => this.#release(batch)),
      }
      this.#next = batch
      this.#turn.addSend(this.#begin)
    }
    this.#next.callbacks.push(callback)
  }

  /** Starts the next sync. It runs after the work of a turn, which writes the changes. */
  readonly #begin = (): void => {
    const batch = this.#next
    if (!batch || this.#isSyncing) return
    this.#next = undefined
    this.#isSyncing = true
    void this.#sync().then(() => {
      this.#isSyncing = false
      this.#release(batch)
      this.#turn.addSend(this.#begin)
    })
  }

  #release(batch: Batch): void {
    if (batch === this.#next) this.#next = undefined
    batch.timer.cancel()
    for (const callback of batch.callbacks.splice(0)) this.#turn.addWork(callback)
  }
}
