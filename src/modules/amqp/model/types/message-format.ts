import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Table } from './table.ts'

/** The id of the AMQP 0-9-1 format, which is also used for messages that the broker creates. */
export const DEFAULT_FORMAT = 1

/** The most headers converted from an MQTT message or a record. More would not fit into an AMQP header frame. */
export const CONVERTED_HEADERS_MAX = 10_000

/** The properties of a message, independent of their encoding. */
export interface MessageProperties {
  contentType?: string
  contentEncoding?: string
  headers?: Table
  /** The AMQP delivery mode. 2 means persistent. */
  deliveryMode?: number
  priority?: number
  correlationId?: string
  replyTo?: string
  expiration?: string
  messageId?: string
  /** The message's timestamp, in seconds since 1970. */
  timestamp?: number
  type?: string
  userId?: string
  appId?: string
  clusterId?: string
}

export const DEATH_REASONS = ['rejected', 'expired', 'maxlen', 'delivery_limit'] as const

export interface Death {
  readonly queue: string
  readonly reason: (typeof DEATH_REASONS)[number]
  readonly timeMs: number
}

/** A header value that the broker sets. Integers are encoded with 64 bits. */
export type HeaderValue = string | number | Buffer | null

/** Reads and writes the encoded properties of one `QueueMessage.format`. */
export interface MessageFormat {
  readonly id: number
  headersOf(message: QueueMessage): Table
  propertiesOf(message: QueueMessage): MessageProperties
  /**
   * Encodes properties, and sets `format`, the head, `priority`, `ttlMs` and `moreKeys`.
   * @throws HostError preconditionFailed
   */
  setProperties(message: QueueMessage, properties: MessageProperties): void
  /** Adds or replaces headers. They do not affect the routing keys, and all other fields keep their bytes. */
  putHeaders(message: QueueMessage, headers: Readonly<Record<string, HeaderValue>>): void
  /**
   * Returns a dead letter's head: without an expiration, and with this death first in `x-death`. `message` must still
   * have its old exchange and keys.
   */
  deadLetterHead(death: Death, message: QueueMessage): Buffer
}

/** The methods that a message format needs if its messages are converted before they are routed. */
export type HeadFormat = Pick<MessageFormat, 'id' | 'propertiesOf' | 'setProperties'>
