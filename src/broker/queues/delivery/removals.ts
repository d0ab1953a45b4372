import type { Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { DeathReason } from '../model/queue-rules.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import type { Death, Lease } from './lease.ts'

/** While so many dead letters are refused, messages die only if a consumer reaches them. */
const REFUSED_MAX = 1024

const RETRY_MS = 1000

/** Removes messages from one queue. A dead one stays until its dead letter is in the same entry of the journal. */
export class Removals {
  /** The messages whose dead letters were refused. */
  readonly held: { count: number; bytes: number } = { count: 0, bytes: 0 }
  readonly #parts: DeliveryParts
  readonly #queue: Queue
  /** Those from `#dueAt` on wait for `continue`. */
  #due: Death[] = []
  #dueAt = 0
  #refused: Death[] = []

  constructor(parts: DeliveryParts, queue: Queue) {
    this.#parts = parts
    this.#queue = queue
  }

  /** Dead messages that are still in the queue. */
  get count(): number {
    return this.#due.length - this.#dueAt + this.#refused.length
  }

  get isDue(): boolean {
    return this.#due.length > 0
  }

  get isCongested(): boolean {
    return this.#refused.length >= REFUSED_MAX
  }

  remove({ bytes, cursor, id }: Lease): void {
    this.#parts.edits.remove(this.#queue, cursor.list, id, bytes)
  }

  lose(lease: Lease): void {
    const { log, totals } = this.#parts
    totals.lost++
    log.error(
      { queue: this.#queue.name, id: lease.id },
      'a message of a queue is lost: its record is damaged',
    )
    this.remove(lease)
  }

  /** @param message given if it was just read */
  kill(lease: Lease, reason: DeathReason, message?: QueueMessage): void {
    const { agenda, totals } = this.#parts
    const death = { lease, reason }
    totals.deaths[reason]++
    if (!this.#needsLetter(death, message)) this.remove(lease)
    else if (message) this.#publish(death, message)
    else if (this.#due.push(death) === 1) agenda.wake(this.#queue)
  }

  /** Publishes the next dead letter that is due. @returns false if it must wait */
  continue(): boolean {
    const death = this.#due[this.#dueAt] as Death
    const message = this.#parts.source.read(this.#queue, death.lease.id)
    if (message === 'later') return false
    if (2 * ++this.#dueAt >= this.#due.length) {
      this.#due = this.#due.slice(this.#dueAt)
      this.#dueAt = 0
    }
    if (death.isHeld) this.#countHeld(death.lease, -1)
    if (message === 'lost') this.lose(death.lease)
    else if (this.#needsLetter(death, message)) this.#publish(death, message)
    else this.remove(death.lease)
    return true
  }

  #needsLetter({ lease, reason }: Death, message: QueueMessage | undefined): boolean {
    const rules = this.#parts.rulesOf(this.#queue)
    if (rules.hasDeadLetters || lease.jmsDefaults) return true
    return reason === 'expired' && message !== undefined && rules.reportsExpired?.(message) === true
  }

  #publish({ lease, reason }: Death, message: QueueMessage): void {
    const { deadLetter, scope, source } = this.#parts
    if (deadLetter(this.#queue, message, { reason, cause: lease.cause })) this.remove(lease)
    else {
      this.#countHeld(lease, 1)
      // each attempt reads all of them
      if (this.#refused.push({ lease, reason, isHeld: true }) === 1)
        scope.after(Math.max(RETRY_MS, this.count), () => this.#retry())
    }
    source.forget()
  }

  #countHeld({ bytes }: Lease, sign: number): void {
    this.held.count += sign
    this.held.bytes += sign * bytes
  }

  #retry(): void {
    this.#due = this.#due.concat(this.#refused)
    this.#refused = []
    this.#parts.agenda.wake(this.#queue)
  }
}
