/** The tables and state files that a server has repaired since its start, also before its store was open. */
export class FileRepairs {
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
