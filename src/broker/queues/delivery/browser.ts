import { NO_ID } from '../model/id-ranges.ts'
import type { Queue } from '../model/queue.ts'
import type { Receiver } from '../model/receiver.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { expiryOf } from './expiry.ts'
import { firstCursor, ignoresPriorityFor, type QueueCursor } from './queue-cursor.ts'

const ignore = (): void => undefined

/** A queue browser: shows each message at most once, including unacknowledged ones, and consumes none. */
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

  readonly headOf = (cursor: QueueCursor): number => {
    const id = this.#positions.get(cursor) ?? 0
    if (id >= cursor.position) return cursor.nextFrom(id)
    this.#parts.edits.completeRemovals(cursor.list)
    return cursor.list.rangesFrom(id, 1)[0] ?? NO_ID
  }

  /** Examines the next message. @returns false if there is no work now */
  step(nowMs: number): boolean {
    if (this.isCancelled || this.#receiver.credit <= 0) return false
    const { journal, rulesOf } = this.#parts
    const cursor = firstCursor(
      this.#cursors,
      ignoresPriorityFor(rulesOf(this.#queue), this.#receiver),
      this.headOf,
      journal.readableEnd,
    )
    return cursor !== undefined && this.#show(cursor, this.headOf(cursor), nowMs)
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
        requeue: ignore,
        reject: ignore,
      })
    return true
  }
}
