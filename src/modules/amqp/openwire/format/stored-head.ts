// A stored head has these fields of a message in the loose encoding, whatever the version of its sender was.
//     type (1), has content (1), is compressed (1)
//     of the message id: text view, producer id (null if it was converted), sequence (8)
//     group id, group sequence (4), correlation id, is persistent (1), expiration (8), priority (1), reply destination,
//     timestamp (8), JMS type, properties
// The body is the content as it was sent.

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { originalDestinationsIn } from '../../jms/model/originals.ts'
import type { JmsHead } from '../../model/jms-message/content.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { ORIGINAL_ADDRESS } from '../../model/types/jms-format.ts'
import { readDestinations, skipDestination, writeDestinations } from '../codec/destinations.ts'
import { encodeMap, hasNameWithPrefix, PrimitiveDecoder } from '../codec/primitives.ts'
import { Reader } from '../codec/reader.ts'
import { ID_TYPES } from '../codec/type-codes.ts'
import { Writer } from '../codec/writer.ts'

export const OPENWIRE_FORMAT = 3

export const HAS_CONTENT_AT = 1
export const IS_COMPRESSED_AT = 2
export const ID_AT = 3

const headReader = new Reader()

/** Validates and skips the fields from the group id to the JMS type. @returns the offset of the expiration */
export function skipHeaders(reader: Reader): number {
  reader.skipString()
  reader.skip(4)
  reader.skipString()
  const expirationAt = reader.skip(10) + 1
  skipDestination(reader)
  reader.skip(8)
  reader.skipString()
  return expirationAt
}

/** Skips a producer id. @returns false if it is null */
export function skipProducerId(reader: Reader): boolean {
  if (!reader.has(ID_TYPES.producer)) return false
  reader.skipString()
  reader.skip(16)
  return true
}

export function seekHeaders(reader: Reader, { head, headAt, headEnd }: QueueMessage): Reader {
  reader.set(head, headAt + ID_AT, headEnd).skipString()
  skipProducerId(reader)
  reader.skip(8)
  return reader
}

export function jmsPriorityOf(priority: number): number {
  return Math.min(Math.max(priority, 0), 9)
}

export function decodeHead({ head, headAt, headEnd }: QueueMessage): JmsHead {
  const reader = new Reader().set(head, headAt + ID_AT, headEnd)
  const messageId = readMessageId(reader)
  const [groupId, groupSequence, correlationId, isPersistent] = [
    reader.string(),
    reader.int(),
    reader.string(),
    reader.flag(),
  ]
  reader.skip(8)
  return {
    messageId,
    groupId,
    correlationId,
    isPersistent,
    groupSequence: groupSequence || undefined,
    priority: jmsPriorityOf(reader.byte()),
    replyTo: readDestinations(reader)[0],
    timestampMs: reader.long(),
    type: reader.string(),
    properties: reader.flag() && reader.int() > 0 ? new PrimitiveDecoder(reader).map() : new Map(),
  }
}

/** Returns the original destinations in the properties of a stored OpenWire message. */
export function originalDestinationsOf(message: QueueMessage): Destination[] {
  skipHeaders(seekHeaders(headReader, message))
  const isMarked =
    headReader.flag() && headReader.int() > 0 && hasNameWithPrefix(headReader, ORIGINAL_ADDRESS)
  return isMarked ? originalDestinationsIn(decodeHead(message).properties) : []
}

/** Encodes an OpenWire head for a message from another protocol. */
export function encodeHead(type: number, hasContent: boolean, head: JmsHead): Buffer {
  const writer = new Writer().byte(type).flag(hasContent).flag(false)
  writer.string(head.messageId).flag(false).long(0)
  writer
    .string(head.groupId)
    .int(head.groupSequence ?? 0)
    .string(head.correlationId)
  writer.flag(head.isPersistent).long(0).byte(head.priority)
  writeDestinations(writer, head.replyTo ? [head.replyTo] : [])
  writer.long(head.timestampMs).string(head.type)
  return writer.bytes(head.properties.size > 0 ? encodeMap(head.properties) : undefined).written
}

/** Reads a message id, and formats it as `JMSMessageID`. */
export function readMessageId(reader: Reader): string {
  const textView = reader.string()
  reader.require(ID_TYPES.producer)
  const [connection, value, session, sequence] = [
    reader.string(),
    reader.long(),
    reader.long(),
    reader.long(),
  ]
  if (textView === undefined) return `${connection}:${session}:${value}:${sequence}`
  return textView.startsWith('ID:') ? textView : `ID:${textView}`
}
