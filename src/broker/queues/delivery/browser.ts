import type { Queue } from '../model/queue.ts'
import type { Receiver } from '../model/receiver.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { expiryOf } from './expiry.ts'
import type { QueueCursor } from './queue-cursor.ts'

const ignore = (): void => undefined

/** Shows each ready message of a queue to a receiver at most once, and acquires none. */
export class Browser {
  readonly #parts: DeliveryParts
  readonly #queue: Queue
  readonly #cursors: readonly QueueCursor[]
  readonly #receiver: Receiver
  readonly #positions = new Map<QueueCursor, number>()
  isCancelled = false

  constructor(parts: DeliveryParts, queue: Queue, cursors: readonly QueueCursor[], receiver: Receiver) {
    this.#parts = parts
    this.#queue = queue
    this.#cursors = cursors
    this.#receiver = receiver
  }

  headOf(cursor: QueueCursor): number {
    return cursor.nextFrom(this.#positions.get(cursor) ?? 0)
  }

  /** Looks at one message. @returns false if there is no work now */
  step(nowMs: number): boolean {
    if (this.isCancelled || this.#receiver.credit <= 0) return false
    for (const cursor of this.#cursors) {
      const id = this.headOf(cursor)
      if (id < this.#parts.journal.readableEnd) return this.#show(cursor, id, nowMs)
    }
    return false
  }

  #show(cursor: QueueCursor, id: number, nowMs: number): boolean {
    const { rulesOf, source } = this.#parts
    const receiver = this.#receiver
    const message = source.read(
      this.#queue,
      id,
      cursor,
      receiver.accepts ? cursor.readyCount : receiver.credit,
    )
    if (message === 'later') return false
    this.#positions.set(cursor, id + 1)
    if (message === 'lost' || expiryOf(rulesOf(this.#queue), cursor, message) <= nowMs) return true
    if (receiver.accepts?.(message, cursor.redeliveriesAt(id)) ?? true)
      receiver.deliver(message, {
        isRedelivered: cursor.isRedelivered(id),
        returnCount: cursor.list.returns?.get(id) ?? 0,
        ack: ignore,
        release: ignore,
        reject: ignore,
      })
    return true
  }
}
