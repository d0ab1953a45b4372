// Converts messages between MQTT's format, which only sessions store, and that of other queues (docs/mqtt/topics.md).

import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { ConvertedMessage } from '../../../amqp/model/formats/converted-message.ts'
import { FittingHeaders, isShort } from '../../../amqp/model/formats/head-limits.ts'
import type { MessageFormats } from '../../../amqp/model/message-formats.ts'
import { TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { DEFAULT_FORMAT, type MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { NO_FIELDS, textOf } from '../../../amqp/model/types/table.ts'
import { nameOfRoutingKey, type Origin, routingKeyOfName } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import type { Qos } from '../../../mqtt/model/types/options.ts'

/** Converts an MQTT message to an AMQP message for `amq.topic`. */
export function toExchangeMessage(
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
  if (isShort(replyTo)) properties.replyTo = routingKeyOfName(replyTo)
  format.setProperties(message, properties)
  message.ttlMs = source.ttlMs
  const fitting = new FittingHeaders()
  for (const [name, value] of Object.entries(headers ?? NO_FIELDS))
    fitting.add(name, typeof value === 'string' ? value : textOf(value))
  // Add the headers afterwards, so that none of them acts as a routing key.
  if (fitting.all.size > 0) format.putHeaders(message, Object.fromEntries(fitting.all))
  return message
}

/** Converts a message from `amq.topic` or from a feed to an MQTT message. */
export function toMqttMessage(
  formats: MessageFormats,
  source: QueueMessage,
  name: string,
  origin: Origin,
): QueueMessage {
  const properties = formats.of(source.format).propertiesOf(source)
  const message = withBodyOf(source, origin, name)
  if (source instanceof ConvertedMessage) {
    const { replyTo } = source.jmsHead
    // An MQTT client can publish only to topics, so drop any other reply destination.
    properties.replyTo = replyTo?.kind === 'topic' ? replyTo.name : ''
  }
  if (properties.replyTo && origin !== 'topic') properties.replyTo = nameOfRoutingKey(properties.replyTo)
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
