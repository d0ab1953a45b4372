import { QUEUE_RULES } from '../../../../base/release.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { JOB_PROPERTY, jobIdOf } from '../../../amqp/model/jms/job-ids.ts'
import { OPERATOR } from '../../../amqp/model/types/clients.ts'
import { ROUTED } from '../../../amqp/model/types/outcome.ts'
import type { VirtualHost } from '../../../amqp/model/virtual-host.ts'
import { type BridgeParts, DefinitionKind } from '../types/bridge-parts.ts'
import { SendTickets } from './send-tickets.ts'

/** The ticket, sender and topic permission of a delayed send, stored as JSON in the first element of `moreKeys`. */
type SendMetadata = [ticket: number, origin: string, mayReachTopic: boolean]

/** The estimated size of a cancellation entry, for the memory budget. */
const CANCELLED_BYTES = 160

/** Prepares, cancels and releases messages that were sent with `QueueMessage.delayMs`. */
export class DelayedSends {
  readonly tickets: SendTickets
  readonly #parts: BridgeParts
  /** The cancelled delayed sends, by topic and ticket. An entry is removed when its timer fires. */
  readonly #cancelled: JournaledMap<true>

  constructor(parts: BridgeParts) {
    this.#parts = parts
    this.tickets = new SendTickets(parts)
    this.#cancelled = new JournaledMap(parts.engine, DefinitionKind.CANCELLED_SEND)
  }

  get memoryBytes(): number {
    return this.#cancelled.all.size * CANCELLED_BYTES
  }

  isWanted(topic: string, ticket: number): boolean {
    return this.tickets.isCommitted(ticket) && !this.#cancelled.all.has(`${topic} ${ticket}`)
  }

  /** Cancels a send, which must not be released yet. @param admit checks the memory that the entry needs */
  cancel(topic: string, ticket: number, admit: (bytes: number) => void): void {
    admit(CANCELLED_BYTES)
    this.#parts.store.features.use(QUEUE_RULES)
    this.#cancelled.set(`${topic} ${ticket}`, true)
  }

  cancelledIn(topic: string): string[] {
    return [...this.#cancelled.all.keys()].filter((key) => key.startsWith(`${topic} `))
  }

  /** Drops a topic's cancellations. Called when its timers are dropped. */
  forget(topic: string): void {
    if (this.#parts.engine.isServing) for (const key of this.cancelledIn(topic)) this.#cancelled.delete(key)
  }

  /** Splits a timer's message into the original message and the metadata that `wrap` has added. */
  unwrap(wrapped: QueueMessage): { message: QueueMessage; ticket: number; mayReachTopic: boolean } {
    const [note = '', ...moreKeys] = wrapped.moreKeys
    const [ticket, origin, mayReachTopic]: SendMetadata = JSON.parse(note)
    return {
      message: Object.assign(new QueueMessage(), wrapped, { moreKeys, origin }),
      ticket,
      mayReachTopic,
    }
  }

  /** Adds a new ticket (the id of a delayed send) to a message. The caller must store its timer next. */
  wrap(message: QueueMessage, mayReachTopic: boolean): QueueMessage {
    const note: SendMetadata = [this.tickets.issue(), message.origin, mayReachTopic]
    const moreKeys = [JSON.stringify(note), ...message.moreKeys]
    return Object.assign(new QueueMessage(), message, { moreKeys, storedMs: this.#parts.engine.nowMs })
  }

  /** Publishes a due message. @returns the outcome flags; `ROUTED` if it is cancelled, uncommitted or expired */
  release(host: VirtualHost, topic: string, wrapped: QueueMessage): number {
    const { engine, vhosts, log } = this.#parts
    const { mayReachTopic, message, ticket } = this.unwrap(wrapped)
    if (this.#cancelled.delete(`${topic} ${ticket}`)) return ROUTED
    if (!this.tickets.isCommitted(ticket)) {
      log.warn(
        { vhost: host.name, key: wrapped.key },
        'a delayed message is dropped: its send was not committed',
      )
      return ROUTED
    }
    vhosts.formats.of(message.format).putHeaders(message, { [JOB_PROPERTY]: jobIdOf(ticket) })
    message.deductElapsedTtl(engine.nowMs)
    const route = host.publisher.routeDue(message, mayReachTopic)
    if (!route) return 0
    if (message.ttlMs !== 0)
      return vhosts.replies.route(host.name, message) ? ROUTED : host.publisher.store(route, OPERATOR)
    // Dead-letter the expired message directly. In a queue, a waiting consumer would still get it.
    engine.asMove(() => {
      const holders = route.queues.filter((queue) => !engine.deadLetter(queue, message, 'expired'))
      if (holders.length > 0) engine.ignoringLimits(() => engine.publish(message, holders))
    })
    return ROUTED
  }
}
