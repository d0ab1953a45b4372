import type { Request } from '../../protocol/frame/request.ts'
import { encodeMessage } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { replyTopicOf } from '../../protocol/model/names.ts'
import { parseTagExpression } from '../../protocol/model/tag-expression.ts'
import { ClientError } from '../client-error.ts'
import type { Message } from './message.ts'
import { encodeProperty, type MessageExtra } from './prepared-message.ts'
import { type ReceivedMessage, readMessages } from './received-message.ts'

/** The content of a reply. Its destination comes from the request. */
export type ReplyMessage = Omit<Message, 'topic' | 'delayLevel' | 'delayMs' | 'deliverAtMs'>

/** Properties that a reply copies from its request. */
const echoedProperties = [
  PropertyName.REPLY_TO_CLIENT,
  PropertyName.CORRELATION_ID,
  PropertyName.TTL,
] as const

/** Whether the sender of a message waits for a reply. */
export function isRequest(message: ReceivedMessage): boolean {
  const { properties } = message
  // Check the type too, because a reply also carries its request's reply address.
  return properties.has(PropertyName.REPLY_TO_CLIENT) && properties.get(PropertyName.MSG_TYPE) !== 'reply'
}

/**
 * Returns the topic and extra properties for the reply to a request.
 * @throws ClientError invalidParameter when the sender expects no reply
 */
export function replyTo(request: ReceivedMessage): { topic: string; extra: MessageExtra } {
  const { properties } = request
  const cluster = properties.get(PropertyName.CLUSTER)
  if (cluster === undefined || !isRequest(request)) {
    throw new ClientError(
      'invalidParameter',
      `cannot reply to message ${request.messageId}: its sender expects no reply`,
    )
  }
  let text = encodeProperty(PropertyName.MSG_TYPE, 'reply')
  for (const name of echoedProperties) {
    const value = properties.get(name)
    if (value !== undefined) text += encodeProperty(name, value)
  }
  return { topic: replyTopicOf(cluster), extra: { kind: 'reply', properties: text } }
}

/** Selects a reply queue on the broker that delivered the request, because the requester is connected to it. */
export function replyQueue(queues: readonly MessageQueue[], request: ReceivedMessage): MessageQueue {
  const { brokerName } = request.queue
  const queue = queues.find((candidate) => candidate.brokerName === brokerName) ?? queues[0]
  if (!queue)
    throw new ClientError(
      'topicNotExist',
      `cannot reply through broker ${brokerName}: the reply topic has no writable queue`,
    )
  return queue
}

/**
 * Converts a reply that the broker pushes (PUSH_REPLY_MESSAGE_TO_CLIENT) to a received message.
 * @throws MqError invalidParameter when fields are missing
 */
export function readReply(request: Request): ReceivedMessage {
  const queue = { topic: request.text('topic'), brokerName: '', queueId: request.integer('queueId') }
  const host = { ip: '0.0.0.0', port: 0 }
  const record = encodeMessage({
    topic: queue.topic,
    queueId: queue.queueId,
    queueOffset: 0,
    commitLogOffset: 0,
    sysFlag: request.integer('sysFlag'),
    flag: request.integer('flag'),
    bornTimestamp: request.integer('bornTimestamp'),
    bornHost: host,
    storeHost: host,
    storeTimestamp: request.integer('storeTimestamp'),
    preparedTransactionOffset: 0,
    reconsumeTimes: 0,
    body: request.body,
    propertiesBytes: Buffer.from(request.optionalText('properties') ?? ''),
  })
  const [message] = readMessages(record, { at: 0, end: record.length }, queue, parseTagExpression('*'))
  if (!message) throw new ClientError('badBody', 'the reply contains no message')
  return message
}
