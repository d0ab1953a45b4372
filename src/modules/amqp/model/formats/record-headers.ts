// Maps the properties of a queue message to the headers of a topic record (docs/jms/protocols.md).
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import type { MessageProperties } from '../types/message-format.ts'
import { NO_FIELDS, textOf } from '../types/table.ts'

export const KEY_HEADER = 'x-key'

/** The AMQP properties that are converted in both directions, each with its record header name. */
export const SHARED_PROPERTIES = [
  ['contentType', 'content-type'],
  ['contentEncoding', 'content-encoding'],
  ['correlationId', 'correlation-id'],
  ['messageId', 'message-id'],
  ['replyTo', 'reply-to'],
  ['type', 'message-type'],
  ['appId', 'app-id'],
] as const

/** The key and headers that a topic's consumers see for a queue message. */
export interface RecordHeaders {
  readonly key: string | undefined
  readonly headers: ReadonlyMap<string, string>
  /** Whether the record must also store the original message properties, because its headers cannot hold them all. */
  readonly needsOrigin: boolean
  /** Whether the record also stores the CC and BCC routing keys. BCC keys must never reach a consumer. */
  readonly hasAllKeys?: boolean
  /** The record's `ROUTED_MARK`, which says which feeds must skip it. Default: all of them. */
  readonly mark?: string
  /** Extra system properties for the record, already encoded as in the log. */
  readonly systemProperties?: string
  /** The producer's address, encoded as in the log. Default, and for a record that is held first: the broker's. */
  readonly bornHost?: Buffer | undefined
}

/** Stores only the original message and no headers, for a topic that only the broker reads. */
export const ONLY_ORIGIN: RecordHeaders = {
  key: undefined,
  headers: new Map(),
  needsOrigin: true,
  hasAllKeys: true,
}

/** Converts message properties to record headers. @param tag the record's tag, or '' */
export function recordHeadersOf(properties: MessageProperties, tag: string): RecordHeaders {
  const { expiration, priority, timestamp, userId } = properties
  const headers = new Map<string, string>()
  let needsOrigin = [expiration, priority, timestamp, userId].some(Boolean)
  for (const [name, value] of Object.entries(properties.headers ?? NO_FIELDS)) {
    const isText = typeof value === 'string'
    // Decoding has replaced any invalid UTF-8 bytes with U+FFFD.
    const isBinary = isText && value.includes('\ufffd')
    const isShown = !isBinary && name !== PropertyName.TAGS
    if (isShown) headers.set(name, isText ? value : textOf(value))
    needsOrigin ||= !isShown || !isText
  }
  for (const [property, name] of SHARED_PROPERTIES) {
    const value = properties[property]
    if (value !== undefined && !headers.has(name)) headers.set(name, value)
  }
  if (tag !== '') headers.set(PropertyName.TAGS, tag)
  const key = headers.get(KEY_HEADER)
  headers.delete(KEY_HEADER)
  return { key, headers, needsOrigin }
}
