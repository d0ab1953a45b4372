import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { toSend } from '../../../../auth/requests/rights.ts'
import { messageOf } from '../../../../base/errors.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { AppendWaiter } from '../../../../broker/send/message-sender.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import {
  PropertyName,
  parseProperties,
  propertiesText,
} from '../../../../protocol/message/message-properties.ts'
import { checkTopicToSend } from '../../../../protocol/model/names.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { ClientCalls } from '../clients/connections.ts'
import { sendField, sendInteger } from './send-fields.ts'
import { type SendResponseWriter, sendErrorFields } from './send-responses.ts'

/** Timeout for pushing a reply to a client (RocketMQ's Broker2Client.callClient). */
const PUSH_TIMEOUT_MS = 10_000

/** Fields copied from the request to the pushed reply, under their long names. */
const FORWARDED_FIELDS = [
  ...['producerGroup', 'topic', 'defaultTopic', 'defaultTopicQueueNums', 'queueId', 'sysFlag'],
  ...['bornTimestamp', 'flag', 'reconsumeTimes', 'unitMode'],
] as const

/** Position of the stored reply. Undefined if it was not stored. */
type ReplyPosition =
  | { readonly queueId: number; readonly queueOffset: number; readonly physicalOffset: number }
  | undefined

export const replyRequests = {
  SEND_REPLY_MESSAGE: asTraffic(toSend, { quota: 'send', hasLargeBody: true }),
  SEND_REPLY_MESSAGE_V2: asTraffic(toSend, { quota: 'send', hasLargeBody: true }),
} satisfies RequestDeclarations

/**
 * Handles replies to requests (docs/protocol/requests.md#replies). Pushes the reply to the
 * waiting client, whose id is in the reply, and also stores it. The response contains whether the
 * client has received the reply. A failure to store it is not reported (RocketMQ's
 * ReplyMessageProcessor).
 */
export function replyHandlers(
  broker: Broker,
  calls: ClientCalls,
  writer: SendResponseWriter,
): HandlersByCode {
  const message = new IncomingMessage()
  const handler = async (request: Request): Promise<Response> => {
    fillReplyMessage(message, request, broker)
    const { queueId } = message
    const storing = broker.settings.storeReplyMessageEnable ? storeReply(broker, message, request) : undefined
    const [failure, place] = await Promise.all([pushReply(broker, calls, request), storing])
    const { queueOffset = 0, physicalOffset = undefined } = place ?? {}
    const stored = {
      msgId: physicalOffset === undefined ? '0' : writer.messageId(physicalOffset),
      queueId: String(queueId),
      queueOffset: String(queueOffset),
    }
    const extFields = { ...stored, ...sendErrorFields(broker) }
    return failure === undefined
      ? { extFields }
      : { code: ResponseCode.SYSTEM_ERROR, remark: failure, extFields }
  }
  return { [RequestCode.SEND_REPLY_MESSAGE]: handler, [RequestCode.SEND_REPLY_MESSAGE_V2]: handler }
}

/** @throws MqError invalidParameter, noPermission, topicNotExist */
function fillReplyMessage(message: IncomingMessage, request: Request, { sender, topics }: Broker): void {
  const name = sendField(request, 'topic') ?? request.text('topic')
  checkTopicToSend(name)
  topics.checkUnlocked(name)
  message.topic = topics.forSend(
    name,
    sendField(request, 'defaultTopic') ?? '',
    sendInteger(request, 'defaultTopicQueueNums', 0),
  )
  message.queueId = sender.queueIdOf(message.topic, sendInteger(request, 'queueId', 0))
  message.sysFlag = sendInteger(request, 'sysFlag', 0)
  message.flag = sendInteger(request, 'flag', 0)
  message.bornTimestampMs = sendInteger(request, 'bornTimestamp', 0)
  message.bornHost = hostBytes(remoteOf(request.peer))
  message.reconsumeTimes = sendInteger(request, 'reconsumeTimes', 0)
  message.body = request.body
  message.bodyAt = 0
  message.bodyEnd = request.body.length
}

/**
 * Stores the reply.
 * @returns its position, once it is in the log
 */
async function storeReply(
  broker: Broker,
  message: IncomingMessage,
  request: Request,
): Promise<ReplyPosition> {
  const { host } = broker
  const { sends } = broker.feature(rocketmqModel)
  const properties = Buffer.from(sendField(request, 'properties') ?? '')
  try {
    return await new Promise<ReplyPosition>((resolve) => {
      const waiter: AppendWaiter = {
        appended: (outcome, _token, queueId, queueOffset, physicalOffset) =>
          resolve(outcome === 'notWritable' ? undefined : { queueId, queueOffset, physicalOffset }),
      }
      sends.sendFilled(message, properties, waiter)
    })
  } catch (error) {
    host.log.warn({ topic: message.topicName, error: messageOf(error) }, 'could not store a reply')
    return undefined
  }
}

/**
 * Pushes the reply to the waiting client.
 * @returns the error message; undefined on success
 */
async function pushReply(broker: Broker, calls: ClientCalls, request: Request): Promise<string | undefined> {
  const { clients, host, settings } = broker
  const properties = parseProperties(sendField(request, 'properties') ?? '')
  const clientId = properties.get(PropertyName.REPLY_TO_CLIENT)
  if (clientId === undefined) return `${PropertyName.REPLY_TO_CLIENT} is null, can not reply message`
  const client = clients.producer(clientId)
  if (!client) return `push reply message fail, channel of <${clientId}> not found.`
  const nowMs = host.clock.nowMs()
  properties.set(PropertyName.MSG_REGION, settings.regionId)
  properties.set(PropertyName.TRACE_ON, String(settings.traceOn))
  properties.set(PropertyName.PUSH_REPLY_TIME, String(nowMs))
  const passedOn = FORWARDED_FIELDS.flatMap((name) => {
    const value = sendField(request, name)
    return value === undefined ? [] : [[name, value] as const]
  })
  const extFields = {
    ...Object.fromEntries(passedOn),
    bornHost: request.peer.address,
    storeHost: `${settings.storeHost.host}:${settings.storeHost.port}`,
    storeTimestamp: String(nowMs),
    properties: propertiesText(properties),
  }
  const command = { code: RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT, extFields, body: request.body }
  try {
    const { code } = await calls.invoke(client.connectionId, command, PUSH_TIMEOUT_MS)
    return code === ResponseCode.SUCCESS ? undefined : `push reply message to ${clientId} fail.`
  } catch (error) {
    return `push reply message to ${clientId} fail: ${messageOf(error)}`
  }
}
