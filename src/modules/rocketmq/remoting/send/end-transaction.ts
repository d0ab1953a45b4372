import { asChange, asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster, toEndTransaction } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { HandlersByCode, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { parseOffsetMessageId } from '../../../../protocol/message/message-id.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import type { FastHandler } from '../../../../remoting/request-dispatcher.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { EndRequest } from '../../model/transaction/half-messages.ts'
import type { EndDone } from '../../model/transaction/transactions.ts'

export const endTransactionRequests = {
  END_TRANSACTION: asTraffic(toEndTransaction, { atSlave: 'change' }),
  RESUME_CHECK_HALF_MESSAGE: asChange(onCluster('Update')),
} satisfies RequestDeclarations

/** Requests of producers that end transactions (docs/protocol/requests.md#end-a-transaction). */
export function endTransactionHandlers(broker: Broker): Readonly<Record<number, FastHandler>> {
  const { transactions } = broker.feature(rocketmqModel)
  return {
    [RequestCode.END_TRANSACTION]: (connection, header) => {
      const { isOneway, opaque } = header
      const end = endRequestOf(header)
      const done: EndDone = (error) => {
        if (!isOneway)
          connection.respond(opaque, error ? { code: responseCodeOf(error.kind), remark: error.message } : {})
        connection.onWaitEnd()
      }
      connection.onWaitStart()
      try {
        // If the state is unknown, the broker checks again later. Respond anyway: RocketMQ does not, leaving Go clients
        // waiting.
        if (end) transactions.end(end, done)
        else done(undefined)
      } catch (error) {
        connection.onWaitEnd()
        throw error
      }
    },
  }
}

/** Requests of admins that resume the checks of parked transactions. */
export function transactionHandlers(broker: Broker): HandlersByCode {
  const { transactions } = broker.feature(rocketmqModel)
  return {
    [RequestCode.RESUME_CHECK_HALF_MESSAGE]: (request) => {
      const { offset } = parseOffsetMessageId(request.text('msgId'))
      return responseAfter((done) => transactions.resume(offset, done))
    },
  }
}

/**
 * Parses an END_TRANSACTION request. Undefined if the producer does not know the state yet.
 * @throws MqError invalidParameter
 */
function endRequestOf(header: HeaderScan): EndRequest | undefined {
  const state = header.requiredInteger('commitOrRollback')
  if (state === 0) return undefined
  if (state !== MessageSysFlag.TRANSACTION_COMMIT && state !== MessageSysFlag.TRANSACTION_ROLLBACK)
    throw new MqError('invalidParameter', `commitOrRollback must be 0, 8 or 12, got ${state}`)
  return {
    group: header.requiredText('producerGroup'),
    physicalOffset: header.requiredInteger('commitLogOffset'),
    queueOffset: header.requiredInteger('tranStateTableOffset'),
    ending: state === MessageSysFlag.TRANSACTION_COMMIT ? 'COMMITTED' : 'ROLLED_BACK',
    isFromCheck: header.optionalBoolean('fromTransactionCheck') ?? false,
  }
}

/** Returns an empty response once the change is stored in the log. */
function responseAfter(request: (done: EndDone) => void): Promise<Response> {
  return new Promise((resolve, reject) => {
    request((error) => {
      if (error) reject(error)
      else resolve({})
    })
  })
}
