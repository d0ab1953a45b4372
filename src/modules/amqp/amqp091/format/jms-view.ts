import { isUtf8 } from 'node:buffer'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { equalsAscii } from '../../../../protocol/bytes/repeated-text.ts'
import { KEY_HEADER } from '../../model/formats/record-headers.ts'
import { DEFAULT_PRIORITY, type JmsBody, type JmsHead } from '../../model/jms-message/content.ts'
import type { JmsMap, JmsValue } from '../../model/jms-message/jms-value.ts'
import { jsonOf } from '../../model/jms-message/plain-body.ts'
import { replyDestinationOf } from '../../model/jms-message/reply-address.ts'
import { GROUP_HEADER, type JmsFormat, SEQUENCE_HEADER } from '../../model/types/jms-format.ts'
import { skipValue } from '../codec/field-table.ts'
import { readProperties, seekProperty } from '../codec/properties.ts'
import { encodedFields, readTyped, readTypedTable } from '../codec/typed-table.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { changedHead, FORMAT_ID } from './head-scan.ts'

const TEXT_TYPE = /^(text\/|application\/([^;]*\+)?(json|xml)\s*(;|$))/i
const OTHER_CHARSET = /charset=(?!"?(utf-?8|us-ascii))/i
/** `content-encoding` values that still mean plain UTF-8. Spring AMQP puts the character set there. */
const NO_ENCODING = /^(utf-?8|identity|)$/i

/** Presents AMQP 0-9-1 messages, and those converted from MQTT or topics, to JMS and STOMP clients. */
export class JmsView implements JmsFormat {
  readonly id = FORMAT_ID
  readonly #reader = new WireReader()

  headOf(message: QueueMessage): JmsHead {
    const basic = readProperties(this.#readerFor(message))
    const properties = seekProperty(this.#readerFor(message), 'headers')
      ? readTypedTable(this.#reader)
      : new Map<string, JmsValue>()
    if (!properties.delete(GROUP_HEADER)) properties.delete(KEY_HEADER)
    properties.delete(SEQUENCE_HEADER)
    const timestampMs = (basic.timestamp ?? 0) * 1000
    return {
      isPersistent: basic.deliveryMode === 2,
      priority: Math.min(basic.priority ?? DEFAULT_PRIORITY, 9),
      timestampMs: Number.isSafeInteger(timestampMs) ? timestampMs : 0,
      messageId: basic.messageId,
      correlationId: basic.correlationId,
      replyTo: basic.replyTo ? replyDestinationOf(basic.replyTo) : undefined,
      type: basic.type,
      userId: basic.userId,
      contentType: basic.contentType,
      contentEncoding: basic.contentEncoding,
      properties,
      ...this.groupOf(message),
    }
  }

  bodyOf(message: QueueMessage): JmsBody {
    const bytes = message.body.subarray(message.bodyAt, message.bodyEnd)
    const type = this.#text(message, 'contentType')
    const isText =
      TEXT_TYPE.test(type) &&
      !OTHER_CHARSET.test(type) &&
      NO_ENCODING.test(this.#text(message, 'contentEncoding')) &&
      // A message from a topic has its content type in this header, and is always a bytes message.
      this.#header(message, 'content-type') === null &&
      isUtf8(bytes)
    return { kind: isText ? 'text' : 'bytes', bytes }
  }

  groupOf(message: QueueMessage): Pick<JmsHead, 'groupId' | 'groupSequence'> | undefined {
    const id = this.#header(message, GROUP_HEADER) ?? this.#header(message, KEY_HEADER)
    if (id === null) return undefined
    const sequence = Number(asText(this.#header(message, SEQUENCE_HEADER)))
    return { groupId: asText(id), groupSequence: sequence === (sequence | 0) ? sequence : undefined }
  }

  headWith(message: QueueMessage, properties: JmsMap): Buffer {
    return changedHead(message, { headers: encodedFields(properties) })
  }

  #text(message: QueueMessage, name: 'contentType' | 'contentEncoding'): string {
    return seekProperty(this.#readerFor(message), name) ? this.#reader.shortstr() : ''
  }

  #header(message: QueueMessage, name: string): JmsValue {
    const reader = this.#readerFor(message)
    if (!seekProperty(reader, 'headers')) return null
    for (reader.enterNested(); reader.at < reader.end; skipValue(reader)) {
      const at = reader.skip(reader.octet())
      if (reader.at - at === name.length && equalsAscii(reader.buffer, at, name)) return readTyped(reader)
    }
    return null
  }

  #readerFor({ head, headAt, headEnd }: QueueMessage): WireReader {
    return this.#reader.set(head, headAt, headEnd)
  }
}

function asText(value: JmsValue): string {
  if (Buffer.isBuffer(value)) return value.toString(isUtf8(value) ? 'utf8' : 'base64')
  return typeof value === 'string' ? value : jsonOf(value)
}
