// A stored head has the sections before the body, as the sender has encoded them. The body has the others.
// A stamp can replace the delivery annotations, which no consumer gets. It is a map with a key and no value. Every release
// refuses that from a client and skips it in a stored head, so a stamp is always the broker's.

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Typed } from '../../model/jms-message/typed.ts'
import { D } from '../codec/descriptors.ts'
import { NO_ITEMS, Reader, undecodable } from '../codec/reader.ts'
import { isText, T } from '../codec/type-codes.ts'
import { readValue } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'

export const AMQP10_FORMAT = 4

export const DESTINATION_KIND = 'x-opt-jms-dest'
export const REPLY_KIND = 'x-opt-jms-reply-to'
export const BODY_KIND = 'x-opt-jms-msg-type'
/** By the value of that annotation. */
export const BODY_KINDS = ['none', 'object', 'map', 'bytes', 'stream', 'text'] as const
export const JAVA_OBJECT = 'application/x-java-serialized-object'

/** The bits of a stamp: the message was sent to an address in RabbitMQ's form; its `user-id` is checked. */
export const RABBIT_RULES = 1
export const SIGNED = 2

/** The annotations that are headers in AMQP 0-9-1. The broker writes or interprets the others. */
export const HEADER_ANNOTATION = /^x-(?!opt-jms-|(?:exchange|routing-key|cc|death)$)[ -~]*$/

/** The items of the sections before the body. Each can be read once. */
export class Sections {
  header = NO_ITEMS
  deliveryAnnotations = NO_ITEMS
  annotations = NO_ITEMS
  properties = NO_ITEMS
  application = NO_ITEMS
  stamp = 0
  /** Where the sections begin that a consumer gets: those after the header and the delivery annotations. */
  forwardedAt: number
  /** Where the properties and the application properties are, or would be. */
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

  /** Returns the value of an annotation that is an integer, or -1. */
  annotation(key: string): number {
    return find(this.annotations, key).integer()
  }

  /** Returns an application property, or null. */
  get(name: string): Typed {
    return readValue(find(this.application, name))
  }

  /** Copies the head that these sections are from. */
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

/** Returns a reader whose next value is that of an ASCII key, or null. */
function find({ at, buffer, end }: Reader, key: string): Reader {
  if (at === end) return NO_ITEMS
  const entries = new Reader(buffer, at, end)
  for (; entries.hasMore; entries.skip()) {
    const code = entries.plainCode()
    if (entries.hasPassed(entries.pass(code), key) && isText(code)) break
  }
  return entries
}
