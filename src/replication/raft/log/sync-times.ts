import type { Clock } from '../../../base/host.ts'

/** Syncs that take less than this never count as slow. */
export const SLOW_SYNC_MS = 250

/** After slow syncs, an idle member syncs this often, to notice that its disk has recovered. */
const PROBE_MS = 1000

/** Measures how long Raft log syncs take. The measurements are kept when the member's `RaftNode` is replaced. */
export class SyncTimes {
  readonly #clock: Pick<Clock, 'monoMs'>
  /** The durations of the last three syncs, oldest first. */
  readonly #durationsMs = [0, 0, 0]
  #beganMs: number | undefined
  #endedMs: number | undefined

  constructor(clock: Pick<Clock, 'monoMs'>) {
    this.#clock = clock
  }

  /** The median duration of the last three syncs, or the running one's age if greater. Undefined before the first. */
  get typicalMs(): number | undefined {
    if (this.#beganMs === undefined && this.#endedMs === undefined) return undefined
    const runningMs = this.#beganMs === undefined ? 0 : this.#clock.monoMs() - this.#beganMs
    return Math.max(this.#durationsMs.toSorted((one, other) => one - other)[1] ?? 0, runningMs)
  }

  get isProbeDue(): boolean {
    const hasSlow = this.#durationsMs.some((ms) => ms >= SLOW_SYNC_MS)
    return hasSlow && this.#clock.monoMs() - (this.#endedMs ?? 0) >= PROBE_MS
  }

  began(): void {
    this.#beganMs = this.#clock.monoMs()
  }

  ended(): void {
    if (this.#beganMs === undefined) return
    this.#endedMs = this.#clock.monoMs()
    this.#durationsMs.shift()
    this.#durationsMs.push(this.#endedMs - this.#beganMs)
    this.#beganMs = undefined
  }
}
