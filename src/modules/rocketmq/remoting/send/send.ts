import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { toSend } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { AppendWaiter } from '../../../../broker/send/message-sender.ts'
import { TopicPending } from '../../../../broker/tables/metadata/topic-pending.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import { ClientVersion } from '../../../../protocol/frame/client-version.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler, RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'
import { type RocketmqModel, rocketmqModel } from '../../model/rocketmq-model.ts'
import { logicalBatchWaiter, logicalWaiter } from '../static-topics/logical-send.ts'
import { BatchResponse } from './batch-response.ts'
import { ConnectionState } from './connection-state.ts'
import { HeldSends, type SendFunction } from './held-sends.ts'
import { isBatch, SendFields, sendFields } from './send-fields.ts'
import { SendResponses, type SendResponseWriter } from './send-responses.ts'
import { TimerResponse } from './timer-response.ts'
import { TopicCache } from './topic-cache.ts'

export const sendRequests = {
  SEND_MESSAGE: asTraffic(toSend, { atMember: 'send', quota: 'send' }),
  SEND_MESSAGE_V2: asTraffic(toSend, { atMember: 'send', quota: 'send' }),
  SEND_BATCH_MESSAGE: asTraffic(toSend, { atMember: 'send', quota: 'send' }),
} satisfies RequestDeclarations

/**
 * SEND_MESSAGE, SEND_MESSAGE_V2 and SEND_BATCH_MESSAGE (docs/protocol/requests.md#send). Passes
 * messages from the request to the store without creating an object per message.
 */
export function sendHandlers(
  broker: Broker,
  writer: SendResponseWriter,
  dispatcher: RequestDispatcher,
): Readonly<Record<number, FastHandler>> {
  const sends = new SendHandler(broker, writer, dispatcher)
  const held = new HeldSends(dispatcher, sends.send)
  const send: FastHandler = (connection, header, bodyAt, bodyEnd) => {
    try {
      void sends.send(connection, header, bodyAt, bodyEnd)
    } catch (error) {
      if (!(error instanceof TopicPending)) throw error
      held.hold(error.created, connection, header, bodyEnd)
    }
  }
  return {
    [RequestCode.SEND_MESSAGE]: send,
    [RequestCode.SEND_MESSAGE_V2]: send,
    [RequestCode.SEND_BATCH_MESSAGE]: send,
  }
}

class SendHandler {
  readonly #broker: Broker
  readonly #model: RocketmqModel
  readonly #writer: SendResponseWriter
  readonly #dispatcher: RequestDispatcher
  readonly #fields = new SendFields()
  readonly #message = new IncomingMessage()
  readonly #topicCache: TopicCache
  /** The logical queue of the message being sent, if its topic is static. */
  #logicalQueue: LedQueue | undefined

  constructor(broker: Broker, writer: SendResponseWriter, dispatcher: RequestDispatcher) {
    this.#dispatcher = dispatcher
    this.#broker = broker
    this.#model = broker.feature(rocketmqModel)
    this.#writer = writer
    this.#topicCache = new TopicCache(broker.topics)
  }

  readonly send: SendFunction = (connection, header, bodyAt, bodyEnd) => {
    if (isBatch(header)) return this.#sendBatch(connection, header, bodyAt, bodyEnd)
    const { sender } = this.#broker
    const peer = ConnectionState.of(connection, this.#writer)
    const message = this.#begin(peer, header)
    message.flag = this.#fields.integer(sendFields.flag)
    message.bodyAt = bodyAt
    message.bodyEnd = bodyEnd
    sender.properties.begin()
    this.#addHeaderProperties(header)
    sender.prepare(message)
    if (header.isOneway) sender.send(message, undefined, 0)
    else this.#sendWithResponse(connection, peer, header.opaque)
    return undefined
  }

  readonly #sendBatch: SendFunction = (connection, header, bodyAt, bodyEnd) => {
    const { sender } = this.#broker
    const { batches } = this.#model
    const message = this.#begin(ConnectionState.of(connection, this.#writer), header)
    sender.properties.begin()
    this.#addHeaderProperties(header)
    const response = header.isOneway ? undefined : new BatchResponse(connection, this.#writer, header.opaque)
    const logical = this.#logicalQueue
    const appended = batches.send(
      message,
      bodyAt,
      bodyEnd,
      response && logical ? logicalBatchWaiter(response, logical) : response,
    )
    if (response) connection.onWaitStart()
    return appended && this.#awaitBatch(connection, header, bodyEnd - bodyAt, appended)
  }

  async #awaitBatch(
    connection: RemotingConnection,
    { code, isOneway, opaque }: HeaderScan,
    bytes: number,
    appended: Promise<void>,
  ): Promise<void> {
    connection.countRetained(bytes)
    try {
      await connection.exclusive(appended)
    } catch (error) {
      this.#dispatcher.refuse(connection, code, { opaque, isOneway }, error)
      if (!isOneway) connection.onWaitEnd()
    } finally {
      connection.countRetained(-bytes)
    }
  }

  /** Reads the topic and the fields of a message, with the checks in the order of docs/protocol/requests.md#send. */
  #begin(peer: ConnectionState, header: HeaderScan): IncomingMessage {
    const { mappings, sender } = this.#broker
    const { sends } = this.#model
    const fields = this.#fields
    fields.begin(header)
    const topic = this.#topicOf(peer, header)
    sends.checkWritable(topic)
    const message = this.#message
    message.topic = topic
    const queueId = fields.integer(sendFields.queueId)
    const logical = mappings.get(topic.name)?.forSend(queueId)
    this.#logicalQueue = logical
    message.isQueueFixed = logical !== undefined
    message.queueId = sender.queueIdOf(topic, logical ? logical.newest.queueId : queueId)
    message.sysFlag = fields.integer(sendFields.sysFlag)
    message.bornTimestampMs = fields.integer(sendFields.bornTimestamp)
    message.bornHost = peer.bornHost
    message.reconsumeTimes = fields.optionalInteger(sendFields.reconsumeTimes, 0)
    if (topic.isRetry) {
      // Before 3.4.9, clients send a meaningless value in this field.
      const hasLimit = header.version >= ClientVersion.V3_4_9
      message.reconsumeTimesMax = hasLimit
        ? fields.optionalInteger(sendFields.maxReconsumeTimes, undefined)
        : undefined
    }
    message.body = header.buffer
    return message
  }

  #topicOf(peer: ConnectionState, header: HeaderScan): Topic {
    const last = peer.lastTopic
    const index = this.#fields.find(sendFields.topic)
    if (last && !last.isDeleted && index >= 0 && header.valueEquals(index, last.queues.topicBytes))
      return last
    const known = index >= 0 ? this.#topicCache.find(header, index) : undefined
    const topic = known ?? this.#topicNamed(this.#fields.text(sendFields.topic))
    peer.lastTopic = topic
    return topic
  }

  #topicNamed(name: string): Topic {
    const fields = this.#fields
    const topic = this.#model.sends.topicFor(name, () => ({
      template: fields.text(sendFields.defaultTopic),
      queueNums: fields.integer(sendFields.defaultTopicQueueNums),
      isUnitMode: fields.boolean(sendFields.unitMode),
    }))
    this.#topicCache.add(topic)
    return topic
  }

  #sendWithResponse(connection: RemotingConnection, peer: ConnectionState, opaque: number): void {
    const { sender } = this.#broker
    const timerOutMs = sender.diversion?.timerOutMs
    if (timerOutMs !== undefined && !this.#message.topic?.isRetry) {
      this.#sendTimer(connection, opaque, timerOutMs)
      return
    }
    const token = SendResponses.token(opaque, sender.uniqueKeyFromEnd, sender.uniqueKeyBytes)
    sender.send(this.#message, this.#waiterFor(peer.responses), token)
    connection.onWaitStart()
  }

  /** Sends a timer message. Its response includes the handle to recall it. */
  #sendTimer(connection: RemotingConnection, opaque: number, timerOutMs: number): void {
    const { sender } = this.#broker
    const handle = {
      topic: this.#message.topicName,
      // Add 1 ms, so that the recall handle's time lies within the second in which the message is due.
      deliverMs: timerOutMs + 1,
      messageId: sender.uniqueKey,
    }
    sender.send(
      this.#message,
      this.#waiterFor(new TimerResponse(connection, this.#writer, opaque, handle)),
      0,
    )
    connection.onWaitStart()
  }

  #waiterFor(response: AppendWaiter): AppendWaiter {
    const logical = this.#logicalQueue
    return logical ? logicalWaiter(response, logical, this.#broker.sender.diversion !== undefined) : response
  }

  #addHeaderProperties(header: HeaderScan): void {
    const { properties } = this.#broker.sender
    const index = this.#fields.find(sendFields.properties)
    if (index < 0) return
    const at = header.valueAt(index)
    const end = header.valueEnd(index)
    if (header.isEscaped(index)) properties.addEscaped(header.buffer, at, end)
    else properties.add(header.buffer, at, end)
  }
}
