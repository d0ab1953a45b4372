import type { Timed } from '../../../../base/timing-wheel.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { type Definitions, SHELF_OWNER } from '../../../../broker/queues/model/queue-owner.ts'
import { NameTree } from './name-tree.ts'
import { type BaseParts, KINDS, SPACES, shapeOf } from './parts.ts'

export const ENTRY_BYTES = 160
const SHELF = shapeOf(SPACES.retained, true)

/** `expiresMs` is engine time, or 0. */
type Row = [name: string] | [name: string, id: number, bytes: number, qos: number, expiresMs: number]

export interface Retained {
  readonly name: string
  /** Of its message in the shelf; -1 if the message is in `announced`. */
  readonly id: number
  /** Size of the body; 0 after its deletion or replacement. */
  bytes: number
  readonly qos: number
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

  due(): void {
    this.#table.expire(this.#name)
  }
}

/** The names of retained messages. The shelf, a queue without consumers, keeps their records in the store. */
export class RetainedTable implements Definitions {
  readonly kind = KINDS.retained
  tree = new NameTree<Retained>()
  bytes = 0
  /** Above the ids of all entries. */
  idEnd = 0
  /** The broker's own messages, which are only in memory. */
  readonly announced = new Map<string, QueueMessage>()
  readonly #parts: BaseParts
  #nameBytes = 0

  constructor(parts: BaseParts) {
    this.#parts = parts
    parts.engine.addDefinitions(this)
    parts.engine.addOwner(SHELF.space, SHELF_OWNER)
  }

  get count(): number {
    return this.tree.count - this.announced.size
  }

  get memoryBytes(): number {
    return this.tree.count * ENTRY_BYTES + this.#nameBytes + this.tree.bytes
  }

  get shelf(): Queue {
    return this.#parts.engine.create('shelf', SHELF)
  }

  /** Called when the shelf has got a message. */
  put({ bodyBytes, id, key, storedMs, ttlMs }: QueueMessage, qos: number): void {
    this.#change([key, id, bodyBytes, qos, ttlMs < 0 ? 0 : storedMs + ttlMs])
    if (ttlMs >= 0) this.arm(this.tree.get(key))
  }

  announce(message: QueueMessage): void {
    const { bodyBytes, key } = message
    if (!this.announced.has(key)) this.delete(key)
    this.#set([key, -1, bodyBytes, 0, 0])
    this.announced.set(key, message.copy())
  }

  /** @returns whether there was a message */
  delete(name: string): boolean {
    if (!this.tree.get(name)) return false
    this.#change([name])
    return true
  }

  /** Begins to watch its expiry, at the serving broker. */
  arm(entry: Retained | undefined): void {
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

  *restate(): Generator<string | undefined> {
    for (const entry of this.tree.matching())
      yield entry && entry.id >= 0 ? JSON.stringify(rowOf(entry)) : undefined
  }

  #change(row: Row): void {
    const { engine } = this.#parts
    const before = this.tree.get(row[0])
    engine.define(this.kind, JSON.stringify(row))
    if (before && before.id >= 0) engine.remove(this.shelf, before.id, before.bytes)
    this.#set(row)
  }

  #set(row: Row): void {
    const before = row.length === 1 ? this.tree.delete(row[0]) : this.#add(...row)
    if (!before) return
    if (before.expiry) this.#parts.wheel.cancel(before.expiry)
    if (before.id < 0) this.announced.delete(before.name)
    else this.bytes -= before.bytes
    this.#nameBytes -= before.name.length
    before.bytes = 0
  }

  #add(name: string, id: number, bytes: number, qos: number, expiresMs: number): Retained | undefined {
    const expiry = expiresMs === 0 ? undefined : new Expiry(this, name, expiresMs)
    if (id >= 0) this.bytes += bytes
    this.#nameBytes += name.length
    this.idEnd = Math.max(this.idEnd, id + 1)
    return this.tree.put({ name, id, bytes, qos, expiry })
  }
}

function rowOf({ bytes, expiry, id, name, qos }: Retained): Row {
  return [name, id, bytes, qos, expiry?.atMs ?? 0]
}
