import { OPERATOR } from '../../exchanges/model/clients.ts'
import { ROUTED } from '../../exchanges/model/outcome.ts'
import type { VirtualHost } from '../../exchanges/virtual-host.ts'
import { QueueMessage } from '../../queues/model/queue-message.ts'
import type { BridgeParts } from '../model/bridge-parts.ts'
import { SendTickets } from './send-tickets.ts'

/** What the record of a message lacks. It is stored as JSON, before the further keys. */
type Note = [ticket: number, origin: string, mayReachTopic: boolean]

/** What messages with `QueueMessage.delayMs` need before and after their wait. */
export class DelayedSends {
  readonly tickets: SendTickets
  readonly #parts: BridgeParts

  constructor(parts: BridgeParts) {
    this.#parts = parts
    this.tickets = new SendTickets(parts)
  }

  /** Returns the message for the timer, which must be stored next. */
  wrap(message: QueueMessage, mayReachTopic: boolean): QueueMessage {
    const note: Note = [this.tickets.issue(), message.origin, mayReachTopic]
    const moreKeys = [JSON.stringify(note), ...message.moreKeys]
    return Object.assign(new QueueMessage(), message, { moreKeys, storedMs: this.#parts.engine.nowMs })
  }

  /** Publishes a result of `wrap`. @returns the outcome; `ROUTED` if it needs no destination */
  release(host: VirtualHost, wrapped: QueueMessage): number {
    const { engine, hosts, log } = this.#parts
    const [note = '', ...moreKeys] = wrapped.moreKeys
    const [ticket, origin, mayReachTopic]: Note = JSON.parse(note)
    if (!this.tickets.isCommitted(ticket)) {
      log.warn(
        { vhost: host.name, key: wrapped.key },
        'a delayed message is dropped: its send was not committed',
      )
      return ROUTED
    }
    const message = Object.assign(new QueueMessage(), wrapped, { moreKeys, origin })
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
