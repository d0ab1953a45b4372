import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { equalsAscii } from '../../../../protocol/bytes/repeated-text.ts'
import { fallbackIdOf } from '../../jms/model/fallback-id.ts'
import type { DeliveryInfo } from '../../jms/model/requests.ts'
import { SCHEMES } from '../../model/jms-message/address.ts'
import { DEFAULT_PRIORITY, encodingOf, type JmsBody, type JmsHead } from '../../model/jms-message/content.ts'
import type { JmsMap, JmsValue } from '../../model/jms-message/jms-value.ts'
import type { JmsFormat } from '../../model/types/jms-format.ts'
import { DEFAULT_FORMAT } from '../../model/types/message-format.ts'
import { D } from '../codec/descriptors.ts'
import { NO_ITEMS, Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readValue, writeEntries, writeValue } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'
import { addressOf, destinationOf, kindCodeOf, rabbitAddressOf } from './addresses.ts'
import { writeId } from './ids.ts'
import {
  BODY_KIND,
  BODY_KINDS,
  DESTINATION_KIND,
  HEADER_ANNOTATION,
  JAVA_OBJECT,
  RABBIT_RULES,
  REPLY_KIND,
  Sections,
  USER_ID_VERIFIED,
} from './sections.ts'

const TTL_MS_MAX = 0xffff_ffff

const [EXCHANGE, ROUTING_KEY] = ['x-exchange', 'x-routing-key']

interface Outgoing {
  readonly message: QueueMessage
  /** Whether the consumer uses a RabbitMQ address, and so gets RabbitMQ's annotations and conversions. */
  readonly isRabbitAddress?: boolean
  /** Whether the consumer expects `user-id` to be verified, so that an unverified one must be removed. */
  readonly trustsUserId?: boolean
}

/** Writes the start of a message that was published with AMQP 1.0. @returns the rest, which is not copied */
export function writeNative(
  writer: Writer,
  outgoing: Outgoing,
  dispatch: DeliveryInfo,
  nowMs: number,
): Reader {
  const { isRabbitAddress, message, trustsUserId } = outgoing
  const { body, bodyAt, bodyEnd, head, headEnd } = message
  const sections = Sections.of(message)
  const { forwardedAt, header, properties, propertiesAt, stamp } = sections
  writeHeader(
    writer.list(D.header).flag(header.flag()),
    header.integer(DEFAULT_PRIORITY),
    dispatch,
    nowMs,
    isRabbitAddress,
  )
  const hidesUser =
    properties.skip().peek() !== T.null && trustsUserId === true && !(stamp & USER_ID_VERIFIED)
  const isMoved = namesOtherDestination(sections, dispatch)
  const keepsExpiry = isRabbitAddress === true && (stamp & RABBIT_RULES) !== 0
  const isExpiryVoid = properties.skip(5).integer(0) > 0 && dispatch.expiresMs === 0 && !keepsExpiry
  const isChanged = isMoved || isExpiryVoid || hidesUser
  if (isRabbitAddress || isMoved) writeAnnotations(writer, outgoing, isMoved ? dispatch : undefined)
  else if (!isChanged && head === body && headEnd === bodyAt) return new Reader(body, forwardedAt, bodyEnd)
  else writer.raw(head, forwardedAt, propertiesAt)
  if (isChanged) writeChangedProperties(writer, message, dispatch, { hidesUser, isMoved, isExpiryVoid })
  else writer.raw(head, propertiesAt, headEnd)
  return new Reader(body, bodyAt, bodyEnd)
}

/** Writes the start of a message from another protocol as AMQP 1.0. @returns the rest, which is not copied */
export function writeConverted(
  writer: Writer,
  { format, isRabbitAddress, message }: Outgoing & { readonly format: JmsFormat },
  dispatch: DeliveryInfo,
  nowMs: number,
): Reader {
  const [head, body] = [format.headOf(message), format.bodyOf(message)]
  writeHeader(writer.list(D.header).flag(head.isPersistent), head.priority, dispatch, nowMs, isRabbitAddress)
  writer.map(D.messageAnnotations).symbol(BODY_KIND).int8(T.byte, BODY_KINDS.indexOf(body.kind))
  writer.symbol(DESTINATION_KIND).int8(T.byte, kindCodeOf(dispatch.destination))
  if (head.replyTo) writer.symbol(REPLY_KIND).int8(T.byte, kindCodeOf(head.replyTo))
  const application = isRabbitAddress ? writeHeaders(writer, head.properties) : head.properties
  if (isRabbitAddress) writeRoute(writer, message)
  writeId(writer.end().list(D.properties), head.messageId ?? fallbackIdOf(message))
  const addressFormat = isRabbitAddress ? rabbitAddressOf : addressOf
  // A client without JMS ignores the annotation, and a plain name would send its reply to a queue.
  const needsScheme = head.replyTo?.kind === 'topic' && !isRabbitAddress && message.format === DEFAULT_FORMAT
  const replyTo = head.replyTo && (needsScheme ? `topic://${head.replyTo.name}` : addressFormat(head.replyTo))
  writeProperties(writer, { head, body, replyTo }, dispatch, addressFormat)
  if (application.size > 0) writeEntries(writer.map(D.applicationProperties), application).end()
  return writeBody(writer, isRabbitAddress && body.kind === 'text' ? { ...body, kind: 'bytes' } : body)
}

/** Writes the `x-` headers as message annotations. @returns the remaining headers */
function writeHeaders(writer: Writer, headers: JmsMap): JmsMap {
  const others = new Map<string, JmsValue>()
  for (const [name, value] of headers)
    if (HEADER_ANNOTATION.test(name)) writeValue(writer.symbol(name), value)
    else others.set(name, value)
  return others
}

function writeRoute(writer: Writer, { exchange, key }: QueueMessage): void {
  writer.symbol(EXCHANGE).text(exchange).symbol(ROUTING_KEY).text(key)
}

/** Writes the header section's fields after `durable`. */
function writeHeader(
  writer: Writer,
  priority: number,
  { expiresMs, redeliveries }: DeliveryInfo,
  nowMs: number,
  isRabbitAddress = false,
): void {
  const ttlMs = Math.max(expiresMs - nowMs, 1)
  writer.int8(T.ubyte, priority).uint(expiresMs > 0 && ttlMs <= TTL_MS_MAX ? ttlMs : undefined)
  writer
    .flag(isRabbitAddress && redeliveries === 0)
    .uint(redeliveries)
    .end()
}

/** Whether a JMS message's `to` property differs from the destination that delivers it. False for other messages. */
function namesOtherDestination(sections: Sections, { destination }: DeliveryInfo): boolean {
  const kindCode = sections.annotation(DESTINATION_KIND)
  const { properties } = sections
  const at = properties.skip().skipText()
  if (kindCode < 0 || at < 0) return false
  const scheme = SCHEMES[kindCode] ?? ''
  const nameAt = equalsAscii(properties.buffer, at, scheme) ? at + scheme.length : at
  if (kindCode === kindCodeOf(destination) && properties.skippedEquals(nameAt, destination.name)) return false
  const { kind, name } = destinationOf(properties.buffer.toString('utf8', at, properties.at), kindCode)
  return kind !== destination.kind || name !== destination.name
}

/** Writes the message annotations. @param moved set if the message is no longer at its original destination */
function writeAnnotations(
  writer: Writer,
  { isRabbitAddress, message }: Outgoing,
  moved: DeliveryInfo | undefined,
): void {
  const { annotations } = Sections.of(message)
  writer.map(D.messageAnnotations)
  while (annotations.hasMore) {
    const [key, value] = [annotations.encoded(), annotations.encoded()]
    const name = readValue(new Reader(key))
    if (moved && name === DESTINATION_KIND) writer.encoded(key).int8(T.byte, kindCodeOf(moved.destination))
    else if (!isRabbitAddress || (name !== EXCHANGE && name !== ROUTING_KEY))
      writer.encoded(key).encoded(value)
  }
  if (isRabbitAddress) writeRoute(writer, message)
  writer.end()
}

/** Rewrites the properties section, and copies the application properties. */
function writeChangedProperties(
  writer: Writer,
  message: QueueMessage,
  { destination, expiresMs }: DeliveryInfo,
  { hidesUser, isExpiryVoid, isMoved }: Record<'hidesUser' | 'isExpiryVoid' | 'isMoved', boolean>,
): void {
  const { applicationAt, properties } = Sections.of(message)
  writer.list(D.properties)
  for (let field = 0; properties.hasMore; field++) {
    const value = properties.encoded()
    if (field === 1 && hidesUser) writer.null()
    else if (field === 2 && isMoved) writer.text(addressOf(destination))
    else if (field === 8 && (isMoved || isExpiryVoid)) writer.int64(T.timestamp, expiresMs || undefined)
    else writer.encoded(value)
  }
  writer.end().raw(message.head, applicationAt, message.headEnd)
}

/** Writes the properties section's fields after `message-id`. */
function writeProperties(
  writer: Writer,
  { body, head, replyTo }: { head: JmsHead; body: JmsBody; replyTo: string | undefined },
  { destination, expiresMs }: DeliveryInfo,
  format: typeof addressOf,
): void {
  const contentType = body.kind === 'object' ? JAVA_OBJECT : head.contentType
  if (head.userId) writer.binary(Buffer.from(head.userId))
  else writer.null()
  writer.text(format(destination))
  writer.text(head.type).text(replyTo)
  writeId(writer, head.correlationId)
    .symbol(asSymbol(contentType))
    .symbol(asSymbol(encodingOf(head, body)))
  writer.int64(T.timestamp, expiresMs || undefined).int64(T.timestamp, head.timestampMs || undefined)
  writer.text(head.groupId).uint(head.groupSequence).end()
}

/** Replaces non-ASCII characters with `?`, because a symbol must be ASCII. */
function asSymbol(text: string | undefined): string | undefined {
  return text?.replace(/[^ -~]/g, '?')
}

function writeBody(writer: Writer, body: JmsBody): Reader {
  if (body.kind === 'none') writer.descriptor(D.amqpValue).null()
  else if (body.kind === 'map') writeValue(writer.descriptor(D.amqpValue), body.entries)
  else if (body.kind === 'stream') writeValue(writer.descriptor(D.amqpSequence), body.items)
  else if (body.kind === 'text') writer.descriptor(D.amqpValue).sized(T.string8, body.bytes.length)
  else writer.descriptor(D.data).sized(T.binary8, body.bytes.length)
  return 'bytes' in body ? new Reader(body.bytes) : NO_ITEMS
}
