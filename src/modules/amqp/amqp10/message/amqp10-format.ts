import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import {
  DEFAULT_PRIORITY,
  type JmsBody,
  type JmsHead,
  type PlainHead,
} from '../../model/jms-message/content.ts'
import type { JmsMap, JmsValue } from '../../model/jms-message/jms-value.ts'
import type { JmsFormat } from '../../model/types/jms-format.ts'
import { D } from '../codec/descriptors.ts'
import { NO_BYTES, Reader } from '../codec/reader.ts'
import { isText, T } from '../codec/type-codes.ts'
import { checkValue, readEntries, readValue, writeEntries } from '../codec/values.ts'
import { Writer } from '../codec/writer.ts'
import { destinationOf } from './addresses.ts'
import { readId, readUserId } from './ids.ts'
import {
  AMQP10_FORMAT,
  BODY_KIND,
  BODY_KINDS,
  HEADER_ANNOTATION,
  JAVA_OBJECT,
  RABBIT_RULES,
  REPLY_KIND,
  Sections,
  USER_ID_VERIFIED,
} from './sections.ts'

/** A body with more values is treated as bytes, because decoded values take far more memory. */
const VALUES_MAX = 250_000

const UTF8_TEXT = /^text\/[^;]*(; *charset="?utf-8"?)?$/i

export const amqp10Format: JmsFormat = {
  id: AMQP10_FORMAT,

  headOf(message: QueueMessage): JmsHead {
    const sections = Sections.of(message)
    const { application, header, properties, stamp } = sections
    const messageId = readId(properties, 'message')
    const userId = readUserId(properties)
    const type = properties.skip().text()
    const replyTo = properties.text()
    return {
      messageId,
      userId: stamp & USER_ID_VERIFIED ? userId : undefined,
      plain: stamp & RABBIT_RULES ? readPlain(Sections.of(message)) : undefined,
      type,
      isPersistent: header.flag(),
      priority: readPriority(header),
      replyTo: replyTo ? destinationOf(replyTo, sections.annotation(REPLY_KIND)) : undefined,
      correlationId: readId(properties, 'correlation'),
      contentType: properties.text(),
      contentEncoding: properties.text(),
      timestampMs: Math.min(Math.max(properties.skip().integer(0), 0), Number.MAX_SAFE_INTEGER),
      groupId: properties.text(),
      groupSequence: readSequence(properties),
      properties: readEntries(application),
    }
  },

  bodyOf(message: QueueMessage): JmsBody {
    const bytes = message.body.subarray(message.bodyAt, message.bodyEnd)
    try {
      return readBody(bytes, Sections.of(message)) ?? { kind: 'bytes', bytes }
    } catch (error) {
      if (error instanceof MqError) return { kind: 'bytes', bytes }
      throw error
    }
  },

  groupOf(message: QueueMessage) {
    const { properties } = Sections.of(message)
    const groupId = properties.count > 10 ? properties.skip(10).text() : undefined
    return groupId === undefined ? undefined : { groupId, groupSequence: readSequence(properties) }
  },

  headWith(message: QueueMessage, added: JmsMap): Buffer {
    return writeEntries(headWithout(message, added), added).end().bytes
  },
}

/** Copies a message's head without the named application properties, and leaves that map open for additions. */
export function headWithout(message: QueueMessage, names: Pick<ReadonlySet<string>, 'has'>): Writer {
  const { application, applicationAt } = Sections.of(message)
  const writer = new Writer().raw(message.head, message.headAt, applicationAt).map(D.applicationProperties)
  while (application.hasMore) {
    const [key, value] = [application.encoded(), application.encoded()]
    if (!names.has(String(readValue(new Reader(key))))) writer.encoded(key).encoded(value)
  }
  return writer
}

function readPlain({ annotations, header, properties }: Sections): PlainHead {
  const priority = header.skip().integer()
  return {
    // Read the message id like a correlation id, so that it gets no JMS `ID:` prefix.
    messageId: readId(properties, 'correlation'),
    priority: priority < 0 ? undefined : Math.min(priority, 255),
    headers: [...readEntries(annotations)].filter(([name]) => HEADER_ANNOTATION.test(name)),
  }
}

function readPriority(header: Reader): number {
  return Math.min(Math.max(header.integer(DEFAULT_PRIORITY), 0), 9)
}

/** Reads `group-sequence` as signed, because Qpid JMS sends negative numbers as their unsigned bits. */
function readSequence(properties: Reader): number | undefined {
  return properties.peek() === T.null ? undefined : properties.integer() | 0
}

/** Decodes the body sections. @returns undefined if JMS has no matching body type */
function readBody(bytes: Buffer, sections: Sections): JmsBody | undefined {
  const reader = new Reader(bytes)
  const values: JmsValue[] = []
  for (let count = 0; reader.hasMore && reader.descriptor() !== D.footer; ) {
    if (isText(reader.peek())) return { kind: 'text', bytes: bytes.subarray(reader.skipText(), reader.at) }
    count += checkValue(new Reader(bytes, reader.at))
    if (count > VALUES_MAX) return undefined
    values.push(readValue(reader))
  }
  const [first = null] = values
  const stated = BODY_KINDS[sections.annotation(BODY_KIND)]
  if (first === null) return emptyBody(stated)
  if (first instanceof Map) return { kind: 'map', entries: first }
  if (Array.isArray(first)) return { kind: 'stream', items: values.flat() }
  if (!values.every(Buffer.isBuffer)) return undefined
  return {
    kind: kindOfData(stated, sections.properties.skip(6)),
    bytes: values.length > 1 ? Buffer.concat(values) : (first as Buffer),
  }
}

function kindOfData(stated: JmsBody['kind'] | undefined, content: Reader): 'text' | 'bytes' | 'object' {
  if (stated === 'text' || stated === 'bytes') return stated
  const [type = '', encoding] = [content.text(), content.text()]
  if (type === JAVA_OBJECT) return 'object'
  return !encoding && UTF8_TEXT.test(type) ? 'text' : 'bytes'
}

function emptyBody(kind: JmsBody['kind'] | undefined): JmsBody {
  if (kind === 'map') return { kind, entries: new Map() }
  if (kind === 'stream') return { kind, items: [] }
  return kind === 'bytes' ? { kind, bytes: NO_BYTES } : { kind: 'none' }
}
