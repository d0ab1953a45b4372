import type { Clock, Timer } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'

/** Longest wait of a response for a sync. If the disk hangs, popped messages would otherwise time out undelivered. */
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
  #nextBatch: Batch | undefined
  #isSyncing = false

  /** @param sync must not reject */
  constructor(clock: Clock, turn: Turn, sync: () => Promise<void>) {
    this.#clock = clock
    this.#turn = turn
    this.#sync = sync
  }

  add(callback: () => void): void {
    if (!this.#nextBatch) {
      const batch: Batch = {
        callbacks: [],
        timer: this.#clock.after(WAIT_MS_MAX, () => this.#release(batch)),
      }
      this.#nextBatch = batch
      this.#turn.addSend(this.#startNextSync)
    }
    this.#nextBatch.callbacks.push(callback)
  }

  /** Starts the next sync. It runs after the work of a turn, which writes the changes. */
  readonly #startNextSync = (): void => {
    const batch = this.#nextBatch
    if (!batch || this.#isSyncing) return
    this.#nextBatch = undefined
    this.#isSyncing = true
    void this.#sync().then(() => {
      this.#isSyncing = false
      this.#release(batch)
      this.#turn.addSend(this.#startNextSync)
    })
  }

  #release(batch: Batch): void {
    if (batch === this.#nextBatch) this.#nextBatch = undefined
    batch.timer.cancel()
    for (const callback of batch.callbacks.splice(0)) this.#turn.addWork(callback)
  }
}
