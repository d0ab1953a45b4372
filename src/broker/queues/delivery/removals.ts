import type { Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { DeadLetterReason } from '../model/queue-rules.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import type { Lease, PendingDeadLetter } from './lease.ts'

/** With this many unpublishable dead letters, a queue expires or drops messages only when a consumer reaches them. */
const REFUSED_MAX = 1024

const RETRY_MS = 1000

/** Removes messages from one queue. A dead-lettered one is removed in the journal entry that has its dead letter. */
export class Removals {
  /** Count and size of the messages that stay in the queue because their dead letters were refused. */
  readonly refusedTotals: { count: number; bytes: number } = { count: 0, bytes: 0 }
  readonly #parts: DeliveryParts
  readonly #queue: Queue
  /** The dead letters to publish. Those before `#nextPendingIndex` are done. */
  #pending: PendingDeadLetter[] = []
  #nextPendingIndex = 0
  #refused: PendingDeadLetter[] = []

  constructor(parts: DeliveryParts, queue: Queue) {
    this.#parts = parts
    this.#queue = queue
  }

  /** Number of messages that stay in the queue until their dead letters are published. */
  get count(): number {
    return this.#pending.length - this.#nextPendingIndex + this.#refused.length
  }

  get hasPendingDeadLetters(): boolean {
    return this.#pending.length > 0
  }

  get hasTooManyRefused(): boolean {
    return this.#refused.length >= REFUSED_MAX
  }

  remove({ bytes, cursor, id }: Lease): void {
    this.#parts.edits.remove(this.#queue, cursor.list, id, bytes)
  }

  removeLost(lease: Lease): void {
    const { log, totals } = this.#parts
    totals.lost++
    log.error(
      { queue: this.#queue.name, id: lease.id },
      'a message of a queue is lost: its record is damaged',
    )
    this.remove(lease)
  }

  /** Dead-letters or drops a message. @param message its content, if it was just read */
  deadLetterOrDrop(lease: Lease, reason: DeadLetterReason, message?: QueueMessage): void {
    const { readyQueues, totals } = this.#parts
    const death = { lease, reason }
    totals.deaths[reason]++
    if (!this.#needsDeadLetter(death, message)) this.remove(lease)
    else if (message) this.#publish(death, message)
    else if (this.#pending.push(death) === 1) readyQueues.wake(this.#queue)
  }

  /** Publishes the next pending dead letter. @returns false if its message must be loaded first */
  publishNext(): boolean {
    const death = this.#pending[this.#nextPendingIndex] as PendingDeadLetter
    const message = this.#parts.source.read(this.#queue, death.lease.id)
    if (message === 'later') return false
    if (2 * ++this.#nextPendingIndex >= this.#pending.length) {
      this.#pending = this.#pending.slice(this.#nextPendingIndex)
      this.#nextPendingIndex = 0
    }
    if (death.isHeld) this.#countRefused(death.lease, -1)
    if (message === 'lost') this.removeLost(death.lease)
    else if (this.#needsDeadLetter(death, message)) this.#publish(death, message)
    else this.remove(death.lease)
    return true
  }

  #needsDeadLetter({ lease, reason }: PendingDeadLetter, message: QueueMessage | undefined): boolean {
    const rules = this.#parts.rulesOf(this.#queue)
    if (rules.hasDeadLetters || lease.jmsDefaults) return true
    return reason === 'expired' && message !== undefined && rules.reportsExpired?.(message) === true
  }

  #publish({ lease, reason }: PendingDeadLetter, message: QueueMessage): void {
    const { deadLetter, scope, source } = this.#parts
    if (deadLetter(this.#queue, message, { reason, cause: lease.cause })) this.remove(lease)
    else {
      this.#countRefused(lease, 1)
      // Wait longer when many dead letters are refused, because each attempt reads all of them.
      if (this.#refused.push({ lease, reason, isHeld: true }) === 1)
        scope.after(Math.max(RETRY_MS, this.count), () => this.#retry())
    }
    source.forget()
  }

  #countRefused({ bytes }: Lease, sign: number): void {
    this.refusedTotals.count += sign
    this.refusedTotals.bytes += sign * bytes
  }

  #retry(): void {
    this.#pending = this.#pending.concat(this.#refused)
    this.#refused = []
    this.#parts.readyQueues.wake(this.#queue)
  }
}
