import { isUtf8 } from 'node:buffer'
import { MqError } from '../../../../base/errors.ts'
import { unpackMessage } from '../../../../broker/queues/journal/message-record.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { RecordContent } from '../../../../protocol/batch/record-content.ts'
import { VarintReader } from '../../../../protocol/bytes/varint.ts'
import { IMPORTED, parseImportMark } from '../../../../protocol/message/import-mark.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { RecordExtras } from '../../../../protocol/message/record-extras.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { FittingHeaders, isShort } from '../../../amqp/model/formats/head-limits.ts'
import { KEY_HEADER, SHARED_PROPERTIES } from '../../../amqp/model/formats/record-headers.ts'
import type { MessageFormats } from '../../../amqp/model/message-formats.ts'
import type { HeaderValue, MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { CONVERTED_HEADERS_MAX, DEFAULT_FORMAT } from '../../../amqp/model/types/message-format.ts'
import { routingKeyOfName } from '../../../mqtt/model/types/foreign.ts'
import { isValidName, topicOfName } from '../../../mqtt/model/types/names.ts'
import { ORIGIN_HEADER, ROUTED_EVERYWHERE, ROUTED_MARK } from './message-origin.ts'

const ID_NAMES = [PropertyName.UNIQ_KEY]
const RETAIN_HEADER = 'x-retain'
const PERSISTENT = 2
const NO_BYTES: Buffer = Buffer.alloc(0)

/** Converts topic records to queue messages. Each result is valid until the next call. */
export class RecordReader {
  /** The whole routing key of the last converted record, however long. Undefined if its tag or key is no name. */
  wholeKey: string | undefined
  /** Whether the key of the last converted record has given it its name. */
  hasNameFromKey = false
  /** Whether the last converted record has the header `x-retain: true`. */
  asksToBeRetained = false
  readonly #content = new RecordContent()
  readonly #extras = new RecordExtras()
  readonly #reader = new VarintReader()
  readonly #message = new QueueMessage()
  readonly #formats: MessageFormats

  constructor(formats: MessageFormats) {
    this.#formats = formats
  }

  /** Reads a mark that the bridge wrote. Ignores it in a producer's record, which has a `UNIQ_KEY` or `CLUSTER`. */
  markOf({ buffer, propertiesAt, propertiesEnd }: RecordScan, name = ROUTED_MARK): string | undefined {
    const { properties } = this.#content
    properties.read(buffer, propertiesAt, propertiesEnd)
    const index = properties.find(name)
    const isOwn =
      index >= 0 && properties.find(PropertyName.UNIQ_KEY) < 0 && properties.find(PropertyName.CLUSTER) < 0
    return isOwn ? properties.text(index) : undefined
  }

  /**
   * Returns the `ROUTED_MARK` by which feeds treat a record. They all skip an imported one, which is history. A
   * producer cannot make its message look imported, because the broker puts `CLUSTER` after a producer's properties.
   */
  feedMarkOf(record: RecordScan): string | undefined {
    const [mark, { properties }] = [this.markOf(record), this.#content]
    const index = properties.find(IMPORTED)
    const isImported =
      index >= 0 &&
      index > properties.find(PropertyName.CLUSTER) &&
      parseImportMark(properties.text(index), record) !== undefined
    return isImported ? ROUTED_EVERYWHERE : mark
  }

  /**
   * Restores the message as it was published. The record must have an `ORIGIN_HEADER` from the broker.
   * @throws MqError badRecord
   */
  originalOf({ bodyAt, bodyEnd, buffer, propertiesAt, propertiesEnd }: RecordScan): QueueMessage {
    const { properties } = this.#content
    const extras = this.#extras
    properties.read(buffer, propertiesAt, propertiesEnd)
    extras.read(properties, buffer, bodyAt, bodyEnd)
    if (extras.headerCount === 0) throw new MqError('badRecord', 'the record lacks the head of its message')
    const reader = this.#reader.begin(extras.headers, extras.headersAt, extras.headersEnd)
    // Skip the header's position and name.
    reader.varint()
    reader.field(0)
    const bytes = reader.field(0)
    unpackMessage({ buffer: extras.headers, bodyAt: reader.at - bytes, bodyEnd: reader.at }, this.#message)
    this.#message.setBody(buffer, extras.valueAt, bodyEnd)
    return this.#message
  }

  /**
   * Converts a RocketMQ or Kafka producer's record to a queue message, with `TOPIC.TAG` as routing key.
   * @param isNamedByKey whether a record key that is an MQTT name under the topic takes the place of the tag
   */
  convert(record: RecordScan, exchange: string, topic: string, isNamedByKey = false): QueueMessage {
    const [content, format, message] = [this.#content, this.#formats.of(DEFAULT_FORMAT), this.#message]
    const fields = Buffer.allocUnsafe(content.read(record))
    this.#reader.begin(fields, 0, content.put(fields, 0))
    const key = this.#readField()
    message.setBody(this.#readField() ?? NO_BYTES)
    const headers = this.#readHeaders(key)
    // A tag that does not fit into the properties is among the other headers.
    const tag = content.properties.optionalText(PropertyName.TAGS) ?? headers.get(PropertyName.TAGS) ?? ''
    const ofTag = typeof tag === 'string' ? topic + (tag && `.${tag}`) : undefined
    const ofKey = isNamedByKey && key ? routingKeyOf(key, topic) : undefined
    this.wholeKey = ofKey ?? (isNamedByKey && key && !tag ? undefined : ofTag)
    this.hasNameFromKey = ofKey !== undefined
    this.asksToBeRetained = headers.get(RETAIN_HEADER) === 'true'
    message.exchange = exchange
    message.key = isShort(this.wholeKey) ? this.wholeKey : topic
    if (tag && message.key === ofTag) headers.delete(PropertyName.TAGS)
    format.setProperties(message, this.#propertiesOf(record, headers))
    // Add the headers afterwards, so that none of them acts as a routing key.
    format.putHeaders(message, Object.fromEntries(headers))
    return message
  }

  #propertiesOf({ bornTimestampMs }: RecordScan, headers: Map<string, HeaderValue>): MessageProperties {
    const properties: MessageProperties = { deliveryMode: PERSISTENT }
    const id = this.#messageId()
    if (isShort(id)) properties.messageId = id
    if (bornTimestampMs >= 0) properties.timestamp = Math.floor(bornTimestampMs / 1000)
    for (const [property, name] of SHARED_PROPERTIES) {
      const value = headers.get(name)
      if (isShort(value)) properties[property] = value
    }
    return properties
  }

  /** Returns the first id property. A message from a batch has its own id first, and then the batch's. */
  #messageId(): string | undefined {
    const { properties } = this.#content
    for (let index = 0; index < properties.count; index++)
      if (properties.isAnyOf(index, ID_NAMES)) return properties.text(index)
    return undefined
  }

  #readHeaders(key: Buffer | null): Map<string, HeaderValue> {
    const headers = new FittingHeaders()
    const add = (name: string, value: Buffer | null): void => {
      if (name !== ORIGIN_HEADER) headers.add(name, value && isUtf8(value) ? value.toString() : value)
    }
    const count = Math.min(this.#reader.varint(), CONVERTED_HEADERS_MAX)
    for (let left = count; left > 0; left--) add(String(this.#readField()), this.#readField())
    if (key) add(KEY_HEADER, key)
    return headers.all
  }

  #readField(): Buffer | null {
    const reader = this.#reader
    const bytes = reader.field(-1)
    return bytes < 0 ? null : reader.buffer.subarray(reader.at - bytes, reader.at)
  }
}

/** A record key names only what is under its own topic, because its producer may have no other permission. */
function routingKeyOf(recordKey: Buffer, topic: string): string | undefined {
  const name = isUtf8(recordKey) ? recordKey.toString() : ''
  if (!isValidName(name) || topicOfName(name) !== topic) return undefined
  return topic + routingKeyOfName(name).slice(topic.length)
}
