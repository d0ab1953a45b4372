import type { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { Call } from '../call.ts'
import { TransactionResolution, TransactionSource } from '../codec/generated/definition.ts'
import type { EndTransactionRequest } from '../codec/generated/service.ts'
import { topicOf } from '../names.ts'
import { OK } from '../status.ts'
import { StatusOnly } from '../stream-call.ts'
import { parseTransactionId } from './transaction-id.ts'

/** Handles EndTransaction. Without a resolution, the state is still unknown, and the producer gets another check. */
export function endTransaction(broker: Broker, request: EndTransactionRequest, call: Call): void {
  const { transactions } = broker.feature(rocketmqModel)
  const { resolution, source, transactionId } = request
  const group = topicOf(request.topic)
  const { physicalOffset, queueOffset } = parseTransactionId(transactionId)
  const done = (error: MqError | undefined): void =>
    error ? call.refuse(error) : call.respond(StatusOnly, { status: OK })
  const isCommit = resolution === TransactionResolution.COMMIT
  if (!isCommit && resolution !== TransactionResolution.ROLLBACK) {
    done(undefined)
    return
  }
  // The Go client sets no source when it responds to a check.
  const isFromCheck = source !== TransactionSource.SOURCE_CLIENT
  const ending = isCommit ? 'COMMITTED' : 'ROLLED_BACK'
  transactions.end({ group, physicalOffset, queueOffset, ending, isFromCheck }, done)
}
