import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { KAFKA_GROUPS } from '../../../protocol/catalogue/kafka-cluster.ts'
import {
  FIRST_SLOT_MAP,
  NOBODY,
  SLOT_COUNT,
  SLOTS,
  type SlotMap,
  sealedSlotsOf,
  slotOf,
  tenuresOf,
} from '../../../protocol/catalogue/slots.ts'
import type { Peers } from './peers.ts'
import type { SlotCargo } from './slot-cargo.ts'

const NEVER = Number.POSITIVE_INFINITY

/** Which group coordinates a consumer group (by its stored name) or a transactional id, by this broker's catalogue. */
export class Slots {
  readonly cargos = new Map<string, SlotCargo>()
  readonly slotOf = slotOf
  readonly #broker: Broker
  readonly #peers: Peers
  readonly #watchers = new Set<() => void>()
  /** By slot. */
  readonly #servedSinceMs = new Float64Array(SLOT_COUNT).fill(Number.NEGATIVE_INFINITY)
  #map = FIRST_SLOT_MAP
  #tenures = tenuresOf(FIRST_SLOT_MAP)
  #names: ReadonlyMap<number | undefined, string>
  #number = 0
  /** What the fields above were made from. */
  #inputs: readonly unknown[] = []
  #confirmed: SlotMap | undefined
  #hasSeenCatalogue = false

  constructor(broker: Broker, peers: Peers) {
    this.#broker = broker
    this.#peers = peers
    this.#names = new Map([[0, peers.own]])
    // before the other watchers of `peers`
    peers.watch(() => this.#update())
    broker.catalogue.listen(() => this.#update())
  }

  get map(): SlotMap {
    return this.#map
  }

  /** Empty for a moment after the removal of the owner, and until the broker has a whole catalogue. */
  ownerOf(id: string): string {
    return this.#names.get(this.#tenures[slotOf(id)]?.owner ?? NOBODY) ?? ''
  }

  /** Whether clients may be sent to the owners. Those do not know yet what a group has brought that has just entered. */
  get isDeclared(): boolean {
    return this.#map.declared.includes(this.#number)
  }

  /** Rises with each change of the owner, and with a merge. */
  epochOf(id: string): number {
    return this.#tenures[slotOf(id)]?.epoch ?? 0
  }

  /** Whether this group may act as the coordinator now. It can change at any `await`. */
  isServed(id: string): boolean {
    return this.servedSinceMs(id) !== NEVER
  }

  /** Monotonic time. Infinity unless the id is served. */
  servedSinceMs(id: string): number {
    return this.#servedSinceMs[slotOf(id)] ?? NEVER
  }

  /** @throws MqError notLeader, which is NOT_COORDINATOR for clients */
  refuseUnlessServed(id: string): void {
    if (!this.isServed(id))
      throw new MqError('notLeader', `${this.#peers.own} is not the coordinator of ${id} at present`)
  }

  /** Whether a request with this slot epoch can be from the present coordinator. */
  isCurrent(id: string, epoch: number): boolean {
    return epoch >= this.epochOf(id)
  }

  /**
   * Calls back when `isServed` or `ownerOf` may have changed, also at a replica.
   * @returns stops it
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Must be called in the turn in which the `LEADER_SERVICES` start, or earlier. */
  addCargo(cargo: SlotCargo): void {
    this.cargos.set(cargo.name, cargo)
  }

  /** Reports that `map` is durable. `applied` shows that too, unless another entry holds it back. */
  confirm(map: SlotMap): void {
    this.#confirmed = map
    this.#update()
  }

  #update(): void {
    const { applied, log } = this.#broker.catalogue.table
    // a broker that starts between two pages must not take itself for alone
    if (!log.isWhole && !this.#hasSeenCatalogue) this.#serveNone()
    this.#hasSeenCatalogue = true
    if (!log.isWhole) return
    const { groups, own } = this.#peers
    const member = log.get(KAFKA_GROUPS, own)
    if (!member && this.#inputs.length === 0) return
    const entry = member && log.entry(SLOTS.name, '')
    if (entry !== this.#inputs[0]) this.#map = (entry && log.get(SLOTS, '')) ?? FIRST_SLOT_MAP
    const isDurable = (entry?.revision ?? 0) <= applied || this.#confirmed === this.#map
    const inputs = [entry, member?.number, groups, isDurable]
    if (inputs.every((input, at) => input === this.#inputs[at])) return
    this.#inputs = inputs
    this.#number = member?.number ?? 0
    this.#names = new Map(
      groups.map((name) => [name === own ? this.#number : log.get(KAFKA_GROUPS, name)?.number, name]),
    )
    this.#serve(isDurable)
    for (const watcher of [...this.#watchers]) watcher()
  }

  #serveNone(): void {
    this.#inputs = [undefined]
    this.#names = new Map()
    this.#servedSinceMs.fill(NEVER)
  }

  /** A slot is given up at once, but taken only by a durable entry: a crash of the keeper can undo any other. */
  #serve(isDurable: boolean): void {
    const [before, sealed, since] = [this.#tenures, sealedSlotsOf(this.#map), this.#servedSinceMs]
    const nowMs = this.#broker.host.clock.monoMs()
    this.#tenures = tenuresOf(this.#map)
    for (const [slot, { epoch, owner }] of this.#tenures.entries()) {
      if (owner !== this.#number || sealed.has(slot)) since[slot] = NEVER
      else if (since[slot] === NEVER || epoch !== before[slot]?.epoch) since[slot] = isDurable ? nowMs : NEVER
    }
  }
}
