import type { Clock } from '../../../base/host.ts'
import { RateCounter, RateIntervals } from '../../../base/rate-counter.ts'
import type { Scope } from '../../../base/scope.ts'
import type { QueueTotals } from '../../../broker/queues/model/queue-counts.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { isDirectReplyKey } from './direct-replies.ts'
import { isTempTopicKey } from './jms-message/destination.ts'
import type { ExchangeDefinition } from './types/definitions.ts'
import { ROUTED } from './types/outcome.ts'

/** The upper bounds of RabbitMQ's message size buckets, in bytes. */
export const SIZE_CLASSES: readonly number[] = [1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 5e7, 1e8]

/** Counters for the messages that clients have published. */
class PublishCounts {
  received = 0
  /** Counts each message once per queue or stream that got it. */
  routed = 0
  /** Messages without a destination, whether they were dropped or returned. */
  unroutable = 0
}

class ExchangeCounts extends PublishCounts {
  /** When the last unroutable message came, if that is a problem; else 0. */
  lastUnroutableMs = 0
  receivedRate: RateCounter | undefined
  unroutableRate: RateCounter | undefined
}

/** Client activity counters for all virtual hosts since the broker opened. The queue engine has the other counters. */
export class VhostTraffic extends PublishCounts {
  /** The number of returned messages. This and the following counters cover only AMQP 0-9-1. */
  returned = 0
  confirmsAsked = 0
  confirmed = 0
  basicGetsWithAck = 0
  basicGetsWithoutAck = 0
  emptyGets = 0
  pushedWithoutAck = 0
  channelsOpened = 0
  channelsClosed = 0
  bodyBytes = 0
  /** Message counts per bucket of `SIZE_CLASSES`. No message exceeds the last bucket. */
  readonly sizes: number[] = SIZE_CLASSES.map(() => 0)
  connectionsOpened = 0
  queuesDeclared = 0
  queuesCreated = 0
  queuesDeleted = 0
  readonly #byExchange = new WeakMap<ExchangeDefinition, ExchangeCounts>()
  readonly #clock: Clock
  readonly #intervals: RateIntervals

  constructor(clock: Clock, scope: Scope) {
    super()
    this.#clock = clock
    this.#intervals = new RateIntervals(clock, scope)
  }

  get dropped(): number {
    return this.unroutable - this.returned
  }

  /** Returns the delivery and ack counts of manual-ack consumers, derived from the queue engine's totals. */
  manualAckCounts({ acked, delivered }: QueueTotals): { pushed: number; acked: number } {
    const automatic = this.basicGetsWithoutAck + this.pushedWithoutAck
    return { pushed: delivered - automatic - this.basicGetsWithAck, acked: acked - automatic }
  }

  /** Returns an exchange's publish counters, or undefined before its first message. */
  of(exchange: ExchangeDefinition): Readonly<ExchangeCounts> | undefined {
    return this.#byExchange.get(exchange)
  }

  /** Counts a `basic.return`, except for a direct reply, which never counts as unroutable. */
  countReturn(exchange: ExchangeDefinition | undefined, message: QueueMessage): void {
    if (isReply(message)) return
    this.returned++
    const own = exchange && this.#byExchange.get(exchange)
    if (own) this.#noteProblem(own, message)
  }

  countPublish(exchange: ExchangeDefinition | undefined, route: CountedRoute): void {
    const { bodyBytes } = route.message
    const routed = route.queues.length + route.streams.length
    this.received++
    this.routed += routed
    const isUnroutable = !(route.outcome & ROUTED) && !isReply(route.message)
    if (isUnroutable) this.unroutable++
    this.bodyBytes += bodyBytes
    let size = 0
    while (bodyBytes > (SIZE_CLASSES[size] ?? bodyBytes)) size++
    this.sizes[size] = (this.sizes[size] ?? 0) + 1
    if (!exchange) return
    const own = this.#byExchange.get(exchange) ?? new ExchangeCounts()
    if (own.received++ === 0) this.#byExchange.set(exchange, own)
    own.routed += routed
    own.receivedRate ??= new RateCounter(this.#intervals)
    own.receivedRate.add()
    if (!isUnroutable) return
    own.unroutable++
    own.unroutableRate ??= new RateCounter(this.#intervals)
    own.unroutableRate.add()
    // Other exchanges broadcast, and having no listeners is normal there, unless the message is mandatory.
    if (exchange.type === 'direct') this.#noteProblem(own, route.message)
  }

  #noteProblem(counts: ExchangeCounts, { key }: QueueMessage): void {
    if (!isTempTopicKey(key)) counts.lastUnroutableMs = this.#clock.nowMs()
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
