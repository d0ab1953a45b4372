// The protocol-independent requests that a gateway passes to its `JmsClient`.

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import type { Table } from '../../model/types/table.ts'
import type { Refusal } from './refusal.ts'

export interface HandshakeInfo {
  /** The protocol and version, such as `AMQP 1.0` or `STOMP 1.2`. */
  readonly protocol: string
  /** The requested virtual host. A missing or unknown name means the default one. */
  readonly host?: string | undefined
  /** A second connection with the same client id is refused, unless `sharesClientId` is set. */
  readonly clientId?: string | undefined
  readonly sharesClientId?: boolean
  /** The client's connection id, which survives a failover. A new connection with this id closes the old one. */
  readonly connectionId?: string
  readonly mechanism: string
  readonly heartbeatSeconds: number
  /** The client library's name, for the admin tools. */
  readonly product: string
  readonly version: string
  readonly language: string
}

/** A message to send. It is used only during the call, so one object can be reused for all sends. */
export interface SendRequest {
  /** The message, in which the caller has set `format`, head, body, `priority`, `ttlMs` and `delayMs`. */
  message: QueueMessage
  destinations: readonly Destination[]
  isPersistent: boolean
  /** The producer's deduplication key. A send with an old `sequence` is confirmed, but not stored again. */
  producer: string | undefined
  sequence: number
}

export interface SubscriptionName {
  readonly name: string
  readonly isDurable: boolean
  readonly isShared: boolean
  /** Whether the subscription is independent of the client id. */
  readonly isGlobal: boolean
  /** Set if the subscription uses an ordinary queue with this name, as in RabbitMQ. */
  readonly queue?: { readonly isDurable: boolean }
}

/** The queue options that RabbitMQ's STOMP clients send in headers. */
export interface QueueOptions {
  readonly isAutoDelete: boolean | undefined
  readonly arguments: Table
}

/** Which messages a consumer wants: destinations and filters. A subscription stores this. */
export interface MessageSelection {
  /** The queues or topics to consume from. Their names can contain wildcards. */
  readonly destinations: readonly Destination[]
  readonly selector?: string | undefined
  readonly isNoLocal?: boolean
  readonly terms?: QueueOptions | undefined
}

export interface ConsumeRequest extends MessageSelection {
  /** The consumer tag, for the admin tools. */
  readonly tag: string
  readonly prefetch: number
  /** The named subscription, for topics. Default: a subscription that ends with the consumer. */
  readonly subscription?: SubscriptionName | undefined
  /** Whether messages count as acknowledged when they are delivered. */
  readonly isPresettled?: boolean
  /** Whether the client itself rejects a message after some deliveries, so that the broker needs no default limit. */
  readonly limitsRedelivery?: boolean
  /** The prefix of this connection's message ids, by which a no-local queue consumer skips its own messages. */
  readonly ownIdPrefix?: string | undefined
  readonly isBrowser?: boolean
  readonly isExclusive?: boolean
  readonly priority?: number
}

/** The details of one delivery. Valid only during the `deliver` call. */
export interface DeliveryInfo {
  /** The delivery tag. It counts up from 1 within a connection. */
  tag: number
  /** The number of earlier deliveries that an application may have seen. */
  redeliveries: number
  /** The wall-clock expiry time. 0: never. */
  expiresMs: number
  /** The queue's destination or, for a subscription, the topic that the message was sent to. */
  destination: Destination
  /** The virtual topic through which the message reached this queue. */
  original?: Destination | undefined
}

/** The gateway's side of a consumer. An error in `deliver` closes the connection, and `ended` must not throw. */
export interface ConsumerSink {
  /** How many messages the client accepts now. Call `JmsConsumer.resume` when this rises from 0. */
  readonly credit: number
  /** Sends a message, which may need converting with `formats.jms`. @returns the size of the body as written */
  deliver(message: QueueMessage, dispatch: DeliveryInfo): number
  /** Called when the broker has closed the consumer. */
  ended(refusal: Refusal): void
}

/** The last message that the application saw before consumers closed. Later tags were only prefetched. */
export interface LastSeenDelivery {
  readonly last: number
  /** Whether `last` is this consumer's own tag, rather than the highest tag of several consumers. */
  readonly isOfConsumer: boolean
}

/**
 * How a message is settled. `released`: requeued unseen. `returned`: requeued, maybe seen. `rejected`: dead-lettered.
 */
export type Verdict = 'consumed' | 'released' | 'returned' | 'rejected'
