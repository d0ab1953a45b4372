// The stored head of a STOMP message:
//
//     flags:uint8    1: the body is bytes, not text. 2: it has JMSXGroupID
//     lines          the headers that consumers get, as STOMP 1.2 encodes them. The first is message-id
import { isUtf8 } from 'node:buffer'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DEFAULT_PRIORITY, type JmsHead } from '../../model/jms-message/content.ts'
import type { JmsMap, JmsValue } from '../../model/jms-message/jms-value.ts'
import { jsonOf } from '../../model/jms-message/plain-body.ts'
import type { JmsFormat } from '../../model/types/jms-format.ts'
import { addressOf, destinationOf } from './addresses.ts'
import { flagOf, type Headers, headersOf, lineOf, linesOf } from './headers.ts'

const [IS_BYTES, HAS_GROUP] = [1, 2]

/** RabbitMQ's STOMP header for the AMQP property `message_id`. */
export const AMQP_ID = 'amqp-message-id'

/** The STOMP headers that represent fields of `JmsHead`. */
const FIELDS = new Map(
  Object.entries<(head: JmsHead) => string | number | undefined>({
    persistent: ({ isPersistent }) => (isPersistent ? 'true' : undefined),
    priority: ({ priority }) => priority,
    timestamp: ({ timestampMs }) => timestampMs,
    'correlation-id': ({ correlationId }) => correlationId,
    'reply-to': ({ replyTo }) => replyTo && addressOf(replyTo),
    type: ({ type }) => type,
    JMSXGroupID: ({ groupId }) => groupId,
    JMSXGroupSeq: ({ groupId, groupSequence }) => (groupId === undefined ? undefined : groupSequence),
    'content-type': ({ contentType }) => contentType,
    'content-encoding': ({ contentEncoding }) => contentEncoding,
  }),
)

/**
 * Headers that are not passed from sender to consumer: instructions for the broker, and those that only it may set. The
 * match ignores case and padding, as some clients do.
 */
const NOT_FORWARDED =
  /^(|ack|browser|content-length|destination|expiration|expires|message-id|receipt|receipt-id|redelivered|subscription|transaction|jmsxdeliverycount|jmsxuserid|user-id)$/i

export const stompFormat: JmsFormat = {
  id: 5,

  headOf(message) {
    const headers = headersOf(storedLines(message))
    const sequence = headers.get('JMSXGroupSeq')
    return {
      isPersistent: flagOf(headers, 'persistent') ?? false,
      priority: Math.min(Number(headers.get('priority') ?? DEFAULT_PRIORITY), 9),
      timestampMs: Number(headers.get('timestamp')?.match(/^\d{1,15}$/)?.[0] ?? 0),
      messageId: headers.get(AMQP_ID) ?? headers.get('message-id'),
      correlationId: headers.get('correlation-id'),
      replyTo: destinationOf(headers.get('reply-to') ?? ''),
      type: headers.get('type'),
      groupId: headers.get('JMSXGroupID'),
      groupSequence: sequence === undefined ? undefined : Math.min(Number(sequence), 2 ** 31 - 1),
      contentType: headers.get('content-type'),
      contentEncoding: headers.get('content-encoding'),
      properties: new Map([...headers].filter(([name]) => isProperty(name))),
    }
  },

  bodyOf(message) {
    const bytes = message.body.subarray(message.bodyAt, message.bodyEnd)
    return { kind: flagsOf(message) & IS_BYTES || !isUtf8(bytes) ? 'bytes' : 'text', bytes }
  },

  groupOf: (message) => (flagsOf(message) & HAS_GROUP ? stompFormat.headOf(message) : undefined),

  headWith(message, properties) {
    const headers = new Map([...headersOf(storedLines(message)), ...propertyHeaders(properties)])
    return Buffer.from(String.fromCharCode(flagsOf(message)) + linesOf(headers))
  },
}

/** Encodes the stored head of a SEND frame. Its numeric headers must be validated already. */
export function storedHead(messageId: string, headers: Headers): Buffer {
  const type = headers.get('amq-msg-type')?.toLowerCase()
  const isBytes = type === 'bytes' || (type !== 'text' && headers.has('content-length'))
  const flags = (isBytes ? IS_BYTES : 0) | (headers.has('JMSXGroupID') ? HAS_GROUP : 0)
  let head = String.fromCharCode(flags) + lineOf('message-id', messageId)
  for (const [name, value] of headers) if (isForwarded(name)) head += lineOf(name, value)
  return Buffer.from(head)
}

export function storedLines({ head, headAt, headEnd }: QueueMessage): string {
  return head.toString('utf8', headAt + 1, headEnd)
}

/** Builds the STOMP header lines for a message from another protocol. */
export function convertedLines(head: JmsHead, fallbackId: string): string {
  let lines = lineOf('message-id', head.messageId || fallbackId)
  for (const [name, read] of FIELDS) lines += lineOf(name, read(head))
  return lines + linesOf(propertyHeaders(head.properties))
}

function* propertyHeaders(properties: JmsMap): Iterable<[string, string]> {
  for (const [name, value] of properties) if (value !== null && isProperty(name)) yield [name, textOf(value)]
}

function textOf(value: JmsValue): string {
  if (typeof value === 'string') return value
  const json = jsonOf(value)
  return json.startsWith('"') ? String(JSON.parse(json)) : json
}

function isProperty(name: string): boolean {
  return isForwarded(name) && !FIELDS.has(name.trim()) && name.trim() !== AMQP_ID
}

function isForwarded(name: string): boolean {
  return !NOT_FORWARDED.test(name.trim()) && !/\p{Cc}/u.test(name)
}

function flagsOf({ head, headAt }: QueueMessage): number {
  return head[headAt] ?? 0
}
