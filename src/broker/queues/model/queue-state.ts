import { SplitMap } from '../../../base/split-map.ts'
import { Queue, type QueueShape } from './queue.ts'

/** Queues with consecutive ids share an array, which is smaller and faster than a map. */
const PAGE_SIZE = 32

/** An estimate of a queue with a list of messages. */
const QUEUE_BYTES = 320

const SHAPES_MAX = 1024

/** The shape of a queue whose definition has not been read. */
const UNDEFINED: QueueShape = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' }

/** Equal shapes share their memory, but each queue may have its own. */
export function queueBytesOf(name: string, { details }: Pick<QueueShape, 'details'>): number {
  return QUEUE_BYTES + name.length + 2 * details.length
}

/** What the journal says about all queues. */
export class QueueState {
  nextQueueId = 0
  /** A message below this id is dead unless a list has it. The journal has not decided about the others. */
  coveredEnd = 0
  /** All messages below this id count as redelivered, because the log may have lost their marks. */
  doubtedEnd = 0
  /** The last `Takeover.lossEpoch` that `doubtedEnd` covers. */
  lossEpoch = 0
  /** Sum of the steps by which the wall clock was set. */
  shiftMs = 0
  /** The boot of the machine whose page cache may have the last marks. Empty after a clean stop. */
  bootMark = ''
  /** An estimate of the queues, without their messages. */
  memoryBytes = 0
  /** Queues that were mentioned, but not defined. After a complete journal, only damage leaves some. */
  readonly nameless = new Set<Queue>()
  /** The queues that are not durable. */
  readonly temporary = new Set<Queue>()
  readonly #pages = new Map<number, (Queue | undefined)[]>()
  readonly #spaces = new Map<string, SplitMap<Queue>>()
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

  /** Can be read over many turns. It may leave out the queues that are created meanwhile. */
  *all(): Generator<Queue> {
    for (const page of [...this.#pages.values()]) for (const queue of page) if (queue) yield queue
  }

  /** Returns a nameless queue if the id is unknown. */
  byId(id: number): Queue {
    const page = this.#pageOf(id)
    const queue = page[id % PAGE_SIZE] ?? new Queue(id, '', UNDEFINED)
    page[id % PAGE_SIZE] = queue
    if (queue.shape === UNDEFINED) this.nameless.add(queue)
    return queue
  }

  /** @param shape a result of `shared` */
  define(id: number, name: string, shape: QueueShape): Queue {
    const holder = this.find(shape.space, name)
    if (holder?.id === id) return holder
    // its deletion was lost
    if (holder) this.delete(holder)
    const page = this.#pageOf(id)
    const known = page[id % PAGE_SIZE]
    if (known) this.#unlist(known)
    const queue = known ? Object.assign(known, { name, shape }) : new Queue(id, name, shape)
    page[id % PAGE_SIZE] = queue
    const names = this.#spaces.get(shape.space) ?? new SplitMap()
    this.#spaces.set(shape.space, names)
    names.set(name, queue)
    this.memoryBytes += queueBytesOf(name, shape)
    if (shape.lifetime !== 'durable') this.temporary.add(queue)
    return queue
  }

  delete(queue: Queue): void {
    queue.isDeleted = true
    this.#unlist(queue)
    const page = this.#pageOf(queue.id)
    page[queue.id % PAGE_SIZE] = undefined
    if (!page.some(Boolean)) this.#pages.delete(Math.floor(queue.id / PAGE_SIZE))
  }

  /** Returns one object for equal shapes, as long as there are few. */
  shared({ details, isAutoDelete, lifetime, space }: QueueShape): QueueShape {
    const key = `${lifetime} ${isAutoDelete} ${space.length} ${space}${details}`
    const shape = this.#shapes.get(key) ?? { space, lifetime, isAutoDelete, details }
    if (this.#shapes.size === SHAPES_MAX) this.#shapes.clear()
    this.#shapes.set(key, shape)
    return shape
  }

  /** Forgets the messages from an id on, which the log has lost. New messages get their ids. */
  cut(id: number): void {
    for (const queue of this.all()) for (const list of queue.lists()) list.cut(id)
    this.coveredEnd = id
  }

  #unlist(queue: Queue): void {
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
