import type { Destination } from './destination.ts'
import type { Typed, TypedMap } from './typed.ts'

export const DEFAULT_PRIORITY = 4

/** The headers and properties of a message, independent of their encoding. */
export interface JmsHead {
  readonly isPersistent: boolean
  /** 0 to 9. */
  readonly priority: number
  /** Since 1970. 0: none. */
  readonly timestampMs: number
  /** As a JMS application sees them. */
  readonly messageId?: string | undefined
  readonly correlationId?: string | undefined
  readonly replyTo?: Destination | undefined
  readonly type?: string | undefined
  /** `JMSXGroupID` and `JMSXGroupSeq`, which are not among the properties. */
  readonly groupId?: string | undefined
  readonly groupSequence?: number | undefined
  readonly contentType?: string | undefined
  readonly contentEncoding?: string | undefined
  readonly properties: TypedMap
  /** Only if the broker has checked it against the login of the sender. */
  readonly userId?: string | undefined
  readonly plain?: PlainHead | undefined
}

/** What the protocols other than those of JMS see instead, if the sender has followed RabbitMQ's rules. */
export interface PlainHead {
  readonly messageId: string | undefined
  readonly priority: number | undefined
  /** Beside the properties, which win. */
  readonly headers: readonly [string, Typed][]
}

/** Without compression. `text` is UTF-8, and `object` a serialized Java object, which nothing here reads. */
export type JmsBody =
  | { readonly kind: 'none' }
  | {
      readonly kind: 'text' | 'bytes' | 'object'
      readonly bytes: Buffer
      /** Set if the bytes could not be inflated. It replaces `contentEncoding`. */
      readonly encoding?: string
    }
  | { readonly kind: 'map'; readonly entries: TypedMap }
  | { readonly kind: 'stream'; readonly items: readonly Typed[] }

export function encodingOf(head: JmsHead, body: JmsBody): string | undefined {
  return ('bytes' in body && body.encoding) || head.contentEncoding
}
