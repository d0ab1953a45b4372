import { IdBits } from '../model/id-bits.ts'
import { NO_ID } from '../model/id-ranges.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { Receiver } from '../model/receiver.ts'
import { ConsumerScan } from './consumer-scan.ts'
import type { Consumers } from './consumers.ts'
import { type MessageGroup, MessageGroups } from './message-groups.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** After this many skipped messages, the next consumer is served. */
const SKIPS_PER_TURN = 256

/** Read-ahead starts again from one message if the next id is at least this far from the previous one. */
const READ_AHEAD_GAP_MAX = 64

const NO_OWNERS: readonly Receiver[] = []

interface ListState {
  /** Scan positions of the consumers that have skipped a message. The others read the head of the list. */
  readonly scans: Map<Receiver, ConsumerScan>
  /** By message group: the ids that were skipped because another consumer owns the group. Some may be gone by now. */
  readonly parked: Map<number, IdBits>
}

/** Applies selectors and message groups. A dispatcher creates it when a message first meets one of them. */
export class Selection {
  readonly groups: MessageGroups = new MessageGroups((hash) => this.#offerParked(hash))
  readonly #consumers: Consumers
  readonly #lists = new Map<QueueCursor, ListState>()
  #skipCount = 0
  #lastId = 0
  #sequentialReads = 0

  constructor(consumers: Consumers) {
    this.#consumers = consumers
  }

  /** The next id that a consumer should examine, which may no longer be ready; or `NO_ID`. */
  headOf(cursor: QueueCursor, consumer: Receiver): number {
    return this.#lists.get(cursor)?.scans.get(consumer)?.head ?? cursor.nextFrom(0)
  }

  ownerOf(cursor: QueueCursor, group: number, message: QueueMessage): Receiver | undefined {
    for (const owner of this.#ownersOf(Math.abs(group)))
      if (owner.accepts?.(message, cursor.redeliveriesAt(message.id)) ?? true) return owner
    return undefined
  }

  /** How many messages to read ahead at this id. Grows only with sequential reads, as a jump discards the rest. */
  readAheadCountAt(id: number): number {
    this.#sequentialReads =
      id >= this.#lastId && id < this.#lastId + READ_AHEAD_GAP_MAX ? this.#sequentialReads + 1 : 1
    this.#lastId = id
    return this.#sequentialReads
  }

  /**
   * Checks a consumer's next message against its selector and the message groups. `advancePast` must follow.
   * @param owner the result of `ownerOf`
   * @returns whether the consumer gets the message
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

  /** Assigns a message group after `admits` has accepted a message. @returns the group, unless the message ends it */
  assign(group: number, consumer: Receiver): MessageGroup | undefined {
    if (group > 0) return this.groups.assign(group, consumer)
    const closed = this.groups.find(-group)
    if (closed) this.groups.free(closed, consumer)
    return undefined
  }

  /** Moves past the consumer's next id. If it waited for its message group, the group's next waiting id follows. */
  advancePast(cursor: QueueCursor, consumer: Receiver, id: number): void {
    const list = this.#lists.get(cursor)
    const scan = list?.scans.get(consumer)
    const hash = scan?.advancePast(id) ?? 0
    if (hash === 0) return
    if (!cursor.isReady(id)) this.#unpark(cursor, hash, id)
    if (this.#isGroupOpenTo(hash, consumer))
      scan?.revisit(list?.parked.get(hash)?.nextFrom(id + 1) ?? NO_ID, hash)
  }

  released(cursor: QueueCursor, id: number): void {
    for (const scan of this.#lists.get(cursor)?.scans.values() ?? []) scan.revisit(id)
    this.#consumers.wake()
  }

  purged(): void {
    this.#lists.clear()
  }

  /** Called when a consumer has subscribed or unsubscribed. */
  consumerChanged(consumer: Receiver): void {
    for (const { scans } of this.#lists.values()) scans.delete(consumer)
    if (!this.#consumers.groupingConsumer) this.groups.freeAll()
    else if (!this.#consumers.has(consumer)) this.groups.freeAll(consumer)
  }

  #ownersOf(hash: number): readonly Receiver[] {
    return this.groups.find(hash)?.owners ?? NO_OWNERS
  }

  /** Whether a consumer can get messages of a group: all earlier owners have selectors that may reject them. */
  #isGroupOpenTo(hash: number, consumer: Receiver): boolean {
    for (const owner of this.#ownersOf(hash))
      if (owner === consumer || !owner.accepts) return owner === consumer
    return true
  }

  #skip(cursor: QueueCursor, consumer: Receiver, id: number): void {
    const { scans } = this.#stateOf(cursor)
    if (!scans.has(consumer)) scans.set(consumer, new ConsumerScan(cursor))
    cursor.skip(id)
    if (++this.#skipCount % SKIPS_PER_TURN === 0) this.#consumers.rotate(consumer)
  }

  #park(cursor: QueueCursor, hash: number, id: number): void {
    const { parked } = this.#stateOf(cursor)
    const ids = parked.get(hash) ?? new IdBits()
    parked.set(hash, ids)
    ids.add(id)
    // Prune stale ids here, because expiry and single gets remove messages without knowing their group.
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
      for (const scan of scans.values()) scan.revisit(id, hash)
      this.#consumers.wake()
    }
  }

  #stateOf(cursor: QueueCursor): ListState {
    const state = this.#lists.get(cursor) ?? { scans: new Map(), parked: new Map() }
    this.#lists.set(cursor, state)
    return state
  }
}
