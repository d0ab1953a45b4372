import { ShardedMap } from '../../../../../base/sharded-map.ts'
import { LightQueue } from './light-queue.ts'

/** How far a consume queue is indexed, and the log position of its last message that belongs to a light queue. */
export type IndexProgress = [next: number, lastPosition: number]

/**
 * An index change, journaled as JSON after the family id. The short form of each kind deletes the item. `steps` are the
 * deltas between the log positions from offset `from` on.
 */
export type IndexChange =
  | [kind: 'q', name: string, first: number, lastMs: number, from: number, steps: number[]]
  | [kind: 'q', name: string]
  | [kind: 'o', group: string, name: string, offset: number]
  | [kind: 'o', group: string]
  | [kind: 'm', source: string, mark?: IndexProgress]

const POSITIONS_PER_CHANGE = 1024

/** Estimated heap size of each kind of item, without its name. */
const MEMORY_ESTIMATES = { queue: 200, position: 12, offset: 80, group: 500 } as const

interface GroupOffset {
  readonly queue: LightQueue
  readonly offset: number
}

/** The lite topics of one parent topic, or all LMQs, with the offsets of their consumer groups. */
export class LightQueueFamily {
  readonly queues = new ShardedMap<LightQueue>()
  readonly marks = new Map<string, IndexProgress>()
  /** The committed offsets, by group and then by queue name. */
  readonly offsets = new Map<string, ShardedMap<GroupOffset>>()
  offsetCount = 0
  /** A log position after all indexed messages, including those of deleted topics. */
  endPosition = 0
  #queueBytes = 0
  readonly #store: (change: IndexChange) => void

  constructor(store: (change: IndexChange) => void) {
    this.#store = store
  }

  get bytes(): number {
    return (
      this.#queueBytes +
      this.offsetCount * MEMORY_ESTIMATES.offset +
      this.offsets.size * MEMORY_ESTIMATES.group
    )
  }

  /** Returns a group's committed offset in a light queue, if it has one. */
  offsetOf(group: string, name: string): number | undefined {
    return this.offsets.get(group)?.get(name)?.offset
  }

  /** Returns the offset at which a group continues in a light queue. */
  nextOf(group: string, { end, first, name }: LightQueue): number {
    return Math.min(Math.max(this.offsetOf(group, name) ?? 0, first), end)
  }

  append(name: string, position: number, storedMs: number): void {
    const queue = this.queues.get(name)
    this.change(['q', name, queue?.first ?? 0, storedMs, queue?.end ?? 0, [position]])
  }

  commit(group: string, name: string, offset: number): void {
    if (this.queues.get(name) && offset !== this.offsetOf(group, name))
      this.change(['o', group, name, offset])
  }

  /** @throws as `QueueEngine.define` */
  change(change: IndexChange): void {
    this.#store(change)
    this.apply(change)
  }

  apply(change: IndexChange): void {
    if (change[0] === 'm') {
      if (change[2]) this.marks.set(change[1], change[2])
      else this.marks.delete(change[1])
    } else if (change.length === 6) this.#putPositions(change)
    else if (change.length === 4) this.#putOffset(change)
    else if (change[0] === 'q') this.#deleteQueue(change[1])
    else {
      this.offsetCount -= this.offsets.get(change[1])?.size ?? 0
      this.offsets.delete(change[1])
    }
  }

  /** Yields the changes that rebuild this family, for a checkpoint of the queue engine. */
  *checkpointChanges(): Generator<IndexChange> {
    for (const [source, mark] of this.marks) yield ['m', source, mark]
    for (const queue of this.queues.values()) yield* this.#checkpointQueue(queue)
    for (const [group, offsets] of this.offsets)
      for (const { offset, queue } of offsets.values()) {
        if (this.offsets.get(group) !== offsets) break
        yield ['o', group, queue.name, offset]
      }
  }

  *#checkpointQueue(queue: LightQueue): Generator<IndexChange> {
    const { end, name } = queue
    let offset = 0
    do {
      const from = Math.max(offset, queue.first)
      const steps: number[] = []
      for (offset = from; offset < end && steps.length < POSITIONS_PER_CHANGE; offset++)
        steps.push(queue.positionAt(offset) - (offset > from ? queue.positionAt(offset - 1) : 0))
      yield ['q', name, queue.first, queue.lastMs, from, steps]
    } while (offset < end && this.queues.get(name) === queue)
  }

  #putPositions([, name, first, lastMs, from, steps]: Extract<IndexChange, { length: 6 }>): void {
    const queue = this.#ensure(name)
    this.#queueBytes -= bytesOf(queue)
    queue.beginAt(first)
    queue.lastMs = lastMs
    let [offset, position] = [from, 0]
    for (const step of steps) {
      position += step
      queue.put(offset++, position)
      this.endPosition = Math.max(this.endPosition, position + 1)
    }
    this.#queueBytes += bytesOf(queue)
  }

  #putOffset([, group, name, offset]: Extract<IndexChange, { length: 4 }>): void {
    const queue = this.#ensure(name)
    const offsets = this.offsets.get(group) ?? new ShardedMap()
    this.offsets.set(group, offsets)
    if (!offsets.get(name)) this.offsetCount++
    offsets.set(queue.name, { queue, offset })
  }

  #deleteQueue(name: string): void {
    const queue = this.queues.get(name)
    if (!queue) return
    this.queues.delete(name)
    this.#queueBytes -= bytesOf(queue)
    for (const [group, offsets] of this.offsets) {
      if (!offsets.get(name)) continue
      this.offsetCount--
      offsets.delete(name)
      if (offsets.size === 0) this.offsets.delete(group)
    }
  }

  #ensure(name: string): LightQueue {
    let queue = this.queues.get(name)
    if (!queue) {
      queue = new LightQueue(name)
      this.queues.set(name, queue)
      this.#queueBytes += bytesOf(queue)
    }
    return queue
  }
}

function bytesOf({ count, name }: LightQueue): number {
  return MEMORY_ESTIMATES.queue + name.length + count * MEMORY_ESTIMATES.position
}
