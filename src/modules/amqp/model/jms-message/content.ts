import type { Destination } from './destination.ts'
import type { JmsMap, JmsValue } from './jms-value.ts'

export const DEFAULT_PRIORITY = 4

/** The headers and properties of a message, independent of their encoding. */
export interface JmsHead {
  readonly isPersistent: boolean
  /** The JMS priority, from 0 to 9. */
  readonly priority: number
  /** The `JMSTimestamp`, in ms since 1970. 0: none. */
  readonly timestampMs: number
  /** The message id and correlation id, in the form that a JMS application sees. */
  readonly messageId?: string | undefined
  readonly correlationId?: string | undefined
  readonly replyTo?: Destination | undefined
  readonly type?: string | undefined
  /** `JMSXGroupID` and `JMSXGroupSeq`, which are not in `properties`. */
  readonly groupId?: string | undefined
  readonly groupSequence?: number | undefined
  readonly contentType?: string | undefined
  readonly contentEncoding?: string | undefined
  readonly properties: JmsMap
  /** The sender's user name. Set only if the broker has verified it against the login. */
  readonly userId?: string | undefined
  readonly plain?: PlainHead | undefined
}

/** The header values that non-JMS protocols see for an AMQP 1.0 message that was sent to a RabbitMQ address. */
export interface PlainHead {
  readonly messageId: string | undefined
  readonly priority: number | undefined
  /** Extra headers. A property with the same name overrides them. */
  readonly headers: readonly [string, JmsValue][]
}

/** An uncompressed JMS body. `text` is UTF-8. `object` is a serialized Java object, which the broker never reads. */
export type JmsBody =
  | { readonly kind: 'none' }
  | {
      readonly kind: 'text' | 'bytes' | 'object'
      readonly bytes: Buffer
      /** The body's compression format, if it could not be decompressed. It overrides `contentEncoding`. */
      readonly encoding?: string
    }
  | { readonly kind: 'map'; readonly entries: JmsMap }
  | { readonly kind: 'stream'; readonly items: readonly JmsValue[] }

export function encodingOf(head: JmsHead, body: JmsBody): string | undefined {
  return ('bytes' in body && body.encoding) || head.contentEncoding
}
