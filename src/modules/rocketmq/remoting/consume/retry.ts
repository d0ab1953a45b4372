import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { offsetField, toSendBack } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { ClientVersion } from '../../../../protocol/frame/client-version.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { consumerCauseOf } from '../../../../protocol/message/dead-letter-reason.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'

export const retryRequests = {
  CONSUMER_SEND_MSG_BACK: asTraffic(toSendBack, { readsRecord: offsetField('offset') }),
} satisfies RequestDeclarations

/** Requests for a retry of messages that a group could not consume (docs/protocol/requests.md#retry). */
export function retryHandlers(broker: Broker): HandlersByCode {
  return {
    [RequestCode.CONSUMER_SEND_MSG_BACK]: async (request) => {
      const physicalOffset = request.integer('offset')
      const hasLimit = request.version >= ClientVersion.V3_4_9
      const result = await broker.feature(rocketmqModel).retry.sendBack({
        group: request.text('group'),
        physicalOffset,
        delayLevel: request.integer('delayLevel'),
        reconsumeTimesMax: hasLimit ? request.optionalInteger('maxReconsumeTimes', undefined) : undefined,
        isUnitMode: request.boolean('unitMode'),
        cause: consumerCauseOf(request.optionalText('cause')),
        reason: request.optionalText('reason'),
      })
      if (result !== 'notFound') return {}
      return { code: ResponseCode.SYSTEM_ERROR, remark: `look message by offset failed, ${physicalOffset}` }
    },
  }
}
