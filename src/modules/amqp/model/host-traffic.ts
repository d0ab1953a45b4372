import type { QueueTotals } from '../../../broker/queues/model/queue-counts.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { isDirectReplyKey } from './direct-replies.ts'
import type { ExchangeDefinition } from './types/definitions.ts'
import { ROUTED } from './types/outcome.ts'

/** The upper ends of RabbitMQ's size classes, in bytes. */
export const SIZE_CLASSES: readonly number[] = [1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 5e7, 1e8]

/** Messages that clients have published. */
class Publishes {
  received = 0
  /** Once for each queue or stream. */
  routed = 0
}

/** What the clients of all virtual hosts have done since the broker was opened. The engine counts the rest. */
export class HostTraffic extends Publishes {
  /** Messages without a destination, whether they were dropped or returned. */
  unroutable = 0
  /** These count only for AMQP 0-9-1. */
  returned = 0
  confirmsAsked = 0
  confirmed = 0
  got = 0
  gotWithoutAck = 0
  gotNothing = 0
  pushedWithoutAck = 0
  channelsOpened = 0
  channelsClosed = 0
  bodyBytes = 0
  /** By `SIZE_CLASSES`. No message is larger than the last one. */
  readonly sizes: number[] = SIZE_CLASSES.map(() => 0)
  connectionsOpened = 0
  queuesDeclared = 0
  queuesCreated = 0
  queuesDeleted = 0
  readonly #byExchange = new WeakMap<ExchangeDefinition, Publishes>()

  get dropped(): number {
    return this.unroutable - this.returned
  }

  /** Returns the engine's deliveries to consumers that acknowledge, and its acknowledgements that clients have sent. */
  manualOf({ acked, delivered }: QueueTotals): { pushed: number; acked: number } {
    const automatic = this.gotWithoutAck + this.pushedWithoutAck
    return { pushed: delivered - automatic - this.got, acked: acked - automatic }
  }

  /** Undefined before its first message. */
  of(exchange: ExchangeDefinition): Readonly<Publishes> | undefined {
    return this.#byExchange.get(exchange)
  }

  /** Called for each `basic.return`. A lost reply is not among the unroutable messages. */
  sentBack(message: QueueMessage): void {
    if (!isReply(message)) this.returned++
  }

  published(exchange: ExchangeDefinition | undefined, route: CountedRoute): void {
    const { bodyBytes } = route.message
    const routed = route.queues.length + route.streams.length
    this.received++
    this.routed += routed
    if (!(route.outcome & ROUTED) && !isReply(route.message)) this.unroutable++
    this.bodyBytes += bodyBytes
    let size = 0
    while (bodyBytes > (SIZE_CLASSES[size] ?? bodyBytes)) size++
    this.sizes[size] = (this.sizes[size] ?? 0) + 1
    if (!exchange) return
    const own = this.#byExchange.get(exchange) ?? new Publishes()
    if (own.received++ === 0) this.#byExchange.set(exchange, own)
    own.routed += routed
  }
}

function isReply({ exchange, key }: QueueMessage): boolean {
  return exchange === '' && isDirectReplyKey(key)
}

interface CountedRoute {
  readonly message: QueueMessage
  readonly outcome: number
  readonly queues: readonly unknown[]
  readonly streams: readonly unknown[]
}
