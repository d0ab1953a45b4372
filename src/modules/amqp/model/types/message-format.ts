import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Table } from './table.ts'

/** The format of the messages that the broker itself creates: that of AMQP 0-9-1. */
export const DEFAULT_FORMAT = 1

/** Further headers of an MQTT message or a record are not converted. More would not fit into a head of AMQP either. */
export const CONVERTED_HEADERS_MAX = 10_000

/** The properties of a message, independent of their encoding. */
export interface MessageProperties {
  contentType?: string
  contentEncoding?: string
  headers?: Table
  /** 2: persistent. */
  deliveryMode?: number
  priority?: number
  correlationId?: string
  replyTo?: string
  expiration?: string
  messageId?: string
  /** Seconds since 1970. */
  timestamp?: number
  type?: string
  userId?: string
  appId?: string
  clusterId?: string
}

export interface Death {
  readonly queue: string
  readonly reason: 'rejected' | 'expired' | 'maxlen' | 'delivery_limit'
  readonly timeMs: number
}

/** An integer gets 64 bits. */
export type HeaderValue = string | number | Buffer | null

/** Reads and writes the heads of one `QueueMessage.format`. */
export interface MessageFormat {
  readonly id: number
  headersOf(message: QueueMessage): Table
  propertiesOf(message: QueueMessage): MessageProperties
  /**
   * Sets `format`, the head, `priority`, `ttlMs` and `moreKeys`.
   * @throws HostError preconditionFailed
   */
  setProperties(message: QueueMessage, properties: MessageProperties): void
  /** Sets some headers. They have no effect on the routing keys, and all other fields keep their bytes. */
  putHeaders(message: QueueMessage, headers: Readonly<Record<string, HeaderValue>>): void
  /**
   * Returns the head of the dead letter: without an expiration, and with this death first in the header `x-death`.
   * The message still has its old exchange and keys.
   */
  headAfter(death: Death, message: QueueMessage): Buffer
}

/** Enough for messages that are converted before they reach an exchange. */
export type HeadFormat = Pick<MessageFormat, 'id' | 'propertiesOf' | 'setProperties'>
