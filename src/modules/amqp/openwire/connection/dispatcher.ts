import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { byteAt, putInt32 } from '../../../../protocol/bytes/big-endian.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { fallbackIdOf } from '../../jms/model/fallback-id.ts'
import { originalDestinationsIn } from '../../jms/model/originals.ts'
import type { DeliveryInfo } from '../../jms/model/requests.ts'
import type { JmsHead } from '../../model/jms-message/content.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import type { JmsFormat } from '../../model/types/jms-format.ts'
import { MESSAGE_DISPATCH } from '../codec/commands.ts'
import { writeDestinations } from '../codec/destinations.ts'
import { Reader } from '../codec/reader.ts'
import { ID_TYPES, MESSAGE_TYPES, TEXT_VIEW_VERSION } from '../codec/type-codes.ts'
import { Writer } from '../codec/writer.ts'
import { encodeBody } from '../format/bodies.ts'
import {
  encodeHead,
  HAS_CONTENT_AT,
  ID_AT,
  IS_COMPRESSED_AT,
  OPENWIRE_FORMAT,
  originalDestinationsOf,
  readMessageId,
  skipHeaders,
  skipProducerId,
} from '../format/stored-head.ts'
import type { DeliveryIds } from './delivery-ids.ts'
import type { Replies } from './replies.ts'

/** The size of a command's id and response flag. */
const COMMAND_BYTES = 5

interface Formats {
  jms(id: number): JmsFormat
}

const reader = new Reader()
/** A reused writer for the part of a dispatch frame that is not the message body. */
const writer = new Writer()

/** Writes `MESSAGE_DISPATCH` from the bytes of a stored head. */
export class Dispatcher {
  readonly #replies: Replies
  readonly #ids: DeliveryIds
  readonly #formats: Formats
  /**
   * Whether each delivery gets a new producer id and sequence, with `JMSMessageID` as the text view. A client with
   * failover rejects ids that it has seen before, even if the message was never consumed.
   */
  readonly #replacesIds: boolean

  constructor(replies: Replies, ids: DeliveryIds, formats: Formats, hasFailover: boolean) {
    const { isJava, version } = replies.agreement
    this.#replies = replies
    this.#ids = ids
    this.#formats = formats
    this.#replacesIds = hasFailover && isJava && version >= TEXT_VIEW_VERSION
  }

  /** Sends a message. `consumerId` and `destination` are already encoded. @returns the size of the body */
  send(consumerId: Buffer, destination: Buffer, stored: QueueMessage, dispatch: DeliveryInfo): number {
    const { agreement, peer } = this.#replies
    const foreign =
      stored.format === OPENWIRE_FORMAT ? undefined : this.#formats.jms(stored.format).headOf(stored)
    const message = foreign ? this.#converted(stored, foreign) : stored
    const kept = foreign ? originalDestinationsIn(foreign.properties) : originalDestinationsOf(stored)
    const { body, bodyAt, bodyBytes, bodyEnd, head, headAt, headEnd } = message
    writer.reset(agreement.version).int(0).byte(MESSAGE_DISPATCH.type).zeros(COMMAND_BYTES)
    writer.raw(consumerId).raw(destination).type(byteAt(head, headAt)).zeros(COMMAND_BYTES)
    reader.set(head, headAt + ID_AT, headEnd)
    this.#writeIds(destination, dispatch.original ? [dispatch.original] : kept, dispatch.tag)
    const headersAt = reader.at
    const expirationAt = skipHeaders(reader)
    writer
      .raw(head, headersAt, expirationAt)
      .long(dispatch.expiresMs)
      .raw(head, expirationAt + 8, reader.at)
    if (head[headAt + HAS_CONTENT_AT]) writer.flag(true).int(bodyBytes)
    else writer.flag(false)
    const contentAt = writer.at
    writer.raw(head, reader.at, headEnd)
    this.#writeEnd(message, dispatch.redeliveries)
    putInt32(writer.buffer, 0, writer.at - 4 + bodyBytes)
    peer.output.reserve(writer.at + bodyBytes)
    peer.output.append(writer.buffer, 0, contentAt)
    peer.output.append(body, bodyAt, bodyEnd)
    peer.output.append(writer.buffer, contentAt, writer.at)
    peer.markDirty()
    return bodyBytes
  }

  /** Writes the `MESSAGE` fields from `producerId` to `originalTransactionId`. */
  #writeIds(destination: Buffer, originals: Destination[], tag: number): void {
    const { encodedProducerId } = this.#ids
    const { at: idAt, buffer: head } = reader
    reader.skipString()
    const producerAt = reader.at
    const isOwn = skipProducerId(reader)
    const sequenceAt = reader.skip(8)
    if (isOwn) writer.raw(head, producerAt, sequenceAt)
    else writer.raw(encodedProducerId)
    writeDestinations(writer.raw(destination).flag(false), originals)
    writer.type(ID_TYPES.message)
    if (isOwn && this.#replacesIds) writer.string(readMessageId(reader.set(head, idAt, reader.end)))
    else if (writer.version >= TEXT_VIEW_VERSION) writer.raw(head, idAt, producerAt)
    if (isOwn && !this.#replacesIds) writer.raw(head, producerAt, reader.at)
    else writer.raw(encodedProducerId).long(tag)
    this.#ids.write(writer, tag)
    writer.flag(false)
  }

  /** Writes the `MESSAGE` fields from `advisory` to the end. */
  #writeEnd({ head, headAt, storedMs }: QueueMessage, redeliveries: number): void {
    const { version } = writer
    writer
      .zeros(2)
      .byte(byteAt(head, headAt + IS_COMPRESSED_AT))
      .int(redeliveries)
      .zeros(11)
    if (version >= 2) writer.flag(false)
    if (version >= 3) writer.flag(false).long(storedMs).long(0)
    if (version >= 10) writer.flag(false)
    writer.int(redeliveries)
  }

  #converted(stored: QueueMessage, head: JmsHead): QueueMessage {
    const body = this.#formats.jms(stored.format).bodyOf(stored)
    const content = encodeBody(body)
    const messageId = head.messageId ?? fallbackIdOf(stored)
    const message = new QueueMessage()
    message.storedMs = stored.storedMs
    message.setHead(encodeHead(MESSAGE_TYPES[body.kind], content !== undefined, { ...head, messageId }))
    message.setBody(content ?? NO_BYTES)
    return message
  }
}
