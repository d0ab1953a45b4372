import type { Timed } from '../../../../base/timing-wheel.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { type JournaledState, STORAGE_ONLY_OWNER } from '../../../../broker/queues/model/queue-owner.ts'
import { NameTree } from './name-tree.ts'
import { type BaseParts, JOURNAL_KINDS, QUEUE_NAMESPACES, shapeOf } from './parts.ts'

export const ENTRY_BYTES = 160
const RETAINED_QUEUE = shapeOf(QUEUE_NAMESPACES.retained, true)

/** A retained message's journal row. `expiresMs` is on the clock of `QueueEngine.nowMs`, or 0 for no expiry. */
type RetainedRow =
  | [name: string]
  | [name: string, id: number, bytes: number, qos: number, expiresMs: number, isRecord?: true]

export interface Retained {
  readonly name: string
  /** The message's id in the retained queue; -1 for a `$SYS` message, which is only kept in memory. */
  readonly id: number
  /** The body size. It becomes 0 when the message is deleted or replaced. */
  bytes: number
  readonly qos: number
  /** Whether the message is the record of a log topic, so that a reader needs the topic's permission. */
  readonly isRecord: boolean
  expiry: Expiry | undefined
}

class Expiry implements Timed {
  dueTick = 0
  readonly atMs: number
  readonly #table: RetainedTable
  readonly #name: string

  constructor(table: RetainedTable, name: string, atMs: number) {
    this.#table = table
    this.#name = name
    this.atMs = atMs
  }

  onDeadline(): void {
    this.#table.expire(this.#name)
  }
}

/** The index of retained messages by topic name. A queue without consumers keeps their records in the store. */
export class RetainedTable implements JournaledState {
  readonly kind = JOURNAL_KINDS.retained
  tree = new NameTree<Retained>()
  bytes = 0
  /** An upper bound: all retained messages have a lower id. */
  idEnd = 0
  /** The broker's own `$SYS` messages, which are only kept in memory. */
  readonly announced = new Map<string, QueueMessage>()
  readonly #parts: BaseParts
  #nameBytes = 0

  constructor(parts: BaseParts) {
    this.#parts = parts
    parts.engine.addDefinitions(this)
    parts.engine.addOwner(RETAINED_QUEUE.space, STORAGE_ONLY_OWNER)
  }

  get count(): number {
    return this.tree.count - this.announced.size
  }

  get memoryBytes(): number {
    return this.tree.count * ENTRY_BYTES + this.#nameBytes + this.tree.bytes
  }

  get retainedQueue(): Queue {
    return this.#parts.engine.create('shelf', RETAINED_QUEUE)
  }

  /** Indexes a message that was just added to the retained queue. */
  put({ bodyBytes, exchange, id, key, storedMs, ttlMs }: QueueMessage, qos: number): void {
    const row = [key, id, bodyBytes, qos, ttlMs < 0 ? 0 : storedMs + ttlMs] as const
    this.#journalAndSet(exchange === 'topic' ? [...row, true] : [...row])
    if (ttlMs >= 0) this.scheduleExpiry(this.tree.get(key))
  }

  announce(message: QueueMessage): void {
    const { bodyBytes, key } = message
    if (!this.announced.has(key)) this.delete(key)
    this.#set([key, -1, bodyBytes, 0, 0])
    this.announced.set(key, message.copy())
  }

  /** Deletes a retained message. @returns whether there was one */
  delete(name: string): boolean {
    if (!this.tree.get(name)) return false
    this.#journalAndSet([name])
    return true
  }

  /** Starts an entry's expiry timer. Only the serving broker calls it. */
  scheduleExpiry(entry: Retained | undefined): void {
    const { engine, wheel } = this.#parts
    if (entry?.expiry) wheel.set(entry.expiry, entry.expiry.atMs - engine.nowMs)
  }

  expire(name: string): void {
    if (this.delete(name)) this.#parts.totals.dropped.expired++
  }

  apply(text: string): void {
    this.#set(JSON.parse(text))
  }

  clear(): void {
    for (const entry of this.tree.matching()) if (entry?.expiry) this.#parts.wheel.cancel(entry.expiry)
    this.tree = new NameTree()
    this.bytes = 0
    this.idEnd = 0
    this.#nameBytes = 0
    this.announced.clear()
  }

  *checkpointItems(): Generator<string | undefined> {
    for (const entry of this.tree.matching())
      yield entry && entry.id >= 0 ? JSON.stringify(rowOf(entry)) : undefined
  }

  #journalAndSet(row: RetainedRow): void {
    const { engine } = this.#parts
    const before = this.tree.get(row[0])
    engine.define(this.kind, JSON.stringify(row))
    if (before && before.id >= 0) engine.remove(this.retainedQueue, before.id, before.bytes)
    this.#set(row)
  }

  #set(row: RetainedRow): void {
    const before = row.length === 1 ? this.tree.delete(row[0]) : this.#add(...row)
    if (!before) return
    if (before.expiry) this.#parts.wheel.cancel(before.expiry)
    if (before.id < 0) this.announced.delete(before.name)
    else this.bytes -= before.bytes
    this.#nameBytes -= before.name.length
    before.bytes = 0
  }

  #add(
    name: string,
    id: number,
    bytes: number,
    qos: number,
    expiresMs: number,
    isRecord = false,
  ): Retained | undefined {
    const expiry = expiresMs === 0 ? undefined : new Expiry(this, name, expiresMs)
    if (id >= 0) this.bytes += bytes
    this.#nameBytes += name.length
    this.idEnd = Math.max(this.idEnd, id + 1)
    return this.tree.put({ name, id, bytes, qos, isRecord, expiry })
  }
}

function rowOf({ bytes, expiry, id, isRecord, name, qos }: Retained): RetainedRow {
  const row = [name, id, bytes, qos, expiry?.atMs ?? 0] as const
  return isRecord ? [...row, true] : [...row]
}
