import type { DeathReason } from '../model/queue-rules.ts'
import type { Delivery } from '../model/receiver.ts'
import type { QueueCursor } from './queue-cursor.ts'

export type Outcome = 'acked' | 'released' | 'flagged' | 'returned' | 'rejected'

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

  reject(): void {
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
}
