import { asChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster, onConsumed, READ_ACTIONS } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { GroupQueue } from '../../model/pop/pop-order.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'

export const popQueryRequests = {
  PEEK_MESSAGE: asQuery(onConsumed('Sub'), { audit: 'reads', atSlave: 'write' }),
  POLLING_INFO: asQuery(onConsumed(...READ_ACTIONS)),
  // Sent by mqadmin exportPopRecord. It needs the cluster permission, because it affects all groups.
  POP_ROLLBACK: asChange(onCluster('Update')),
} satisfies RequestDeclarations

/** Handles queries about messages to pop, which take none (docs/protocol/requests.md#queries-about-pops). */
export function popQueryHandlers(broker: Broker, senders: SenderPermissions): HandlersByCode {
  const { popRequests, pops } = broker.feature(rocketmqModel)
  return {
    [RequestCode.PEEK_MESSAGE]: async (request) => {
      const result = await pops.peek(
        { ...queueOf(request), countMax: request.integer('maxMsgNums') },
        senders.callerOf(request),
      )
      const isFound = result.count > 0
      return {
        code: isFound ? ResponseCode.SUCCESS : ResponseCode.PULL_NOT_FOUND,
        remark: isFound ? 'FOUND' : 'NO_MESSAGE_IN_QUEUE',
        extFields: { popTime: '0', invisibleTime: '0', reviveQid: '0', restNum: String(result.restCount) },
        ...(isFound && { body: Buffer.concat(result.bodies) }),
      }
    },
    [RequestCode.POLLING_INFO]: (request) => {
      const queue = queueOf(request)
      pops.popper.check(queue)
      return { extFields: { pollingNum: String(popRequests.countOf(queue)) } }
    },
    // Nothing to do: RocketMQ moves check points from another format to the revive log, which TernMQ always uses.
    [RequestCode.POP_ROLLBACK]: () => ({}),
  }
}

function queueOf(request: Request): GroupQueue {
  return {
    group: request.text('consumerGroup'),
    topic: request.text('topic'),
    queueId: request.integer('queueId'),
  }
}
