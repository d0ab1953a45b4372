const NO_STATES: ReadonlySet<never> = new Set()

/** Indexes group-topic states by group or by topic name, so that a lookup need not scan all states. */
export class StateIndex<State> {
  readonly #states = new Map<string, Set<State>>()

  of(name: string): ReadonlySet<State> {
    return this.#states.get(name) ?? NO_STATES
  }

  add(name: string, state: State): void {
    const states = this.#states.get(name)
    if (states) states.add(state)
    else this.#states.set(name, new Set([state]))
  }

  delete(name: string, state: State): void {
    const states = this.#states.get(name)
    states?.delete(state)
    if (states?.size === 0) this.#states.delete(name)
  }
}
