import { WAITS_FOR_CATALOGUE } from '../protocol/catalogue/status.ts'

/** Whether the catalogue allows a process to serve clients. It outlasts the brokers, so an election needs no keeper. */
export class Clearance {
  /** The revision that a waiting broker must apply at least. */
  floor = 0
  /** Whether a broker of this process has checked if it must wait. */
  isChecked = false
  #problem: string | undefined
  readonly #watchers = new Set<() => void>()

  /** Why clients are refused. Undefined if they are served. */
  get problem(): string | undefined {
    return this.#problem
  }

  get isCleared(): boolean {
    return this.#problem === undefined
  }

  hold(reason: string): void {
    this.#set(`${WAITS_FOR_CATALOGUE}: ${reason}`)
  }

  clear(): void {
    this.floor = 0
    this.#set(undefined)
  }

  /**
   * Calls back when `isCleared` has changed.
   * @returns stops it
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  #set(problem: string | undefined): void {
    const { isCleared } = this
    this.#problem = problem
    if (isCleared !== this.isCleared) for (const watcher of [...this.#watchers]) watcher()
  }
}
