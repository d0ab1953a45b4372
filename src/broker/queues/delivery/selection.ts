import { IdBits } from '../model/id-bits.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { Receiver } from '../model/receiver.ts'
import { NO_ID } from '../model/runs.ts'
import type { Consumers } from './consumers.ts'
import { type Group, Groups } from './groups.ts'
import type { QueueCursor } from './queue-cursor.ts'
import { Scan } from './scan.ts'

/** A consumer skips so many messages before the next one has its turn. */
const SKIPS_PER_TURN = 256

/** An id further ahead begins another series of reads. */
const NEAR_IDS = 64

const NO_OWNERS: readonly Receiver[] = []

interface ListState {
  /** Only of consumers that have skipped a message. The others read the head of the list. */
  readonly scans: Map<Receiver, Scan>
  /** By group: ids that were skipped because of an owner. Some may no longer be ready. */
  readonly parked: Map<number, IdBits>
}

/** Applies selectors and message groups. A dispatcher has none until a message meets one of these. */
export class Selection {
  readonly groups: Groups = new Groups((hash) => this.#offerParked(hash))
  readonly #consumers: Consumers
  readonly #lists = new Map<QueueCursor, ListState>()
  #skips = 0
  #lastId = 0
  #streak = 0

  constructor(consumers: Consumers) {
    this.#consumers = consumers
  }

  /** See `Scan.head`. */
  headOf(cursor: QueueCursor, consumer: Receiver): number {
    return this.#lists.get(cursor)?.scans.get(consumer)?.head ?? cursor.nextFrom(0)
  }

  ownerOf(cursor: QueueCursor, group: number, message: QueueMessage): Receiver | undefined {
    for (const owner of this.#ownersOf(Math.abs(group)))
      if (owner.accepts?.(message, cursor.redeliveriesAt(message.id)) ?? true) return owner
    return undefined
  }

  /** How many messages to read ahead. Consumers at different depths would discard each other's long reads. */
  wantedAt(id: number): number {
    this.#streak = id >= this.#lastId && id < this.#lastId + NEAR_IDS ? this.#streak + 1 : 1
    this.#lastId = id
    return this.#streak
  }

  /**
   * Decides on the consumer's head. `pass` must follow.
   * @param owner from `ownerOf`
   * @returns whether the consumer gets it
   */
  admits(
    cursor: QueueCursor,
    consumer: Receiver,
    message: QueueMessage,
    group: number,
    owner: Receiver | undefined,
  ): boolean {
    const { id } = message
    const hash = Math.abs(group)
    const isWanted = owner === consumer || (consumer.accepts?.(message, cursor.redeliveriesAt(id)) ?? true)
    const isAdmitted = isWanted && (owner ?? consumer) === consumer
    if (isWanted && !isAdmitted) this.#park(cursor, hash, id)
    if (!isAdmitted) this.#skip(cursor, consumer, id)
    else if (hash !== 0) this.#unpark(cursor, hash, id)
    return isAdmitted
  }

  /** Called when `admits` has allowed a message of a group. @returns the group, unless the message closes it */
  assign(group: number, consumer: Receiver): Group | undefined {
    if (group > 0) return this.groups.hold(group, consumer)
    const closed = this.groups.find(-group)
    if (closed) this.groups.free(closed, consumer)
    return undefined
  }

  /** Moves past the consumer's head. A parked id leads to the next one, until another consumer owns all of the group. */
  pass(cursor: QueueCursor, consumer: Receiver, id: number): void {
    const list = this.#lists.get(cursor)
    const scan = list?.scans.get(consumer)
    const hash = scan?.pass(id) ?? 0
    if (hash === 0) return
    if (!cursor.isReady(id)) this.#unpark(cursor, hash, id)
    if (this.#isOpen(hash, consumer)) scan?.repeat(list?.parked.get(hash)?.nextFrom(id + 1) ?? NO_ID, hash)
  }

  released(cursor: QueueCursor, id: number): void {
    for (const scan of this.#lists.get(cursor)?.scans.values() ?? []) scan.repeat(id)
    this.#consumers.wake()
  }

  purged(): void {
    this.#lists.clear()
  }

  /** Called when a consumer has come or left. */
  changed(consumer: Receiver): void {
    for (const { scans } of this.#lists.values()) scans.delete(consumer)
    if (!this.#consumers.grouper) this.groups.freeAll()
    else if (!this.#consumers.has(consumer)) this.groups.freeAll(consumer)
  }

  #ownersOf(hash: number): readonly Receiver[] {
    return this.groups.find(hash)?.owners ?? NO_OWNERS
  }

  /** Whether the owners before the consumer may leave a message to it. */
  #isOpen(hash: number, consumer: Receiver): boolean {
    for (const owner of this.#ownersOf(hash))
      if (owner === consumer || !owner.accepts) return owner === consumer
    return true
  }

  #skip(cursor: QueueCursor, consumer: Receiver, id: number): void {
    const { scans } = this.#stateOf(cursor)
    if (!scans.has(consumer)) scans.set(consumer, new Scan(cursor))
    cursor.skip(id)
    if (++this.#skips % SKIPS_PER_TURN === 0) this.#consumers.rotate(consumer)
  }

  #park(cursor: QueueCursor, hash: number, id: number): void {
    const { parked } = this.#stateOf(cursor)
    const ids = parked.get(hash) ?? new IdBits()
    parked.set(hash, ids)
    ids.add(id)
    // expiry and takers do not know the group of what they remove
    for (let left = 2; left > 0 && !cursor.isReady(ids.nextFrom(0)); left--) ids.delete(ids.nextFrom(0))
  }

  #unpark(cursor: QueueCursor, hash: number, id: number): void {
    const parked = this.#lists.get(cursor)?.parked
    const ids = parked?.get(hash)
    if (ids?.delete(id) && ids.count === 0) parked?.delete(hash)
  }

  #offerParked(hash: number): void {
    for (const [cursor, { parked, scans }] of this.#lists) {
      let id = parked.get(hash)?.nextFrom(0) ?? NO_ID
      for (; id !== NO_ID && !cursor.isReady(id); id = parked.get(hash)?.nextFrom(0) ?? NO_ID)
        this.#unpark(cursor, hash, id)
      if (id === NO_ID) continue
      for (const scan of scans.values()) scan.repeat(id, hash)
      this.#consumers.wake()
    }
  }

  #stateOf(cursor: QueueCursor): ListState {
    const state = this.#lists.get(cursor) ?? { scans: new Map(), parked: new Map() }
    this.#lists.set(cursor, state)
    return state
  }
}
