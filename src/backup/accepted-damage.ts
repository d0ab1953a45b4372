import { MqError } from '../base/errors.ts'

/** Collects the damage found in a restore's source, or refuses it unless the operator accepts damage. */
export class AcceptedDamage {
  readonly #problems = new Set<string>()
  readonly #isAccepted: boolean
  readonly #refusalOf: (problem: string) => string

  constructor(isAccepted: boolean, refusalOf: (problem: string) => string) {
    this.#isAccepted = isAccepted
    this.#refusalOf = refusalOf
  }

  get problems(): string[] {
    return [...this.#problems]
  }

  /** @throws MqError storeUnreadable unless the operator accepts damage */
  add(problem: string | undefined): void {
    if (problem === undefined) return
    if (!this.#isAccepted) throw new MqError('storeUnreadable', this.#refusalOf(problem))
    this.#problems.add(problem)
  }
}
