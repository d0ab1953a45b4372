import { MqError } from '../../../../base/errors.ts'
import { groupedBy } from '../../../../base/lists.ts'
import type { Scope } from '../../../../base/scope.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import { CatalogueDurability } from '../../../../broker/tables/catalogue/catalogue-durability.ts'
import { slotOf } from '../../../../protocol/catalogue/slots.ts'
import type { IdFilter } from '../../model/slot-state.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { whenDurable } from '../transactions/branches/durable.ts'
import type { SlotStatePage } from './slot-state-call.ts'

const SYNC_MS_MAX = 5000

export type Row = SlotStatePage['rows'][number]

/** Exports and imports all kinds of `SlotState`. Once its scope is closed, calls throw MqError shuttingDown. */
export class SlotStore {
  readonly #parts: LeaderParts
  readonly #scope: Scope
  readonly #catalogueCopy: CatalogueDurability

  constructor(parts: LeaderParts, scope: Scope) {
    this.#parts = parts
    this.#scope = scope
    this.#catalogueCopy = new CatalogueDurability(parts.broker)
  }

  /** Returns the state of slots that move away. It first makes that state, and the freezing of the slots, durable. */
  async exportRows(moves: IdFilter): Promise<Generator<Row, void>> {
    for (const state of this.#slotStates.values()) await state.prepare?.(moves)
    await this.sync()
    return this.#rows(moves)
  }

  async importRows(rows: readonly Row[], from: string): Promise<void> {
    for (const [name, own] of groupedBy(rows, ({ cargo }) => cargo)) {
      const state = this.#slotStates.get(name)
      if (!state) throw new MqError('notSupported', `this release cannot store the ${name} of ${from}`)
      await state.importRows(own, from)
    }
  }

  async drop(moves: IdFilter): Promise<void> {
    for (const name of this.#slotStates.keys()) await this.#slotStates.get(name)?.drop(moves)
  }

  /**
   * Waits until the log, the tables and the copy of the catalogue are synced and committed.
   * @throws MqError timeout; as `whenDurable`
   */
  async sync(): Promise<void> {
    const { broker } = this.#parts
    if (this.#scope.isClosed) throw shuttingDown()
    const [isSynced] = await Promise.all([
      broker.lifecycle.syncTables(SYNC_MS_MAX),
      this.#catalogueCopy.whenDurableAsLeader(),
    ])
    if (!isSynced) throw new MqError('timeout', `${broker.catalogue.group} could not sync its tables`)
    await whenDurable(broker)
  }

  /** Waits until the current slot map is durable, so that this broker group may serve its new slots. */
  async confirmMap(): Promise<void> {
    const { slots } = this.#parts.state
    const { map } = slots
    await this.#catalogueCopy.whenDurable()
    slots.confirm(map)
  }

  get #slotStates(): LeaderParts['state']['slots']['slotStates'] {
    if (this.#scope.isClosed) throw shuttingDown()
    return this.#parts.state.slots.slotStates
  }

  *#rows(moves: IdFilter): Generator<Row, void> {
    for (const [name, state] of this.#slotStates)
      for (const { id, text } of state.exportRows(moves)) yield { cargo: name, id, text }
  }
}

export function idsIn(slots: Iterable<number>): IdFilter {
  const all = new Set(slots)
  return (id) => all.has(slotOf(id))
}
