import { isUtf8 } from 'node:buffer'
import { MqError } from '../../../../base/errors.ts'
import { unpackMessage } from '../../../../broker/queues/journal/message-record.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { RecordContent } from '../../../../protocol/batch/record-content.ts'
import { VarintReader } from '../../../../protocol/bytes/varint.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { RecordExtras } from '../../../../protocol/message/record-extras.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { FittingHeaders, isShort } from '../../../amqp/model/formats/host-head.ts'
import { KEY_HEADER, SHARED_PROPERTIES } from '../../../amqp/model/formats/record-headers.ts'
import type { MessageFormats } from '../../../amqp/model/message-formats.ts'
import type { HeaderValue, MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { CONVERTED_HEADERS_MAX, DEFAULT_FORMAT } from '../../../amqp/model/types/message-format.ts'
import { ORIGIN_HEADER, ROUTED_MARK } from './message-origin.ts'

const ID_NAMES = [PropertyName.UNIQ_KEY]
const PERSISTENT = 2
const NO_BYTES: Buffer = Buffer.alloc(0)

/** Turns the records of topics into queue messages. Each result is valid until the next call. */
export class RecordReader {
  readonly #content = new RecordContent()
  readonly #extras = new RecordExtras()
  readonly #reader = new VarintReader()
  readonly #message = new QueueMessage()
  readonly #formats: MessageFormats

  constructor(formats: MessageFormats) {
    this.#formats = formats
  }

  /** Reads a mark of a record that came from an exchange. A producer can copy it, but the broker then adds an id or its cluster. */
  markOf({ buffer, propertiesAt, propertiesEnd }: RecordScan, name = ROUTED_MARK): string | undefined {
    const { properties } = this.#content
    properties.read(buffer, propertiesAt, propertiesEnd)
    const index = properties.find(name)
    const isOwn =
      index >= 0 && properties.find(PropertyName.UNIQ_KEY) < 0 && properties.find(PropertyName.CLUSTER) < 0
    return isOwn ? properties.text(index) : undefined
  }

  /**
   * Returns the message as it was published. Only for a record that the broker has written with its origin.
   * @throws MqError badRecord
   */
  originalOf({ bodyAt, bodyEnd, buffer, propertiesAt, propertiesEnd }: RecordScan): QueueMessage {
    const { properties } = this.#content
    const extras = this.#extras
    properties.read(buffer, propertiesAt, propertiesEnd)
    extras.read(properties, buffer, bodyAt, bodyEnd)
    if (extras.headerCount === 0) throw new MqError('badRecord', 'the record lacks the head of its message')
    const reader = this.#reader.begin(extras.headers, extras.headersAt, extras.headersEnd)
    // the position and the name of the header
    reader.varint()
    reader.field(0)
    const bytes = reader.field(0)
    unpackMessage({ buffer: extras.headers, bodyAt: reader.at - bytes, bodyEnd: reader.at }, this.#message)
    this.#message.setBody(buffer, extras.valueAt, bodyEnd)
    return this.#message
  }

  /** Converts the record of a producer. Its routing key is the topic and the tag. */
  convert(record: RecordScan, exchange: string, topic: string): QueueMessage {
    const [content, format, message] = [this.#content, this.#formats.of(DEFAULT_FORMAT), this.#message]
    const fields = Buffer.allocUnsafe(content.read(record))
    this.#reader.begin(fields, 0, content.put(fields, 0))
    const key = this.#field()
    message.setBody(this.#field() ?? NO_BYTES)
    const headers = this.#headers(key)
    const tag = content.properties.optionalText(PropertyName.TAGS)
    message.exchange = exchange
    message.key = tag && isShort(`${topic}.${tag}`) ? `${topic}.${tag}` : topic
    if (message.key !== topic) headers.delete(PropertyName.TAGS)
    format.setProperties(message, this.#propertiesOf(record, headers))
    // added afterwards, so that none of them acts as a routing key
    format.putHeaders(message, Object.fromEntries(headers))
    return message
  }

  #propertiesOf({ bornTimestampMs }: RecordScan, headers: Map<string, HeaderValue>): MessageProperties {
    const properties: MessageProperties = { deliveryMode: PERSISTENT }
    const id = this.#id()
    if (isShort(id)) properties.messageId = id
    if (bornTimestampMs >= 0) properties.timestamp = Math.floor(bornTimestampMs / 1000)
    for (const [property, name] of SHARED_PROPERTIES) {
      const value = headers.get(name)
      if (isShort(value)) properties[property] = value
    }
    return properties
  }

  /** A message of a batch has its own id first, and then that of the batch. */
  #id(): string | undefined {
    const { properties } = this.#content
    for (let index = 0; index < properties.count; index++)
      if (properties.isAnyOf(index, ID_NAMES)) return properties.text(index)
    return undefined
  }

  #headers(key: Buffer | null): Map<string, HeaderValue> {
    const headers = new FittingHeaders()
    const add = (name: string, value: Buffer | null): void => {
      if (name !== ORIGIN_HEADER) headers.add(name, value && isUtf8(value) ? value.toString() : value)
    }
    const count = Math.min(this.#reader.varint(), CONVERTED_HEADERS_MAX)
    for (let left = count; left > 0; left--) add(String(this.#field()), this.#field())
    if (key) add(KEY_HEADER, key)
    return headers.all
  }

  #field(): Buffer | null {
    const reader = this.#reader
    const bytes = reader.field(-1)
    return bytes < 0 ? null : reader.buffer.subarray(reader.at - bytes, reader.at)
  }
}
