import type { DeadLetterReason } from '../model/queue-rules.ts'
import type { Delivery, Receiver } from '../model/receiver.ts'
import type { UnackedWatch } from '../model/unacked-watch.ts'
import type { MessageGroup } from './message-groups.ts'
import type { QueueCursor } from './queue-cursor.ts'

export type Outcome = 'acked' | 'released' | 'flagged' | 'returned' | 'requeued' | 'rejected'

interface LeaseOwner {
  settle(lease: Lease, outcome: Outcome): void
}

/** An in-flight message: taken from the ready messages, but not yet settled. */
export class Lease implements Delivery {
  readonly cursor: QueueCursor
  readonly id: number
  readonly bytes: number
  readonly isRedelivered: boolean
  readonly returnCount: number
  /** The JMS defaults of the consumer that holds the message. */
  jmsDefaults: Receiver['jmsDefaults']
  group: MessageGroup | undefined
  /** Counts the unacknowledged messages of the consumer that holds the message. */
  unacked: UnackedWatch | undefined
  /** The reason that the client gave for rejecting the message. */
  cause: string | undefined
  #owner: LeaseOwner | undefined

  /** Takes the message out of the cursor's ready messages. */
  constructor(lender: LeaseOwner, cursor: QueueCursor, id: number, bytes: number) {
    this.#owner = lender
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
    const lender = this.#owner
    this.#owner = undefined
    lender?.settle(this, outcome)
  }
}

export interface PendingDeadLetter {
  readonly lease: Lease
  readonly reason: DeadLetterReason
  /** Whether publishing this message as a dead letter has been refused before. */
  readonly isHeld?: true
}
