import { ShardedMap } from '../../../base/sharded-map.ts'
import { Queue, type QueueShape } from './queue.ts'

/** This many queues with consecutive ids share an array, which is smaller and faster than a map. */
const PAGE_SIZE = 32

/** Estimated memory of a queue with one message list. */
const QUEUE_BYTES = 320

const SHAPES_MAX = 1024

/** The placeholder for a queue whose definition has not been read from the journal. */
const UNDEFINED_SHAPE: QueueShape = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' }

/** Estimates a queue's memory. It counts `details` in full, because a queue may not share its `QueueShape`. */
export function queueBytesOf(name: string, { details }: Pick<QueueShape, 'details'>): number {
  return QUEUE_BYTES + name.length + 2 * details.length
}

/** The state of all queues, as built from the journal. */
export class QueueState {
  nextQueueId = 0
  /** The journal is complete for the messages below this id: one that is in no queue's list has been removed. */
  coveredEnd = 0
  /** All messages below this id count as redelivered, because the log may have lost the record of their delivery. */
  doubtedEnd = 0
  /** The epoch of the last log loss after which the queued messages were flagged as possibly redelivered. */
  lossEpoch = 0
  /** Sum of all jumps of the wall clock. Subtracting it gives the engine time. */
  shiftMs = 0
  /** Identifies the machine boot during which delivery progress may be unsynced. Empty after a clean stop. */
  bootMark = ''
  /** Estimated memory of the queues, without their messages. */
  memoryBytes = 0
  /** Queues that the journal mentions but has not defined. After a full replay, only damage leaves any. */
  readonly nameless = new Set<Queue>()
  /** The queues that are not durable. */
  readonly temporary = new Set<Queue>()
  readonly #pages = new Map<number, (Queue | undefined)[]>()
  readonly #spaces = new Map<string, ShardedMap<Queue>>()
  readonly #shapes = new Map<string, QueueShape>()

  find(space: string, name: string): Queue | undefined {
    return this.#spaces.get(space)?.get(name)
  }

  spaces(): Iterable<string> {
    return this.#spaces.keys()
  }

  queuesOf(space: string): Iterable<Queue> {
    return this.#spaces.get(space)?.values() ?? []
  }

  countOf(space: string): number {
    return this.#spaces.get(space)?.size ?? 0
  }

  /** Yields all queues, and can be read over many turns. It may omit queues that are created meanwhile. */
  *all(): Generator<Queue> {
    for (const page of [...this.#pages.values()]) for (const queue of page) if (queue) yield queue
  }

  /** Returns the queue with this id. For an unknown id, it creates a nameless placeholder. */
  byId(id: number): Queue {
    const page = this.#pageOf(id)
    const queue = page[id % PAGE_SIZE] ?? new Queue(id, '', UNDEFINED_SHAPE)
    page[id % PAGE_SIZE] = queue
    if (queue.shape === UNDEFINED_SHAPE) this.nameless.add(queue)
    return queue
  }

  /** Adds or names a queue. @param shape a result of `internShape` */
  define(id: number, name: string, shape: QueueShape): Queue {
    const holder = this.find(shape.space, name)
    if (holder?.id === id) return holder
    // Another queue still has this name, so the journal entry with its deletion was lost.
    if (holder) this.delete(holder)
    const page = this.#pageOf(id)
    const known = page[id % PAGE_SIZE]
    if (known) this.#removeFromIndexes(known)
    const queue = known ? Object.assign(known, { name, shape }) : new Queue(id, name, shape)
    page[id % PAGE_SIZE] = queue
    const names = this.#spaces.get(shape.space) ?? new ShardedMap()
    this.#spaces.set(shape.space, names)
    names.set(name, queue)
    this.memoryBytes += queueBytesOf(name, shape)
    if (shape.lifetime !== 'durable') this.temporary.add(queue)
    return queue
  }

  delete(queue: Queue): void {
    queue.isDeleted = true
    this.#removeFromIndexes(queue)
    const page = this.#pageOf(queue.id)
    page[queue.id % PAGE_SIZE] = undefined
    if (!page.some(Boolean)) this.#pages.delete(Math.floor(queue.id / PAGE_SIZE))
  }

  /** Returns one shared object for equal shapes, as long as there are few distinct ones. */
  internShape({ details, isAutoDelete, lifetime, space }: QueueShape): QueueShape {
    const key = `${lifetime} ${isAutoDelete} ${space.length} ${space}${details}`
    const shape = this.#shapes.get(key) ?? { space, lifetime, isAutoDelete, details }
    if (this.#shapes.size === SHAPES_MAX) this.#shapes.clear()
    this.#shapes.set(key, shape)
    return shape
  }

  /** Forgets the messages from an id on, because the log has lost them. New messages reuse their ids. */
  cut(id: number): void {
    for (const queue of this.all()) for (const list of queue.lists()) list.cut(id)
    this.coveredEnd = id
  }

  #removeFromIndexes(queue: Queue): void {
    if (this.nameless.delete(queue)) return
    const { space } = queue.shape
    this.memoryBytes -= queueBytesOf(queue.name, queue.shape)
    this.temporary.delete(queue)
    this.#spaces.get(space)?.delete(queue.name)
    if (this.countOf(space) === 0) this.#spaces.delete(space)
  }

  #pageOf(id: number): (Queue | undefined)[] {
    const index = Math.floor(id / PAGE_SIZE)
    this.nextQueueId = Math.max(this.nextQueueId, id + 1)
    let page = this.#pages.get(index)
    if (!page) {
      page = new Array<Queue | undefined>(PAGE_SIZE)
      this.#pages.set(index, page)
    }
    return page
  }
}
