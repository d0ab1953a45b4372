import { MqError } from '../../../../base/errors.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { Call } from '../call.ts'
import { type RecallMessageRequest, RecallMessageResponse } from '../codec/generated/service.ts'
import { topicOf } from '../names.ts'
import { OK } from '../status.ts'

/** Handles the RecallMessage call, which cancels a delayed message. */
export async function recallMessage(
  broker: Broker,
  request: RecallMessageRequest,
  call: Call,
): Promise<void> {
  const { settings } = broker
  const { recalls } = broker.feature(rocketmqModel)
  const topic = topicOf(request.topic)
  if (!settings.recallMessageEnable)
    throw new MqError('noPermission', 'recalls are off: set recallMessageEnable=true at the broker')
  const bornHost = hostBytes(remoteOf(call.caller))
  const messageId = await recalls
    .recall({ topic, handle: request.recallHandle, producerGroup: topic, bornHost })
    .catch((error) => {
      throw withExplanation(error)
    })
  call.respond(RecallMessageResponse, { status: OK, messageId })
}

/** Adds an explanation to the broker's error, which has only RocketMQ's short text. */
function withExplanation(error: unknown): unknown {
  if (!(error instanceof MqError)) return error
  const { kind, message } = error
  if (kind === 'tooLate') return new MqError(kind, `${message}: the message is already due`)
  if (kind !== 'badHandle') return error
  return new MqError(kind, `${message}: recall_handle must be that of a delayed send to this topic`)
}
