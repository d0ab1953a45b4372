import { hash } from 'node:crypto'
import { MqError } from '../../../base/errors.ts'
import { hostAddressText } from '../../../protocol/bytes/host-address.ts'
import { decompressBody } from '../../../protocol/message/message-body.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../../protocol/message/message-id.ts'
import { PRIORITY_PROPERTY, PropertyName } from '../../../protocol/message/message-properties.ts'
import { PLAIN_BODY_BYTES_MAX } from '../../../protocol/model/body-limits.ts'
import { LITE_TOPIC_PROPERTY } from '../../../protocol/model/lite-names.ts'
import type { Draft } from './codec/codec.ts'
import {
  type DeadLetterQueue,
  DigestType,
  Encoding,
  type Message,
  MessageType,
} from './codec/generated/definition.ts'
import { timeOf } from './codec/times.ts'
import { typeOf } from './send/message-types.ts'
import { SYSTEM_PROPERTIES } from './system-properties.ts'

/** The details of one delivery of a message to a client. */
export interface Delivery {
  readonly topic: string
  /** Number of the delivery attempt, starting at 1. */
  readonly attempt: number
  readonly receiptHandle?: string
}

/** Converts a stored message to a gRPC message. */
export function deliveredMessageOf(message: MessageExt, delivery: Delivery): Draft<Message> {
  const { properties } = message
  const userProperties = new Map<string, string>()
  for (const [name, value] of properties) if (!SYSTEM_PROPERTIES.has(name)) userProperties.set(name, value)
  const plain = plainBodyOf(message)
  const body = plain ?? message.body
  const deliverMs = properties.get(PropertyName.TIMER_DELIVER_MS) ?? properties.get(PropertyName.TIMER_OUT_MS)
  const priority = properties.get(PRIORITY_PROPERTY)
  const systemProperties = {
    tag: properties.get(PropertyName.TAGS),
    keys: properties.get(PropertyName.KEYS)?.split(' ').filter(Boolean),
    messageId:
      properties.get(PropertyName.UNIQ_KEY) ??
      offsetMessageIdText({ host: message.storeHost, offset: message.commitLogOffset }),
    // Use MD5, because clients disagree on how to format a CRC.
    bodyDigest: { type: DigestType.MD5, checksum: hash('md5', body).toUpperCase() },
    bodyEncoding: plain ? Encoding.IDENTITY : Encoding.GZIP,
    messageType: MessageType[typeOf(properties)],
    bornTimestamp: timeOf(message.bornTimestamp),
    bornHost: properties.get(PropertyName.BORN_HOST) ?? message.bornHost.ip,
    storeTimestamp: timeOf(message.storeTimestamp),
    storeHost: hostAddressText(message.storeHost),
    deliveryTimestamp: deliverMs === undefined ? undefined : timeOf(Number(deliverMs)),
    receiptHandle: delivery.receiptHandle,
    queueId: message.queueId,
    queueOffset: message.queueOffset,
    deliveryAttempt: delivery.attempt,
    messageGroup: properties.get(PropertyName.SHARDING_KEY),
    liteTopic: properties.get(LITE_TOPIC_PROPERTY),
    traceContext: properties.get(PropertyName.TRACE_CONTEXT),
    deadLetterQueue: deadLetterOriginOf(properties),
    priority: priority === undefined ? undefined : Number(priority) | 0,
  }
  return { topic: { name: delivery.topic }, userProperties, systemProperties, body }
}

/**
 * Decompresses a body that a remoting client compressed, because most gRPC clients cannot.
 * @returns undefined if that fails. The Java and Go clients then try it themselves
 */
function plainBodyOf({ body, sysFlag }: MessageExt): Buffer | undefined {
  try {
    return decompressBody(body, sysFlag, PLAIN_BODY_BYTES_MAX)
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

function deadLetterOriginOf(properties: MessageExt['properties']): DeadLetterQueue | undefined {
  const topic = properties.get(PropertyName.DLQ_ORIGIN_TOPIC)
  const messageId = properties.get(PropertyName.DLQ_ORIGIN_MESSAGE_ID)
  return topic === undefined || messageId === undefined ? undefined : { topic, messageId }
}
