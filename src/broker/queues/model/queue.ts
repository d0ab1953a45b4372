import { countOf, type IdRanges, idsOf } from './id-ranges.ts'
import { IdSet } from './id-set.ts'
import type { QueueMessage } from './queue-message.ts'
import type { QueueRules } from './queue-rules.ts'

/** Queue lifetimes; their indexes are stored. `transient` survives only a leader change, `connection` not even that. */
export const LIFETIMES = ['durable', 'transient', 'connection'] as const

/** The definition of a queue, without its name. */
export interface QueueShape {
  /** The namespace in which the queue's name is unique, such as a virtual host. */
  readonly space: string
  readonly lifetime: (typeof LIFETIMES)[number]
  /** Whether the queue is deleted when its last consumer leaves. */
  readonly isAutoDelete: boolean
  /** Protocol-specific settings. Only the `QueueOwner` interprets them. */
  readonly details: string
}

/** A former TTL of a queue, which still applies to its older messages, up to the id `end`. */
export interface KeptTtl {
  readonly end: number
  readonly ttlMs: number
}

/** The ids of a queue's ready and unacknowledged messages at one priority level. */
export class MessageList extends IdSet {
  readonly level: number
  /** Total size of the messages' bodies. */
  bytes = 0
  /** The delivery mark: no id from here on has been delivered, except as `QueueRules.flagsOnlyReturns` allows. */
  mark = 0
  /** Whether any message in the list may have its own time to live. */
  mayExpire = false
  /** How often each message was returned to the queue, by id. 0 flags one that was unacknowledged at a stop. */
  returns: Map<number, number> | undefined
  /** The former queue TTLs that still apply to older messages, by ascending id. */
  ttls: readonly KeptTtl[] | undefined
  /** The bytes that `ListEdits` has charged to the memory budget for this list. */
  chargedBytes = 0

  constructor(level: number) {
    super()
    this.level = level
  }

  override get memoryBytes(): number {
    return super.memoryBytes + 48 * ((this.returns?.size ?? 0) + (this.ttls?.length ?? 0))
  }

  /** Whether a former TTL of the queue can still expire a message. */
  get hasKeptTtl(): boolean {
    return this.ttls?.some(({ ttlMs }) => Number.isFinite(ttlMs)) === true
  }

  /** Returns the former queue TTL that applies to a message; undefined if the current TTL applies. */
  ttlAt(id: number): number | undefined {
    if (this.ttls) for (const { end, ttlMs } of this.ttls) if (id < end) return ttlMs
    return undefined
  }

  /** Returns the list's former TTLs with `last` appended, and without those that no longer apply to any message. */
  ttlsWith(last: KeptTtl): KeptTtl[] {
    const all = [...(this.ttls ?? []), last]
    return all
      .filter(({ end }, at) => (this.rangesFrom(all[at - 1]?.end ?? 0, 1)[0] ?? end) < end)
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

  override remove(runs: IdRanges): void {
    super.remove(runs)
    const { returns } = this
    if (returns && countOf(runs) <= this.count) for (const id of idsOf(runs)) returns.delete(id)
    else if (returns) {
      // Rebuild the map from the remaining ids, because a purge removes far more than it leaves.
      this.returns = undefined
      for (const id of idsOf(this.rangesFrom(0, this.count)))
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

/** A queue of the engine. It is all that an idle queue has in memory: each field costs 8 MB per million queues. */
export class Queue {
  /** The queue's id, which is never reused. */
  readonly id: number
  name: string
  shape: QueueShape
  isDeleted = false
  /** The queue's cached rules, such as its TTL and length limits. Undefined until they are first needed. */
  rules: QueueRules | undefined
  /** The queue's position in the `DueQueues` heap; -1 if it is not in it. */
  dueIndex = -1
  /** Number of messages published since this broker began to serve. */
  published = 0
  delivered = 0
  acked = 0
  #lists: MessageList | MessageList[] | undefined

  constructor(id: number, name: string, shape: QueueShape) {
    this.id = id
    this.name = name
    this.shape = shape
  }

  /** Whether the queue is in a virtual host. The private namespaces of modules begin with a NUL character. */
  get isInVhost(): boolean {
    return this.shape.space.charCodeAt(0) !== 0
  }

  /** Number of messages in the queue's lists, including those whose acknowledgement is not written yet. */
  get count(): number {
    if (this.#lists instanceof MessageList) return this.#lists.count
    return this.lists().reduce((sum, { count }) => sum + count, 0)
  }

  /** Total body size of the queue's messages, including those in flight. */
  get bytes(): number {
    return this.lists().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** The queue's message lists, highest priority level first. */
  lists(): readonly MessageList[] {
    return this.#lists instanceof MessageList ? [this.#lists] : (this.#lists ?? [])
  }

  /** Returns the message list of a priority level, and creates it if it is missing. */
  listAt(level: number): MessageList {
    this.#lists ??= new MessageList(level)
    if (this.#lists instanceof MessageList && this.#lists.level === level) return this.#lists
    for (const list of this.lists()) if (list.level === level) return list
    const list = new MessageList(level)
    this.#lists = [...this.lists(), list].sort((one, other) => other.level - one.level)
    return list
  }
}
