/** Repair counters of a server since its start. They outlive the store, which is reopened at each role change. */
export class FileRepairs {
  /** Damaged log bytes that were replaced. `fetchedBytes` counts the bytes that other replicas sent for this. */
  logBytes = 0
  fetchedBytes = 0
  /** Damaged segment bytes that were replaced. Optional, because a `Host` of an older version lacks it. */
  segmentBytes?: number = 0
  /** Number of repaired tables and state files. */
  count = 0
  newest: { readonly path: string; readonly atMs: number } | undefined
  readonly #clock: { nowMs(): number }

  constructor(clock: { nowMs(): number }) {
    this.#clock = clock
  }

  add(path: string): void {
    this.count++
    this.newest = { path, atMs: this.#clock.nowMs() }
  }
}
