import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { KAFKA_GROUPS } from '../../../protocol/catalogue/kafka-cluster.ts'
import {
  FIRST_SLOT_MAP,
  NO_OWNER,
  SLOT_COUNT,
  SLOTS,
  type SlotMap,
  slotOf,
  slotOwnersOf,
  slotsInTransferOf,
} from '../../../protocol/catalogue/slots.ts'
import type { PeerGroups } from './peer-groups.ts'
import type { SlotState } from './slot-state.ts'

const NOT_SERVED = Number.POSITIVE_INFINITY

/** Maps a consumer group's stored name or a transactional id to the broker group that coordinates it. */
export class Slots {
  readonly slotStates = new Map<string, SlotState>()
  readonly slotOf = slotOf
  readonly #broker: Broker
  readonly #peers: PeerGroups
  readonly #watchers = new Set<() => void>()
  /** For each slot, the monotonic time since which this broker group has served it. */
  readonly #servedSinceMs = new Float64Array(SLOT_COUNT).fill(Number.NEGATIVE_INFINITY)
  #map = FIRST_SLOT_MAP
  #slotOwners = slotOwnersOf(FIRST_SLOT_MAP)
  #groupNamesByNumber: ReadonlyMap<number | undefined, string>
  #ownGroupNumber = 0
  /** The inputs of the last update. An update with the same inputs is skipped. */
  #inputs: readonly unknown[] = []
  #durableMap: SlotMap | undefined
  #hasSeenCatalogue = false

  constructor(broker: Broker, peers: PeerGroups) {
    this.#broker = broker
    this.#peers = peers
    this.#groupNamesByNumber = new Map([[0, peers.own]])
    // Register first, so that other watchers of `peers` see updated slots.
    peers.watch(() => this.#update())
    broker.catalogue.listen(() => this.#update())
  }

  get map(): SlotMap {
    return this.#map
  }

  /** The broker group that coordinates an id. Empty while the catalogue loads, and just after a group's removal. */
  ownerOf(id: string): string {
    return this.#groupNamesByNumber.get(this.#slotOwners[slotOf(id)]?.owner ?? NO_OWNER) ?? ''
  }

  /** Whether clients may be sent to coordinators. A newly joined group must first declare its slots with state. */
  get isDeclared(): boolean {
    return this.#map.declared.includes(this.#ownGroupNumber)
  }

  /** The epoch of an id's slot. It rises with each owner change, and when another group's state is merged in. */
  epochOf(id: string): number {
    return this.#slotOwners[slotOf(id)]?.epoch ?? 0
  }

  /** Whether this broker group may act as the id's coordinator now. The result can change at any `await`. */
  isServed(id: string): boolean {
    return this.servedSinceMs(id) !== NOT_SERVED
  }

  /** Monotonic time since which this broker group has coordinated the id; Infinity if it does not. */
  servedSinceMs(id: string): number {
    return this.#servedSinceMs[slotOf(id)] ?? NOT_SERVED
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
   * @returns a function that unsubscribes
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Registers state that moves with slots. Call it no later than the turn in which `LEADER_SERVICES` start. */
  addSlotState(state: SlotState): void {
    this.slotStates.set(state.name, state)
  }

  /** Marks a slot map as durable, so that its slots can be served without waiting for other catalogue entries. */
  confirm(map: SlotMap): void {
    this.#durableMap = map
    this.#update()
  }

  #update(): void {
    const { applied, log } = this.#broker.catalogue.table
    // The catalogue is partly loaded, so the broker must not assume that it is alone and owns all slots.
    if (!log.isConsistent && !this.#hasSeenCatalogue) this.#serveNone()
    this.#hasSeenCatalogue = true
    if (!log.isConsistent) return
    const { groups, own } = this.#peers
    const member = log.get(KAFKA_GROUPS, own)
    if (!member && this.#inputs.length === 0) return
    const entry = member && log.entry(SLOTS.name, '')
    if (entry !== this.#inputs[0]) this.#map = (entry && log.get(SLOTS, '')) ?? FIRST_SLOT_MAP
    const isDurable = (entry?.revision ?? 0) <= applied || this.#durableMap === this.#map
    const inputs = [entry, member?.number, groups, isDurable]
    if (inputs.every((input, at) => input === this.#inputs[at])) return
    this.#inputs = inputs
    this.#ownGroupNumber = member?.number ?? 0
    this.#groupNamesByNumber = new Map(
      groups.map((name) => [name === own ? this.#ownGroupNumber : log.get(KAFKA_GROUPS, name)?.number, name]),
    )
    this.#updateServedSlots(isDurable)
    for (const watcher of [...this.#watchers]) watcher()
  }

  #serveNone(): void {
    this.#inputs = [undefined]
    this.#groupNamesByNumber = new Map()
    this.#servedSinceMs.fill(NOT_SERVED)
  }

  /** Stops serving lost slots at once. Serves new ones only if the slot map is durable, as a crash could undo it. */
  #updateServedSlots(isDurable: boolean): void {
    const [before, sealed, since] = [this.#slotOwners, slotsInTransferOf(this.#map), this.#servedSinceMs]
    const nowMs = this.#broker.host.clock.monoMs()
    this.#slotOwners = slotOwnersOf(this.#map)
    for (const [slot, { epoch, owner }] of this.#slotOwners.entries()) {
      if (owner !== this.#ownGroupNumber || sealed.has(slot)) since[slot] = NOT_SERVED
      else if (since[slot] === NOT_SERVED || epoch !== before[slot]?.epoch)
        since[slot] = isDurable ? nowMs : NOT_SERVED
    }
  }
}
