import type { DeathReason } from '../model/queue-rules.ts'
import type { Delivery, Receiver } from '../model/receiver.ts'
import type { Group } from './groups.ts'
import type { QueueCursor } from './queue-cursor.ts'

export type Outcome = 'acked' | 'released' | 'flagged' | 'returned' | 'requeued' | 'rejected'

interface Lender {
  settle(lease: Lease, outcome: Outcome): void
}

/** A message that is neither ready nor removed. */
export class Lease implements Delivery {
  readonly cursor: QueueCursor
  readonly id: number
  readonly bytes: number
  readonly isRedelivered: boolean
  readonly returnCount: number
  /** Those of its consumer. */
  jmsDefaults: Receiver['jmsDefaults']
  group: Group | undefined
  /** See `Delivery.reject`. */
  cause: string | undefined
  #lender: Lender | undefined

  /** Acquires the message. */
  constructor(lender: Lender, cursor: QueueCursor, id: number, bytes: number) {
    this.#lender = lender
    this.cursor = cursor
    this.bytes = bytes
    this.id = id
    this.isRedelivered = cursor.isRedelivered(id)
    this.returnCount = cursor.list.returns?.get(id) ?? 0
    cursor.acquire(id, bytes)
  }

  ack(): void {
    this.#settle('acked')
  }

  release(isCounted: boolean, isFlagged = false): void {
    if (isCounted) this.#settle('returned')
    else this.#settle(isFlagged ? 'flagged' : 'released')
  }

  requeue(): void {
    this.#settle('requeued')
  }

  reject(cause?: string): void {
    this.cause ??= cause
    this.#settle('rejected')
  }

  #settle(outcome: Outcome): void {
    const lender = this.#lender
    this.#lender = undefined
    lender?.settle(this, outcome)
  }
}

export interface Death {
  readonly lease: Lease
  readonly reason: DeathReason
  /** Whether its dead letter has been refused before. */
  readonly isHeld?: true
}
