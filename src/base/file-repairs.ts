/** What a server has repaired since its start. This outlasts its store, which opens again in each new role. */
export class FileRepairs {
  /** Bytes of the log that were replaced, and that other replicas have sent for it. */
  logBytes = 0
  fetchedBytes = 0
  /** Bytes that were written into segments instead of damaged ones. Optional for hosts of older programs. */
  segmentBytes?: number = 0
  /** Tables and state files. */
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
