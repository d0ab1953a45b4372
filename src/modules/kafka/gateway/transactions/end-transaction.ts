import type { TransactionState } from '../../model/transaction-state.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import { defineApi, type RequestOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { bool, int16, int32, struct } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import {
  fencedByVersion,
  fencedProducerRefusal,
  producerFields,
  type TransactionCoordinator,
} from './coordinator.ts'
import { minCopiesOf } from './transaction-copies.ts'

export const EndTxn = defineApi({
  key: 26,
  name: 'EndTxn',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 3,
  request: struct({ ...producerFields, isCommit: bool }),
  response: struct({ throttleTimeMs: int32, errorCode: int16 }),
})

/** Handles EndTxn. It responds once the log has the decision and markers; branches can get theirs later. */
export function endTxn(parts: GatewayParts, coordinator: TransactionCoordinator): AnyHandler {
  const { participants } = coordinator
  const decide = async (known: TransactionState, isCommit: boolean, call: KafkaCaller): Promise<void> => {
    if (!isCommit) coordinator.checkPromisedSlaves(known)
    if (!isCommit && known.status === 'empty') return
    checkEnd(known, isCommit)
    if (isCommit && parts.state.producerTransactions.lacksRecords(known))
      await coordinator.abort(known, 'aborted', call)
    const state = { ...known, minCopies: minCopiesOf(parts, known) }
    if (!isCommit || state.participants.length === 0)
      await parts.state.producerTransactions.end(state, isCommit)
    else {
      const cause = await participants.commit(state)
      if (cause) await coordinator.abort(state, cause, call)
    }
  }
  const end = async (
    known: TransactionState | undefined,
    request: RequestOf<typeof EndTxn>,
    call: KafkaCaller,
  ): Promise<object> => {
    const { isCommit } = request
    if (known && coordinator.isRetired(known, request)) {
      // Refuse an abort only for librdkafka, which then asks for a new producer id. Java's client would fail for good.
      if (!isCommit && !isLibrdkafka(call.connection)) return {}
      // Fence the producer, so it does not retry: after data loss, the stored commit may be of an earlier transaction.
      if (isCommit && known.status === 'committed') throw fencedProducerRefusal()
    }
    const state = coordinator.requireCurrentProducer(known, request, call)
    coordinator.refuseOvertaken('end', request, call)
    await decide(state, isCommit, call)
    return {}
  }
  return defineHandler({
    api: EndTxn,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) =>
      coordinator.withId(
        request.transactionalId,
        call,
        (state) => end(state, request, call),
        request.isCommit ? 'commit' : 'content',
      ),
    refuse: (_, { errorCode }, caller) => ({ errorCode: fencedByVersion(errorCode, caller, 2) }),
  })
}

/**
 * Checks that EndTxn ends an open transaction, or repeats the decision that ended it.
 * @throws Refusal
 */
function checkEnd(state: TransactionState, isCommit: boolean): void {
  const status = isCommit ? 'committed' : 'aborted'
  if (state.status === 'open' || state.status === status) return
  throw new Refusal(
    ErrorCode.INVALID_TXN_STATE,
    `the transaction cannot be ${status}, because it is ${state.status}`,
  )
}
