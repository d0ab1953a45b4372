import { MqError } from '../../../base/errors.ts'
import { remoteOf } from '../../../base/peer.ts'
import type { Broker } from '../../../broker/broker.ts'
import { hostBytes } from '../../../protocol/message/message-codec.ts'
import type { Call } from '../call.ts'
import { type RecallMessageRequest, RecallMessageResponse } from '../codec/generated/service.ts'
import { topicOf } from '../names.ts'
import { OK } from '../status.ts'

/** RecallMessage. */
export async function recallMessage(
  { recalls, settings }: Broker,
  request: RecallMessageRequest,
  call: Call,
): Promise<void> {
  const topic = topicOf(request.topic)
  if (!settings.recallMessageEnable)
    throw new MqError('noPermission', 'recalls are off: set recallMessageEnable=true at the broker')
  const bornHost = hostBytes(remoteOf(call.caller))
  const messageId = await recalls.recall({
    topic,
    handle: request.recallHandle,
    producerGroup: topic,
    bornHost,
  })
  call.respond(RecallMessageResponse, { status: OK, messageId })
}
