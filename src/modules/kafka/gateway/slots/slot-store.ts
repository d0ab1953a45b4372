import { MqError } from '../../../../base/errors.ts'
import { groupedBy } from '../../../../base/lists.ts'
import type { Scope } from '../../../../base/scope.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import { DurableCopy } from '../../../../broker/tables/catalogue/durable-copy.ts'
import { slotOf } from '../../../../protocol/catalogue/slots.ts'
import type { IdFilter } from '../../model/slot-cargo.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { whenDurable } from '../transactions/branches/durable.ts'
import type { CargoPage } from './cargo-call.ts'

const SYNC_MS_MAX = 5000

export type Row = CargoPage['rows'][number]

/** All cargos of a leader together. Once its scope is closed, the calls throw MqError shuttingDown. */
export class SlotStore {
  readonly #parts: LeaderParts
  readonly #scope: Scope
  readonly #copy: DurableCopy

  constructor(parts: LeaderParts, scope: Scope) {
    this.#parts = parts
    this.#scope = scope
    this.#copy = new DurableCopy(parts.broker)
  }

  /** The slots must not be served. Their seal and their state are durable before the first row. */
  async take(moves: IdFilter): Promise<Generator<Row, void>> {
    for (const cargo of this.#cargos.values()) await cargo.prepare?.(moves)
    await this.sync()
    return this.#rows(moves)
  }

  async give(rows: readonly Row[], from: string): Promise<void> {
    for (const [name, own] of groupedBy(rows, ({ cargo }) => cargo)) {
      const cargo = this.#cargos.get(name)
      if (!cargo) throw new MqError('notSupported', `this release cannot store the ${name} of ${from}`)
      await cargo.give(own, from)
    }
  }

  async drop(moves: IdFilter): Promise<void> {
    for (const name of this.#cargos.keys()) await this.#cargos.get(name)?.drop(moves)
  }

  /**
   * Waits until the log, the tables and the copy of the catalogue are synced and committed.
   * @throws MqError timeout; as `whenDurable`
   */
  async sync(): Promise<void> {
    const { broker } = this.#parts
    if (this.#scope.isClosed) throw shuttingDown()
    const [isSynced] = await Promise.all([broker.lifecycle.syncTables(SYNC_MS_MAX), this.#copy.confirmed()])
    if (!isSynced) throw new MqError('timeout', `${broker.catalogue.group} could not sync its tables`)
    await whenDurable(broker)
  }

  /** See `Slots.confirm`. */
  async confirmMap(): Promise<void> {
    const { slots } = this.#parts.state
    const { map } = slots
    await this.#copy.reached()
    slots.confirm(map)
  }

  get #cargos(): LeaderParts['state']['slots']['cargos'] {
    if (this.#scope.isClosed) throw shuttingDown()
    return this.#parts.state.slots.cargos
  }

  *#rows(moves: IdFilter): Generator<Row, void> {
    for (const [name, cargo] of this.#cargos)
      for (const { id, text } of cargo.take(moves)) yield { cargo: name, id, text }
  }
}

export function idsIn(slots: Iterable<number>): IdFilter {
  const all = new Set(slots)
  return (id) => all.has(slotOf(id))
}
