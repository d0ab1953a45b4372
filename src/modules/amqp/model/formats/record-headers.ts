// How the properties of a queue message and the headers of a record correspond (docs/amqp/topics.md).
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import type { MessageProperties } from '../types/message-format.ts'
import { NO_FIELDS, textOf } from '../types/table.ts'

export const KEY_HEADER = 'x-key'

/** The properties that cross in both directions, and their headers. */
export const SHARED_PROPERTIES = [
  ['contentType', 'content-type'],
  ['contentEncoding', 'content-encoding'],
  ['correlationId', 'correlation-id'],
  ['messageId', 'message-id'],
  ['replyTo', 'reply-to'],
  ['type', 'message-type'],
  ['appId', 'app-id'],
] as const

/** What the consumers of a topic see of a message. */
export interface RecordHeaders {
  readonly key: string | undefined
  readonly headers: ReadonlyMap<string, string>
  /** Whether the record must also have the original head. */
  readonly needsOrigin: boolean
  /** Whether that has the further routing keys. No consumer may see those of `BCC`. */
  readonly hasAllKeys?: boolean
  /** The value of `ROUTED_MARK`. Default: `ROUTED_EVERYWHERE`. */
  readonly mark?: string
  /** In the format of the log. */
  readonly systemProperties?: string
}

/** For a topic that only the broker reads. */
export const ONLY_ORIGIN: RecordHeaders = {
  key: undefined,
  headers: new Map(),
  needsOrigin: true,
  hasAllKeys: true,
}

/** @param tag empty for none */
export function recordHeadersOf(properties: MessageProperties, tag: string): RecordHeaders {
  const { expiration, priority, timestamp, userId } = properties
  const headers = new Map<string, string>()
  let needsOrigin = [expiration, priority, timestamp, userId].some(Boolean)
  for (const [name, value] of Object.entries(properties.headers ?? NO_FIELDS)) {
    const isText = typeof value === 'string'
    // bytes that are not UTF-8 were replaced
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
