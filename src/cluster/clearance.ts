import { WAITS_FOR_CATALOGUE } from '../protocol/catalogue/status.ts'

/**
 * Whether the catalogue allows this process to serve clients. It survives role changes, so an election does not need
 * the catalogue keeper.
 */
export class ServingClearance {
  /** The catalogue revision that a waiting broker must apply before it serves. */
  requiredRevision = 0
  /** Whether a broker in this process has checked if it must wait for the catalogue. */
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

  refuseClients(reason: string): void {
    this.#setProblem(`${WAITS_FOR_CATALOGUE}: ${reason}`)
  }

  allowClients(): void {
    this.requiredRevision = 0
    this.#setProblem(undefined)
  }

  /**
   * Calls back when `isCleared` has changed.
   * @returns a function that unsubscribes
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  #setProblem(problem: string | undefined): void {
    const { isCleared } = this
    this.#problem = problem
    if (isCleared !== this.isCleared) for (const watcher of [...this.#watchers]) watcher()
  }
}
