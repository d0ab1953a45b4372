// A message changes its format when it crosses, so sessions have only their own, and no other queue has that (docs/mqtt/topics.md).

import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { ConvertedMessage } from '../../../amqp/model/formats/converted-message.ts'
import { FittingHeaders, isShort } from '../../../amqp/model/formats/host-head.ts'
import type { MessageFormats } from '../../../amqp/model/message-formats.ts'
import { TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { DEFAULT_FORMAT, type MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { NO_FIELDS, textOf } from '../../../amqp/model/types/table.ts'
import { keyOfName, nameOfKey, type Origin } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import type { Qos } from '../../../mqtt/model/types/options.ts'

/** The message of a session as one of the exchange. */
export function forExchange(
  formats: MessageFormats,
  source: QueueMessage,
  key: string,
  qos: Qos,
): QueueMessage {
  const { contentType, correlationId, headers, replyTo } = formats.headOf(source.format).propertiesOf(source)
  const [format, message] = [formats.of(DEFAULT_FORMAT), withBodyOf(source, TOPIC_EXCHANGE, key)]
  const properties: MessageProperties = { deliveryMode: qos === 0 ? 1 : 2 }
  if (isShort(contentType)) properties.contentType = contentType
  if (isShort(correlationId)) properties.correlationId = correlationId
  if (isShort(replyTo)) properties.replyTo = keyOfName(replyTo)
  format.setProperties(message, properties)
  message.ttlMs = source.ttlMs
  const fitting = new FittingHeaders()
  for (const [name, value] of Object.entries(headers ?? NO_FIELDS))
    fitting.add(name, typeof value === 'string' ? value : textOf(value))
  // added afterwards, so that none of them acts as a routing key
  if (fitting.all.size > 0) format.putHeaders(message, Object.fromEntries(fitting.all))
  return message
}

/** The message of the exchange or of a feed as one of sessions. */
export function forSessions(
  formats: MessageFormats,
  source: QueueMessage,
  name: string,
  origin: Origin,
): QueueMessage {
  const properties = formats.of(source.format).propertiesOf(source)
  const message = withBodyOf(source, origin, name)
  if (source instanceof ConvertedMessage) {
    const { replyTo } = source.jmsHead
    // a session can publish only to topics
    properties.replyTo = replyTo?.kind === 'topic' ? replyTo.name : ''
  }
  if (properties.replyTo && origin !== 'topic') properties.replyTo = nameOfKey(properties.replyTo)
  formats.headOf(SESSION_FORMAT).setProperties(message, properties)
  message.ttlMs = source.ttlMs
  return message
}

function withBodyOf(source: QueueMessage, exchange: string, key: string): QueueMessage {
  const message = new QueueMessage()
  message.exchange = exchange
  message.key = key
  message.setBody(source.body, source.bodyAt, source.bodyEnd)
  message.storedAt = source.storedAt
  return message
}
