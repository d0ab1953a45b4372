import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onConsumed } from '../../../../auth/requests/rights.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { HandlersByCode, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { ORDER_REVIVE_QUEUE_ID, parsePopHandle } from '../../../../protocol/message/pop-handle.ts'
import { lightNameOf } from '../../../../protocol/model/lite-names.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler } from '../../../../remoting/request-dispatcher.ts'
import { type BatchAck, readingBatchAcks } from '../../model/bodies/batch-ack.ts'
import type { AckDone, HeldMessage } from '../../model/pop/pop-acks.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { batchAckAccesses } from '../guard/body-rights.ts'
import { inSteps } from '../in-steps.ts'

export const ackRequests = {
  ACK_MESSAGE: asTraffic(onConsumed('Sub'), { atMember: 'pop' }),
  CHANGE_MESSAGE_INVISIBLETIME: asTraffic(onConsumed('Sub'), { atMember: 'pop' }),
  BATCH_ACK_MESSAGE: asTraffic({ ofBody: batchAckAccesses }, { atMember: 'pop' }),
} satisfies RequestDeclarations

/** Requests that acknowledge popped messages or change their invisible time (docs/protocol/requests.md#acknowledge). */
export function popAckHandlers(broker: Broker): Readonly<Record<number, FastHandler>> {
  return {
    [RequestCode.ACK_MESSAGE]: (connection, header) => {
      const message = heldMessageOf(header)
      broker
        .feature(rocketmqModel)
        .acksOf(message)
        .ack(message, responder(broker, connection, header))
    },
    [RequestCode.CHANGE_MESSAGE_INVISIBLETIME]: (connection, header) => {
      const invisibleMs = Math.max(header.requiredInteger('invisibleTime'), 0)
      const done = responder(broker, connection, header)
      const message = heldMessageOf(header)
      if (header.optionalBoolean('suspend'))
        broker.feature(rocketmqModel).lite.flights.suspend(message, invisibleMs)
      broker
        .feature(rocketmqModel)
        .acksOf(message)
        .changeInvisible(message, invisibleMs, (handle) => {
          const extFields = handle && {
            popTime: String(handle.popTimeMs),
            invisibleTime: String(handle.invisibleMs),
            reviveQid: String(handle.reviveQueueId),
          }
          done(handle !== undefined, extFields && { extFields })
        })
    },
  }
}

/** Handles BATCH_ACK_MESSAGE, which acknowledges the messages of several pops. */
export function batchAckHandlers(broker: Broker): HandlersByCode {
  return {
    [RequestCode.BATCH_ACK_MESSAGE]: inSteps(broker, function* ({ body }) {
      const batch = yield* readingBatchAcks(body)
      if (batch.length === 0) return { code: ResponseCode.NO_MESSAGE }
      let done: AckDone = () => undefined
      const response = new Promise<Response>((resolve) => {
        done = (isStored) => resolve(isStored ? {} : notStoredResponse(broker))
      })
      const hasLight = yield* ackingLightQueues(broker, batch)
      yield* broker
        .feature(rocketmqModel)
        .pops.acks.ackingAll(batch, (isStored) =>
          isStored && hasLight ? broker.queues.whenStored(done) : done(isStored),
        )
      return response
    }),
  }
}

/** Acknowledges a batch's lite topic and LMQ messages, which `PopAcks` skips. @returns whether there were any */
function* ackingLightQueues(broker: Broker, batch: readonly BatchAck[]): Steps<boolean> {
  const { lite } = broker.feature(rocketmqModel)
  let hasLight = false
  for (const ack of batch) {
    if (!lite.index.has(ack.topic)) continue
    hasLight = true
    yield* forEachInSteps(ack.offsetDiffs, (diff) =>
      lite.flights.release({ ...ack, group: ack.consumerGroup, queueOffset: ack.startOffset + diff }),
    )
    yield
  }
  return hasLight
}

function notStoredResponse({ refusal }: Broker): Response {
  const remark = `the request could not be stored: ${refusal ?? 'the log cannot be written'}`
  return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark }
}

/** Returns a callback that responds once the change is stored or rejected. Copies from `header`, which is reused. */
function responder(broker: Broker, connection: RemotingConnection, { isOneway, opaque }: HeaderScan) {
  return (isStored: boolean, reply: Response = {}): void => {
    if (!isOneway) connection.respond(opaque, isStored ? reply : notStoredResponse(broker))
  }
}

function heldMessageOf(header: HeaderScan): HeldMessage {
  const { popTimeMs, reviveQueueId } = parsePopHandle(header.requiredText('extraInfo'))
  const [topic, liteTopic] = [header.requiredText('topic'), header.optionalText('liteTopic')]
  return {
    group: header.requiredText('consumerGroup'),
    topic: liteTopic && reviveQueueId === ORDER_REVIVE_QUEUE_ID ? lightNameOf(topic, liteTopic) : topic,
    queueId: header.requiredInteger('queueId'),
    queueOffset: header.requiredInteger('offset'),
    popTimeMs,
    reviveQueueId,
  }
}
