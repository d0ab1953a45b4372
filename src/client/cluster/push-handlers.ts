import { type ConsumeMessageDirectlyResult, encodeConsumeResult } from '../../protocol/body/consume-result.ts'
import {
  type ConsumerRunningInfo,
  encodeConsumerRunningInfo,
} from '../../protocol/body/consumer-running-info.ts'
import { decodeOffsetTable, encodeConsumerStatus } from '../../protocol/body/offset-table.ts'
import { int64At } from '../../protocol/bytes/big-endian.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { JsonFields, QUEUES_BODY } from '../../protocol/json/json-fields.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { ReceivedMessage } from '../message/received-message.ts'
import { readReply } from '../message/reply.ts'
import type { PendingReplies } from './pending-replies.ts'

/** A consumer, as the receiver of requests that brokers send to the client. */
export interface GroupListener {
  /** The queues or brokers of a topic have changed. */
  routeChanged(topic: string): void
  /** Clients have joined or left the group, so a rebalance is due. */
  membersChanged(): void
  /** An operator has reset the offsets of the group. The consumer continues there. */
  offsetsReset(topic: string, offsets: ReadonlyMap<MessageQueue, number>): void
  /** Returns the state of the consumer for an operator. `isVerbose` adds the running handlers. */
  runningInfo(isVerbose: boolean): ConsumerRunningInfo
  /** Returns the offsets to commit for the queues of a topic. */
  commitOffsets(topic: string): ReadonlyMap<MessageQueue, number>
  /** Runs the handler for one message on behalf of an operator. Returns undefined if there is no handler. */
  consumeDirectly(message: ReceivedMessage): Promise<ConsumeMessageDirectlyResult> | undefined
}

/** A broker's request to check the state of a transaction. */
export interface CheckRequest {
  readonly brokerName: string
  /** Address of the broker that sent the check. */
  readonly address: string
  readonly commitLogOffset: number
  readonly halfQueueOffset: number
}

/** A transaction producer, as the receiver of the brokers' transaction checks. */
export interface TransactionChecker {
  /** Called when the broker checks a transaction. The result is sent in a separate request. */
  checked(message: ReceivedMessage, check: CheckRequest): Promise<void>
}

/** The consumers and producers that receive requests from brokers. */
export interface PushListeners {
  readonly replies: PendingReplies
  groupListener(group: string): GroupListener | undefined
  checker(group: string): TransactionChecker | undefined
}

/** Handlers for requests that brokers send over the client's connections (docs/protocol/requests.md#clients). */
export function pushHandlers(listeners: PushListeners): HandlersByCode {
  return {
    [RequestCode.NOTIFY_CONSUMER_IDS_CHANGED]: (request) => {
      listeners.groupListener(request.text('consumerGroup'))?.membersChanged()
      return {}
    },
    [RequestCode.RESET_CONSUMER_CLIENT_OFFSET]: (request) => {
      const offsets = decodeOffsetTable(JsonFields.ofLimitedBody(request.body, 'offset table', QUEUES_BODY))
      listeners.groupListener(request.text('group'))?.offsetsReset(request.text('topic'), offsets)
      return {}
    },
    [RequestCode.CHECK_TRANSACTION_STATE]: (request) => {
      const check = {
        brokerName: request.optionalText('bname') ?? '',
        address: request.peer.address,
        commitLogOffset: request.integer('commitLogOffset'),
        halfQueueOffset: request.integer('tranStateTableOffset'),
      }
      const message = messageIn(request, check.brokerName)
      const group = message?.properties.get(PropertyName.PGROUP) ?? ''
      // Do not await the check: the broker expects its result in a separate request.
      if (message) void listeners.checker(group)?.checked(message, check)
      return {}
    },
    [RequestCode.GET_CONSUMER_STATUS_FROM_CLIENT]: (request) => {
      const offsets = listeners.groupListener(request.text('group'))?.commitOffsets(request.text('topic'))
      return { body: encodeConsumerStatus(offsets ?? new Map()) }
    },
    [RequestCode.GET_CONSUMER_RUNNING_INFO]: (request) => {
      const group = request.text('consumerGroup')
      const info = listeners.groupListener(group)?.runningInfo(request.boolean('jstackEnable'))
      return info ? { body: encodeConsumerRunningInfo(info) } : unknownGroupResponse(group)
    },
    [RequestCode.CONSUME_MESSAGE_DIRECTLY]: async (request) => {
      const group = request.text('consumerGroup')
      const listener = listeners.groupListener(group)
      if (!listener) return unknownGroupResponse(group)
      const message = messageIn(request, request.optionalText('brokerName') ?? '')
      if (!message) return { code: ResponseCode.SYSTEM_ERROR, remark: 'the request contains no message' }
      const result = await listener.consumeDirectly(message)
      if (!result) {
        const remark = `the consumer of group ${group} has no handler: it calls pull`
        return { code: ResponseCode.SYSTEM_ERROR, remark }
      }
      return { body: encodeConsumeResult(result) }
    },
    [RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT]: (request) => {
      listeners.replies.take(readReply(request))
      return {}
    },
  }
}

/** Returns the error for an unknown consumer group, with the same text as RocketMQ's client. */
function unknownGroupResponse(group: string): Response {
  const remark = `The Consumer Group <${group}> not exist in this consumer`
  return { code: ResponseCode.SYSTEM_ERROR, remark }
}

/** Reads the message record in the body of a request. A half message has its real topic and queue. */
function messageIn({ body }: Request, brokerName: string): ReceivedMessage | undefined {
  const scan = new RecordScan()
  const offset = body.length >= 36 ? int64At(body, 28) : 0
  if (scan.read(body, 0, body.length, offset) !== 'message') return undefined
  return new ReceivedMessage(scan, { topic: scan.topic, brokerName, queueId: scan.queueId })
}
