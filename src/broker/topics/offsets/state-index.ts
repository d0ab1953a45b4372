const NONE: ReadonlySet<never> = new Set()

/** Finds the states of one group, or those of one topic, without a look at all others. */
export class StateIndex<State> {
  readonly #states = new Map<string, Set<State>>()

  of(name: string): ReadonlySet<State> {
    return this.#states.get(name) ?? NONE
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
