// Converts messages between MQTT's format, which only sessions store, and that of other queues (docs/jms/protocols.md).

import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { ConvertedMessage } from '../../../amqp/model/formats/converted-message.ts'
import { FittingHeaders, isShort } from '../../../amqp/model/formats/head-limits.ts'
import { replyAddressOf, topicKeyIn } from '../../../amqp/model/jms-message/reply-address.ts'
import { TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { DEFAULT_FORMAT, type MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { NO_FIELDS, textOf } from '../../../amqp/model/types/table.ts'
import { type Origin, routingKeyOfName, validNameOf } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import type { Qos } from '../../../mqtt/model/types/options.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'

interface Converter {
  readonly parts: BridgeParts
  reportUnmapped(name: string, effect: string): undefined
}

/** Converts an MQTT message to an AMQP message for `amq.topic`. */
export function toExchangeMessage(
  access: Converter,
  source: QueueMessage,
  key: string,
  qos: Qos,
): QueueMessage {
  const { formats } = access.parts.vhosts
  const { contentType, correlationId, headers, replyTo } = formats.headOf(source.format).propertiesOf(source)
  const [format, message] = [formats.of(DEFAULT_FORMAT), withBodyOf(source, TOPIC_EXCHANGE, key)]
  const properties: MessageProperties = { deliveryMode: qos === 0 ? 1 : 2 }
  if (isShort(contentType)) properties.contentType = contentType
  if (isShort(correlationId)) properties.correlationId = correlationId
  const address = replyTo && replyAddressOf({ kind: 'topic', name: routingKeyOfName(replyTo) })
  if (isShort(address)) properties.replyTo = address
  else if (replyTo) access.reportUnmapped(replyTo, 'its message has no reply address')
  format.setProperties(message, properties)
  message.ttlMs = source.ttlMs
  const fitting = new FittingHeaders()
  for (const [name, value] of Object.entries(headers ?? NO_FIELDS))
    fitting.add(name, typeof value === 'string' ? value : textOf(value))
  // Add the headers afterwards, so that none of them acts as a routing key.
  if (fitting.all.size > 0) format.putHeaders(message, Object.fromEntries(fitting.all))
  return message
}

/**
 * Converts a message from `amq.topic` or from a feed to an MQTT message.
 * @param isRecord whether a producer has written it to a topic, so that its reply address is an MQTT name already
 */
export function toMqttMessage(
  access: Converter,
  source: QueueMessage,
  name: string,
  origin: Origin,
  isRecord: boolean,
): QueueMessage {
  const { formats } = access.parts.vhosts
  const properties = formats.of(source.format).propertiesOf(source)
  const message = withBodyOf(source, origin, name)
  if (source instanceof ConvertedMessage) {
    const { replyTo } = source.jmsHead
    // An MQTT client can publish only to topics, so drop any other reply destination.
    properties.replyTo = replyTo?.kind === 'topic' ? replyTo.name : ''
  }
  const key = topicKeyIn(properties.replyTo ?? '') ?? (isRecord ? undefined : properties.replyTo)
  if (key)
    properties.replyTo =
      validNameOf(key) ?? access.reportUnmapped(key, 'its message has no response topic') ?? ''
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
