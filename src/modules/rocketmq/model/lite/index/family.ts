import { SplitMap } from '../../../../../base/split-map.ts'
import { LightQueue } from './light-queue.ts'

/** How far a consume queue is indexed, and the log position of its last message that a light queue has. */
export type Mark = [next: number, lastPosition: number]

/**
 * The journal has these as JSON, after the id of the family. Without its last fields, a change deletes its item.
 * `steps` are the differences between the positions from the offset `from` on.
 */
export type Change =
  | [kind: 'q', name: string, first: number, lastMs: number, from: number, steps: number[]]
  | [kind: 'q', name: string]
  | [kind: 'o', group: string, name: string, offset: number]
  | [kind: 'o', group: string]
  | [kind: 'm', source: string, mark?: Mark]

const POSITIONS_PER_CHANGE = 1024

/** Estimates of the heap that each item takes, without its name. */
const BYTES = { queue: 200, position: 12, offset: 80, group: 500 } as const

interface GroupOffset {
  readonly queue: LightQueue
  readonly offset: number
}

/** The lite topics of one parent, or all LMQs, with the offsets of their groups. */
export class Family {
  readonly queues = new SplitMap<LightQueue>()
  readonly marks = new Map<string, Mark>()
  /** By group, and then by the name of the queue. */
  readonly offsets = new Map<string, SplitMap<GroupOffset>>()
  offsetCount = 0
  /** A log position after all indexed messages, also those of deleted topics. */
  endPosition = 0
  #queueBytes = 0
  readonly #store: (change: Change) => void

  constructor(store: (change: Change) => void) {
    this.#store = store
  }

  get bytes(): number {
    return this.#queueBytes + this.offsetCount * BYTES.offset + this.offsets.size * BYTES.group
  }

  /** Undefined if the group has committed none. */
  offsetOf(group: string, name: string): number | undefined {
    return this.offsets.get(group)?.get(name)?.offset
  }

  /** Where a group continues. */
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
  change(change: Change): void {
    this.#store(change)
    this.apply(change)
  }

  apply(change: Change): void {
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

  /** See `Definitions.restate`. */
  *restate(): Generator<Change> {
    for (const [source, mark] of this.marks) yield ['m', source, mark]
    for (const queue of this.queues.values()) yield* this.#restateQueue(queue)
    for (const [group, offsets] of this.offsets)
      for (const { offset, queue } of offsets.values()) {
        if (this.offsets.get(group) !== offsets) break
        yield ['o', group, queue.name, offset]
      }
  }

  *#restateQueue(queue: LightQueue): Generator<Change> {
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

  #putPositions([, name, first, lastMs, from, steps]: Extract<Change, { length: 6 }>): void {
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

  #putOffset([, group, name, offset]: Extract<Change, { length: 4 }>): void {
    const queue = this.#ensure(name)
    const offsets = this.offsets.get(group) ?? new SplitMap()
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
  return BYTES.queue + name.length + count * BYTES.position
}
