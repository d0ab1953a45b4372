import { IdBits } from '../model/id-bits.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { Receiver } from '../model/receiver.ts'
import { NO_ID } from '../model/runs.ts'
import type { Consumers } from './consumers.ts'
import type { QueueCursor } from './queue-cursor.ts'
import { Scan } from './scan.ts'

/** A consumer skips so many messages before the next one has its turn. */
const SKIPS_PER_TURN = 256

/** An id further ahead begins another series of reads. */
const NEAR_IDS = 64

/** The groups of a bucket share their consumer, which bounds the memory. */
const BUCKETS = 1024

/** A bucket that has had more open groups keeps its consumer, also if they are closed. */
const OPEN_MAX = 16

const NO_OWNERS: readonly Receiver[] = []

interface ListState {
  /** Only of consumers that have skipped a message. The others read the head of the list. */
  readonly scans: Map<Receiver, Scan>
  /** By bucket: ids that were skipped because of an owner. Some may no longer be ready. */
  readonly parked: Map<number, IdBits>
}

/** Applies selectors and message groups. A dispatcher has none until a message meets one of these. */
export class Selection {
  readonly #consumers: Consumers
  readonly #lists = new Map<QueueCursor, ListState>()
  /** By bucket, the oldest first. A consumer joins with a message that none of them accepts. */
  readonly #owners = new Map<number, Receiver[]>()
  /** By bucket: the groups that are not closed. 0 stands for those beyond the limit. */
  readonly #open = new Map<number, Set<number>>()
  #skips = 0
  #lastId = 0
  #streak = 0

  constructor(consumers: Consumers) {
    this.#consumers = consumers
  }

  /** See `Scan.head`. */
  headOf(cursor: QueueCursor, consumer: Receiver): number {
    return (this.#lists.get(cursor)?.scans.get(consumer) ?? cursor).head
  }

  ownerOf(cursor: QueueCursor, group: number, message: QueueMessage): Receiver | undefined {
    for (const owner of this.#ownersOf(bucketOf(group)))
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
   * Decides on the consumer's head, and moves past it.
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
    const bucket = bucketOf(group)
    const isWanted = owner === consumer || (consumer.accepts?.(message, cursor.redeliveriesAt(id)) ?? true)
    const isAdmitted = isWanted && (owner ?? consumer) === consumer
    if (isWanted && !isAdmitted) this.#park(cursor, bucket, id)
    if (!isAdmitted) this.#skip(cursor, consumer, id)
    else if (group !== 0) {
      this.#lists.get(cursor)?.parked.get(bucket)?.delete(id)
      if (this.#closes(bucket, group)) this.#free(bucket, consumer)
      else if (!owner) this.#owners.set(bucket, [...this.#ownersOf(bucket), consumer])
    }
    this.pass(cursor, consumer, id)
    return isAdmitted
  }

  /** Moves past the consumer's head. A parked id leads to the next one, until another consumer owns all of the bucket. */
  pass(cursor: QueueCursor, consumer: Receiver, id: number): void {
    const list = this.#lists.get(cursor)
    const scan = list?.scans.get(consumer)
    const bucket = scan?.pass(id) ?? 0
    if (bucket === 0) return
    const parked = list?.parked.get(bucket)
    if (!cursor.isReady(id)) parked?.delete(id)
    if (this.#isOpen(bucket, consumer)) scan?.repeat(parked?.nextFrom(id + 1) ?? NO_ID, bucket)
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
    for (const [bucket, owners] of this.#owners)
      for (const owner of owners)
        if (owner === consumer || !this.#consumers.grouper) this.#free(bucket, owner)
  }

  /** Notes a delivery. @returns whether the bucket has no open group after it */
  #closes(bucket: number, group: number): boolean {
    const open = this.#open.get(bucket) ?? new Set()
    this.#open.set(bucket, open)
    if (group < 0) open.delete(-group)
    else if (!open.has(group)) open.add(open.size < OPEN_MAX ? group : 0)
    return open.size === 0
  }

  #ownersOf(bucket: number): readonly Receiver[] {
    return this.#owners.get(bucket) ?? NO_OWNERS
  }

  /** Whether the owners before the consumer may leave a message to it. */
  #isOpen(bucket: number, consumer: Receiver): boolean {
    for (const owner of this.#ownersOf(bucket))
      if (owner === consumer || !owner.accepts) return owner === consumer
    return true
  }

  #skip(cursor: QueueCursor, consumer: Receiver, id: number): void {
    const { scans } = this.#stateOf(cursor)
    if (!scans.has(consumer)) scans.set(consumer, new Scan(cursor))
    cursor.skip(id)
    if (++this.#skips % SKIPS_PER_TURN === 0) this.#consumers.rotate(consumer)
  }

  #park(cursor: QueueCursor, bucket: number, id: number): void {
    const { parked } = this.#stateOf(cursor)
    const ids = parked.get(bucket) ?? new IdBits()
    parked.set(bucket, ids)
    ids.add(id)
    // expiry and takers do not know the bucket of what they remove
    for (let left = 2; left > 0 && !cursor.isReady(ids.nextFrom(0)); left--) ids.delete(ids.nextFrom(0))
  }

  #free(bucket: number, owner: Receiver): void {
    const owners = this.#ownersOf(bucket)
    if (!owners.includes(owner)) return
    if (owners.length === 1) {
      this.#owners.delete(bucket)
      this.#open.delete(bucket)
    } else this.#owners.set(bucket, owners.toSpliced(owners.indexOf(owner), 1))
    for (const { parked, scans } of this.#lists.values()) {
      const id = parked.get(bucket)?.nextFrom(0) ?? NO_ID
      if (id === NO_ID) continue
      for (const scan of scans.values()) scan.repeat(id, bucket)
      this.#consumers.wake()
    }
  }

  #stateOf(cursor: QueueCursor): ListState {
    const state = this.#lists.get(cursor) ?? { scans: new Map(), parked: new Map() }
    this.#lists.set(cursor, state)
    return state
  }
}

/** 0 for a message without a group. */
function bucketOf(group: number): number {
  return group === 0 ? 0 : 1 + ((Math.abs(group) - 1) % BUCKETS)
}
