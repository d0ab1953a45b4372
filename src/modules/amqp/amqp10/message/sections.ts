// A stored head is the sender's encoding of the sections before the body. The broker can replace the delivery
// annotations, which no consumer gets, with a stamp: a map with one key (flag bits) and no value. Every release refuses
// such a map from clients and skips it when stored, so a stamp cannot be forged.

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsValue } from '../../model/jms-message/jms-value.ts'
import { D } from '../codec/descriptors.ts'
import { NO_ITEMS, Reader, undecodable } from '../codec/reader.ts'
import { isText, T } from '../codec/type-codes.ts'
import { readValue } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'

export const AMQP10_FORMAT = 4

export const DESTINATION_KIND = 'x-opt-jms-dest'
export const REPLY_KIND = 'x-opt-jms-reply-to'
export const BODY_KIND = 'x-opt-jms-msg-type'
/** The JMS body types, indexed by the value of `x-opt-jms-msg-type`. */
export const BODY_KINDS = ['none', 'object', 'map', 'bytes', 'stream', 'text'] as const
export const JAVA_OBJECT = 'application/x-java-serialized-object'

/** Flag in a stored head: the message was sent to a RabbitMQ address. The next flag: `user-id` is verified. */
export const RABBIT_RULES = 1
export const USER_ID_VERIFIED = 2

/** Matches the annotations that become AMQP 0-9-1 headers. The broker writes or interprets the others itself. */
export const HEADER_ANNOTATION = /^x-(?!opt-jms-|(?:exchange|routing-key|cc|death)$)[ -~]*$/

/** Readers for the sections before a message's body. Each reader can be used only once. */
export class Sections {
  header = NO_ITEMS
  deliveryAnnotations = NO_ITEMS
  annotations = NO_ITEMS
  properties = NO_ITEMS
  application = NO_ITEMS
  stamp = 0
  /** The offset of the first section that consumers get unchanged: after the header and delivery annotations. */
  forwardedAt: number
  /** The offsets of the properties and the application properties, or where they would be if present. */
  propertiesAt: number
  applicationAt: number
  bodyAt: number

  constructor(buffer: Buffer, at: number, end: number) {
    const reader = new Reader(buffer, at, end)
    this.forwardedAt = at
    this.propertiesAt = at
    this.applicationAt = at
    this.bodyAt = at
    for (let last = D.header - 1; reader.hasMore; this.bodyAt = reader.at) {
      const section = reader.descriptor()
      if (section >= D.data) break
      if (section <= last) throw undecodable('a section of a message is unknown or out of order')
      last = section
      this.#read(section, reader)
    }
    const { count, end: stampEnd } = this.deliveryAnnotations
    if (count === 1) this.stamp = buffer[stampEnd - 1] ?? 0
  }

  static of({ head, headAt, headEnd }: QueueMessage): Sections {
    return new Sections(head, headAt, headEnd)
  }

  /** Returns the value of an integer annotation, or -1 if it is missing. */
  annotation(key: string): number {
    return find(this.annotations, key).integer()
  }

  /** Returns an application property, or null. */
  get(name: string): JmsValue {
    return readValue(find(this.application, name))
  }

  /** Copies the message's head, and replaces its delivery annotations with the broker's flag bits (`stamp`). */
  writeStamped(writer: Writer, { head, headAt, headEnd }: QueueMessage, stamp: number): Writer {
    writer.raw(head, headAt, Math.max(this.header.end, headAt))
    return writer.map(D.deliveryAnnotations).int8(T.ubyte, stamp).end().raw(head, this.forwardedAt, headEnd)
  }

  #read(section: number, reader: Reader): void {
    if (section === D.header) this.header = reader.list()
    else if (section === D.deliveryAnnotations) this.deliveryAnnotations = reader.map()
    else if (section === D.messageAnnotations) this.annotations = reader.map()
    else if (section === D.properties) this.properties = reader.list()
    else this.application = reader.map()
    if (section <= D.deliveryAnnotations) this.forwardedAt = reader.at
    if (section <= D.messageAnnotations) this.propertiesAt = reader.at
    if (section <= D.properties) this.applicationAt = reader.at
  }
}

/** Looks up an ASCII key in a map. Returns a reader at its value, which reads null if the key is missing. */
function find({ at, buffer, end }: Reader, key: string): Reader {
  if (at === end) return NO_ITEMS
  const entries = new Reader(buffer, at, end)
  for (; entries.hasMore; entries.skip()) {
    const code = entries.plainCode()
    if (entries.skippedEquals(entries.skipContent(code), key) && isText(code)) break
  }
  return entries
}
