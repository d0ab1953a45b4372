import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { encodingOf, type JmsHead } from '../jms-message/content.ts'
import type { JmsValue } from '../jms-message/jms-value.ts'
import { plainBodyOf } from '../jms-message/plain-body.ts'
import type { JmsFormat } from '../types/jms-format.ts'
import { DEFAULT_FORMAT, type MessageFormat } from '../types/message-format.ts'
import { FittingHeaders, HEADERS_BYTES_MAX } from './head-limits.ts'
import { DEATH_HEADER, deathsOf } from './jms-deaths.ts'
import { basicPropertiesOf, typedHeadersOf } from './jms-heads.ts'

/** Room reserved for the frame around the properties, and for the headers that a delivery adds. */
const SPARE_BYTES = 128
/** An upper bound for the encoding overhead of one `x-death` entry. */
const DEATH_BYTES = 128

interface Formats {
  of(id: number): MessageFormat
  jms(id: number): JmsFormat
}

/** A JMS message converted to the AMQP 0-9-1 format. It is valid only as long as its source. */
export class ConvertedMessage extends QueueMessage {
  readonly jmsHead: JmsHead

  /** @param frameBytesMax at least 4096. Headers that do not fit are left out */
  constructor(formats: Formats, source: QueueMessage, frameBytesMax = HEADERS_BYTES_MAX) {
    super()
    const format = formats.jms(source.format)
    const head = format.headOf(source)
    const body = format.bodyOf(source)
    const { bytes, contentType } = plainBodyOf(body, head.contentType)
    const properties = basicPropertiesOf(
      { ...head, contentType, contentEncoding: encodingOf(head, body) },
      source,
    )
    const room = Math.min(frameBytesMax, HEADERS_BYTES_MAX) - SPARE_BYTES
    const listed = head.properties.get(DEATH_HEADER)
    const deaths = deathsOf(listed)
    if (deaths.length > 0 && Buffer.byteLength(String(listed)) + deaths.length * DEATH_BYTES < room / 2)
      properties.headers = { [DEATH_HEADER]: deaths }
    Object.assign(this, source)
    this.jmsHead = head
    this.setBody(bytes)
    shareStoredBody(source, this)
    formats.of(DEFAULT_FORMAT).setProperties(this, properties)
    // Add the headers after `setProperties`, so that a CC or BCC header does not act as a routing key.
    const fitting = new FittingHeaders<JmsValue>(room - (this.headEnd - this.headAt))
    for (const [name, value] of typedHeadersOf(head)) if (name !== DEATH_HEADER) fitting.add(name, value)
    if (fitting.all.size > 0) this.setHead(formats.jms(DEFAULT_FORMAT).headWith(this, fitting.all))
  }
}

/** Lets `to` reuse the stored record of `from`, if its body is a suffix of that message's body. */
export function shareStoredBody(from: QueueMessage, to: QueueMessage): void {
  if (to.storedAt >= 0 || from.storedAt < 0 || to.bodyBytes > from.bodyBytes) return
  if (from.body.compare(to.body, to.bodyAt, to.bodyEnd, from.bodyEnd - to.bodyBytes, from.bodyEnd) === 0)
    to.storedAt = from.storedAt
}
