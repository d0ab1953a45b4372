import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { amqpModel } from '../amqp-model.ts'
import { resolveReplyAddress } from '../jms-message/reply-address.ts'
import { checkName } from '../rules/value-checks.ts'
import type { Actor } from '../types/clients.ts'
import { DEFAULT_FORMAT, type MessageProperties } from '../types/message-format.ts'
import type { VhostPermit } from './vhost-permit.ts'

interface PublishInput {
  readonly exchange: string
  readonly key: string
  readonly properties: MessageProperties
  readonly body: Buffer
}

/**
 * Publishes a message from a tool or an HTTP request, after checking size, permissions and quota.
 * @returns the publish outcome flags
 */
export function publishOne(
  sender: Actor & { readonly broker: Broker },
  permit: VhostPermit,
  { body, exchange, key, properties }: PublishInput,
): number {
  checkName('the routing key', key)
  const message = Object.assign(new QueueMessage(), { exchange, key })
  message.setBody(body)
  checkBodySize(sender.broker, message)
  sender.broker.feature(amqpModel).vhosts.formats.of(DEFAULT_FORMAT).setProperties(message, properties)
  resolveReplyAddress(message)
  permit.checkKeys(message)
  if (properties.userId !== undefined) permit.checkUserId(properties.userId)
  permit.login.caller.admitSend({}, 1, message.bodyBytes)
  return permit.host.publisher.publishWithReplies(message, sender)
}

/** @throws MqError messageIllegal if the body exceeds `maxMessageSize` */
export function checkBodySize({ settings: { maxMessageSize } }: Broker, { bodyBytes }: QueueMessage): void {
  if (bodyBytes > maxMessageSize)
    throw new MqError(
      'messageIllegal',
      `a message has ${bodyBytes} bytes, but maxMessageSize is ${maxMessageSize}`,
    )
}
