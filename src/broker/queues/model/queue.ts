import { IdSet } from './id-set.ts'
import type { QueueMessage } from './queue-message.ts'
import type { QueueRules } from './queue-rules.ts'
import { countOf, idsOf, type Runs } from './runs.ts'

/** `transient` queues survive only a leader change, and `connection` ones not even that. The indexes are stored. */
export const LIFETIMES = ['durable', 'transient', 'connection'] as const

/** The definition of a queue, without its name. */
export interface QueueShape {
  /** Names are unique within it. */
  readonly space: string
  readonly lifetime: (typeof LIFETIMES)[number]
  /** Whether the queue ends with its last consumer. */
  readonly isAutoDelete: boolean
  /** For the `QueueOwner`. */
  readonly details: string
}

/** The messages below an id have entered while their queue had this time to live, unless an earlier item covers them. */
export interface KeptTtl {
  readonly end: number
  readonly ttlMs: number
}

/** The unacknowledged messages of one priority of a queue. */
export class MessageList extends IdSet {
  readonly level: number
  /** Size of their bodies. */
  bytes = 0
  /** No id from this one on has been delivered, except as `QueueRules.flagsOnlyReturns` allows. */
  mark = 0
  /** Whether one of them may have its own time to live. */
  mayExpire = false
  /** By id. See `QueueRules.countsReturns`. 0: a consumer held it at a stop. */
  returns: Map<number, number> | undefined
  /** By ascending id. */
  ttls: readonly KeptTtl[] | undefined
  /** What `ListEdits` has counted for it in the memory budget. */
  chargedBytes = 0

  constructor(level: number) {
    super()
    this.level = level
  }

  override get memoryBytes(): number {
    return super.memoryBytes + 48 * ((this.returns?.size ?? 0) + (this.ttls?.length ?? 0))
  }

  /** Whether an earlier time to live of the queue lets a message expire. */
  get hasKeptTtl(): boolean {
    return this.ttls?.some(({ ttlMs }) => Number.isFinite(ttlMs)) === true
  }

  /** Undefined if the present one of the queue applies. */
  ttlAt(id: number): number | undefined {
    if (this.ttls) for (const { end, ttlMs } of this.ttls) if (id < end) return ttlMs
    return undefined
  }

  /** Returns `ttls` with a further item, and without those that no message needs. */
  ttlsWith(last: KeptTtl): KeptTtl[] {
    const all = [...(this.ttls ?? []), last]
    return all
      .filter(({ end }, at) => (this.runsFrom(all[at - 1]?.end ?? 0, 1)[0] ?? end) < end)
      .filter(({ ttlMs }, at, needed) => ttlMs !== needed[at + 1]?.ttlMs)
  }

  /** Adds a message whose id is higher than all others. */
  push(id: number, message: QueueMessage): void {
    this.append(id, id + 1)
    this.bytes += message.bodyBytes
    if (message.ttlMs >= 0) this.mayExpire = true
  }

  setReturns(id: number, count: number): void {
    this.returns ??= new Map()
    this.returns.set(id, count)
  }

  override remove(runs: Runs): void {
    super.remove(runs)
    const { returns } = this
    if (returns && countOf(runs) <= this.count) for (const id of idsOf(runs)) returns.delete(id)
    else if (returns) {
      // after a purge, far fewer stay than leave
      this.returns = undefined
      for (const id of idsOf(this.runsFrom(0, this.count)))
        if (returns.has(id)) this.setReturns(id, returns.get(id) as number)
    }
    if (this.returns?.size === 0) this.returns = undefined
    if (this.count === 0) this.ttls = undefined
  }

  override cut(id: number): void {
    super.cut(id)
    for (const each of this.returns?.keys() ?? []) if (each >= id) this.returns?.delete(each)
  }
}

/** All that an idle queue has in memory. Each field costs 8 MB for a million queues. */
export class Queue {
  /** Never used again. */
  readonly id: number
  name: string
  shape: QueueShape
  isDeleted = false
  /** The cache of `QueueEngine.rulesOf`. */
  rules: QueueRules | undefined
  /** Belongs to `DueQueues`. */
  dueIndex = -1
  /** Messages since this broker began to serve. */
  published = 0
  delivered = 0
  acked = 0
  #lists: MessageList | MessageList[] | undefined

  constructor(id: number, name: string, shape: QueueShape) {
    this.id = id
    this.name = name
    this.shape = shape
  }

  /** Of the bodies of its messages, with those in flight. */
  get bytes(): number {
    return this.lists().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** The highest level first. */
  lists(): readonly MessageList[] {
    return this.#lists instanceof MessageList ? [this.#lists] : (this.#lists ?? [])
  }

  /** Creates the list if it is missing. */
  listAt(level: number): MessageList {
    this.#lists ??= new MessageList(level)
    if (this.#lists instanceof MessageList && this.#lists.level === level) return this.#lists
    for (const list of this.lists()) if (list.level === level) return list
    const list = new MessageList(level)
    this.#lists = [...this.lists(), list].sort((one, other) => other.level - one.level)
    return list
  }
}
