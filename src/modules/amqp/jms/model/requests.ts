// What a gateway passes to its `JmsClient`.

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import type { Table } from '../../model/types/table.ts'
import type { Refusal } from './refusal.ts'

export interface Greeting {
  /** `AMQP 1.0`, `STOMP 1.2`. */
  readonly protocol: string
  /** Default: the default host, which a name that no virtual host has also means. */
  readonly host?: string | undefined
  /** A second connection with it is refused, unless `sharesClientId`. */
  readonly clientId?: string | undefined
  readonly sharesClientId?: boolean
  /** The same after a failover. The new connection ends the old one. */
  readonly connectionId?: string
  readonly mechanism: string
  readonly heartbeatSeconds: number
  /** For the tools. See `ListedClient`. */
  readonly product: string
  readonly version: string
  readonly language: string
}

/** It is needed only during the call, so one object can serve all sends. */
export interface Sending {
  /** With `format`, head, body, `priority`, `ttlMs` and `delayMs`. */
  message: QueueMessage
  destinations: readonly Destination[]
  isPersistent: boolean
  /** From `JmsClient.producerOf`. A send whose `sequence` is not above its last one is only confirmed. */
  producer: string | undefined
  sequence: number
}

export interface SubscriptionName {
  readonly name: string
  readonly isDurable: boolean
  readonly isShared: boolean
  /** Whether it is the same for all client ids. */
  readonly isGlobal: boolean
  /** Set if the name is that of an ordinary queue, as in RabbitMQ. */
  readonly queue?: { readonly isDurable: boolean }
}

/** What RabbitMQ's STOMP clients state about the queue that they use. */
export interface QueueTerms {
  readonly isAutoDelete: boolean | undefined
  readonly arguments: Table
}

/** What a consumer gets. A subscription keeps it. */
export interface Interest {
  /** Names can have wildcards. */
  readonly destinations: readonly Destination[]
  readonly selector?: string | undefined
  readonly isNoLocal?: boolean
  readonly terms?: QueueTerms | undefined
}

export interface ConsumerOrder extends Interest {
  /** For the tools. */
  readonly tag: string
  readonly prefetch: number
  /** For topics. Default: a subscription that ends with the consumer. */
  readonly subscription?: SubscriptionName | undefined
  /** Whether a message is consumed with its delivery. */
  readonly isPresettled?: boolean
  /** Whether the client itself rejects a message after some deliveries, so that the broker needs no default limit. */
  readonly limitsRedelivery?: boolean
  /** For `isNoLocal` in queues, which do not store the origin: how the message ids of this connection begin. */
  readonly ownIdPrefix?: string | undefined
  readonly isBrowser?: boolean
  readonly isExclusive?: boolean
  readonly priority?: number
}

/** Valid during one `deliver`. */
export interface Dispatch {
  /** Ascends within a connection, from 1. */
  tag: number
  /** Earlier deliveries that an application may have seen. */
  redeliveries: number
  /** By the wall clock. 0: never. */
  expiresMs: number
  /** That of the queue, or for a subscription that of the message. */
  destination: Destination
  /** The virtual topic from which the queue has the message. */
  original?: Destination | undefined
}

/** The gateway's side of a consumer. An error of `deliver` ends the connection, and `ended` must not throw. */
export interface Sink {
  /** How many messages it takes now. Call `JmsConsumer.resume` when that rises from 0. */
  readonly credit: number
  /** `hosts.formats.jms(message.format)` reads a message of another protocol. @returns the size of the body as written */
  deliver(message: QueueMessage, dispatch: Dispatch): number
  /** Called when the broker has closed the consumer. */
  ended(refusal: Refusal): void
}

/** What a client reports when it closes consumers. Messages after the tag `last` were only prefetched. */
export interface Seen {
  readonly last: number
  /** False if it is the highest tag of several consumers. */
  readonly isOfConsumer: boolean
}

/** `released`: no application has seen it. `returned`: one may have. `rejected`: it becomes a dead letter. */
export type Verdict = 'consumed' | 'released' | 'returned' | 'rejected'
