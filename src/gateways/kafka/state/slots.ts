import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { slotOf } from '../../../protocol/catalogue/slots.ts'
import type { SlotCargo } from './slot-cargo.ts'

/** Which group coordinates a consumer group (by its stored name) or a transactional id. */
export class Slots {
  readonly cargos = new Map<string, SlotCargo>()
  readonly slotOf = slotOf
  readonly #own: string
  readonly #watchers = new Set<() => void>()

  constructor({ catalogue }: Pick<Broker, 'catalogue'>) {
    this.#own = catalogue.group
  }

  ownerOf(_id: string): string {
    return this.#own
  }

  /** Rises with each change of the owner. */
  epochOf(_id: string): number {
    return 0
  }

  /** Whether this group may act as the coordinator now. It can change at any `await`. */
  isServed(id: string): boolean {
    return this.ownerOf(id) === this.#own
  }

  /** @throws MqError notLeader, which is NOT_COORDINATOR for clients */
  refuseUnlessServed(id: string): void {
    if (!this.isServed(id)) throw new MqError('notLeader', `${this.#own} is not the coordinator of ${id}`)
  }

  /** Whether a request with this slot epoch can be from the present coordinator. */
  isCurrent(id: string, epoch: number): boolean {
    return epoch >= this.epochOf(id)
  }

  /**
   * Calls back when `isServed` or `ownerOf` may have changed.
   * @returns stops it
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Must be called in the turn in which a joined leader starts its Kafka code, or earlier. */
  addCargo(cargo: SlotCargo): void {
    this.cargos.set(cargo.name, cargo)
  }
}
