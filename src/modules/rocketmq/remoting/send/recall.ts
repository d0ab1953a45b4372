import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onTopic } from '../../../../auth/requests/rights.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'

export const recallRequests = {
  RECALL_MESSAGE: asTraffic(onTopic('topic', 'Pub'), { atSlave: 'change' }),
} satisfies RequestDeclarations

/** Requests that cancel timer messages before they are due (docs/protocol/requests.md#recall). */
export function recallHandlers(broker: Broker): HandlersByCode {
  return {
    [RequestCode.RECALL_MESSAGE]: async (request) => {
      const msgId = await broker.feature(rocketmqModel).recalls.recall({
        topic: request.text('topic'),
        handle: request.text('recallHandle'),
        producerGroup: request.optionalText('producerGroup') ?? '',
        bornHost: hostBytes(remoteOf(request.peer)),
      })
      return { extFields: { MSG_REGION: broker.settings.regionId, msgId } }
    },
  }
}
