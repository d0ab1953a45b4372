import { lowestOf } from '../../base/lists.ts'
import { SLOW_SYNC_MS } from '../../replication/raft/log/sync-times.ts'
import type { Timing } from '../../replication/raft/timing.ts'

/** A member is slow if its syncs take this many times as long as those of another one. */
const SLOWNESS_FACTOR = 4

/** The sync time that counts as slow if no other member reports one to compare with. It equals a client's timeout. */
const SLOW_SYNC_ALONE_MS = 3000

/** How long syncs must be slow before the member counts as slow, and fast before it no longer does. */
const SLOW_FOR_MS = 3000
const FAST_FOR_MS = 10_000

/** Decides whether the disk of this member is persistently slower than those of the others. */
export class SlowDiskDetector {
  isSlow = false
  readonly #timing: Timing
  /** Consecutive ticks whose sync times contradict the current verdict. Ticks, unlike time, ignore a process pause. */
  #ticks = 0

  constructor(timing: Timing) {
    this.#timing = timing
  }

  /** Updates `isSlow` from the sync durations of this member and of the others. */
  tick(ownMs: number, othersMs: readonly number[]): void {
    const limitMs =
      othersMs.length > 0 ? Math.max(SLOWNESS_FACTOR * lowestOf(othersMs), SLOW_SYNC_MS) : SLOW_SYNC_ALONE_MS
    const isSlowNow = ownMs >= limitMs
    this.#ticks = isSlowNow === this.isSlow ? 0 : this.#ticks + 1
    if (this.#ticks < this.#timing.ticks(this.isSlow ? FAST_FOR_MS : SLOW_FOR_MS)) return
    this.isSlow = isSlowNow
    this.#ticks = 0
  }
}
