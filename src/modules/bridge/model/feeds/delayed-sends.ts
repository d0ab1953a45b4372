import { QUEUE_RULES } from '../../../../base/release.ts'
import { DefinedMap } from '../../../../broker/queues/defined-map.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { JOB_PROPERTY, jobIdOf } from '../../../amqp/model/jms/job-ids.ts'
import { OPERATOR } from '../../../amqp/model/types/clients.ts'
import { ROUTED } from '../../../amqp/model/types/outcome.ts'
import type { VirtualHost } from '../../../amqp/model/virtual-host.ts'
import { type BridgeParts, DefinitionKind } from '../types/bridge-parts.ts'
import { SendTickets } from './send-tickets.ts'

/** What the record of a message lacks. It is stored as JSON, before the further keys. */
type Note = [ticket: number, origin: string, mayReachTopic: boolean]

/** An estimate for the memory budget. */
const CANCELLED_BYTES = 160

/** What messages with `QueueMessage.delayMs` need before and after their wait. */
export class DelayedSends {
  readonly tickets: SendTickets
  readonly #parts: BridgeParts
  /** By due topic and ticket. The timer of a cancelled send stays, and its release removes the mark. */
  readonly #cancelled: DefinedMap<true>

  constructor(parts: BridgeParts) {
    this.#parts = parts
    this.tickets = new SendTickets(parts)
    this.#cancelled = new DefinedMap(parts.engine, DefinitionKind.CANCELLED_SEND)
  }

  get memoryBytes(): number {
    return this.#cancelled.all.size * CANCELLED_BYTES
  }

  isWanted(topic: string, ticket: number): boolean {
    return this.tickets.isCommitted(ticket) && !this.#cancelled.all.has(`${topic} ${ticket}`)
  }

  /** Only for a send that is not released yet. @param admit gets the memory that the mark needs */
  cancel(topic: string, ticket: number, admit: (bytes: number) => void): void {
    admit(CANCELLED_BYTES)
    this.#parts.store.features.use(QUEUE_RULES)
    this.#cancelled.set(`${topic} ${ticket}`, true)
  }

  cancelledIn(topic: string): string[] {
    return [...this.#cancelled.all.keys()].filter((key) => key.startsWith(`${topic} `))
  }

  /** Called when the timers of a topic are dropped. */
  forget(topic: string): void {
    if (this.#parts.engine.isServing) for (const key of this.cancelledIn(topic)) this.#cancelled.delete(key)
  }

  /** Reads a result of `wrap`. */
  unwrap(wrapped: QueueMessage): { message: QueueMessage; ticket: number; mayReachTopic: boolean } {
    const [note = '', ...moreKeys] = wrapped.moreKeys
    const [ticket, origin, mayReachTopic]: Note = JSON.parse(note)
    return {
      message: Object.assign(new QueueMessage(), wrapped, { moreKeys, origin }),
      ticket,
      mayReachTopic,
    }
  }

  /** Returns the message for the timer, which must be stored next. */
  wrap(message: QueueMessage, mayReachTopic: boolean): QueueMessage {
    const note: Note = [this.tickets.issue(), message.origin, mayReachTopic]
    const moreKeys = [JSON.stringify(note), ...message.moreKeys]
    return Object.assign(new QueueMessage(), message, { moreKeys, storedMs: this.#parts.engine.nowMs })
  }

  /** Publishes a result of `wrap`. @returns the outcome; `ROUTED` if it needs no destination */
  release(host: VirtualHost, topic: string, wrapped: QueueMessage): number {
    const { engine, hosts, log } = this.#parts
    const { mayReachTopic, message, ticket } = this.unwrap(wrapped)
    if (this.#cancelled.delete(`${topic} ${ticket}`)) return ROUTED
    if (!this.tickets.isCommitted(ticket)) {
      log.warn(
        { vhost: host.name, key: wrapped.key },
        'a delayed message is dropped: its send was not committed',
      )
      return ROUTED
    }
    hosts.formats.of(message.format).putHeaders(message, { [JOB_PROPERTY]: jobIdOf(ticket) })
    message.age(engine.nowMs)
    const route = host.publisher.routeDue(message, mayReachTopic)
    if (!route) return 0
    if (message.ttlMs !== 0)
      return hosts.replies.route(host.name, message) ? ROUTED : host.publisher.store(route, OPERATOR)
    // in a queue, a waiting consumer would still get it
    engine.moving(() => {
      const holders = route.queues.filter((queue) => !engine.deadLetter(queue, message, 'expired'))
      if (holders.length > 0) engine.beyondLimits(() => engine.publish(message, holders))
    })
    return ROUTED
  }
}
