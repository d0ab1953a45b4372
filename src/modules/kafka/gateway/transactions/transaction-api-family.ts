import type { ApiFamily } from '../call.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { addOffsetsToTxn, addPartitionsToTxn } from './add-to-transaction.ts'
import { txnOffsetCommit } from './commit-offsets.ts'
import { TransactionCoordinator } from './coordinator.ts'
import { describeProducers } from './describe-producers.ts'
import { endTxn } from './end-transaction.ts'
import { serveForwardedOffsets } from './forwarded-offsets.ts'
import { initProducerId } from './init-producer-id.ts'
import { describeTransactions, listTransactions } from './list-transactions.ts'
import type { StuckProducers } from './stuck-producers.ts'

/** Creates the handlers for producer ids and transactions. */
export function transactionApiFamily(
  parts: GatewayParts,
  groups: GroupCoordinator,
  stuck: StuckProducers,
): ApiFamily {
  const coordinator = new TransactionCoordinator(parts)
  const stopServing = serveForwardedOffsets(parts, coordinator)
  return {
    handlers: [
      initProducerId(parts, coordinator),
      addPartitionsToTxn(parts, coordinator),
      addOffsetsToTxn(parts, coordinator, stuck),
      txnOffsetCommit(parts, coordinator, groups),
      endTxn(parts, coordinator),
      describeProducers(parts),
      describeTransactions(parts),
      listTransactions(parts),
    ],
    connectionClosed: (connection) => {
      stuck.forget(connection)
      coordinator.limit.connectionClosed(connection)
    },
    stop: () => {
      stopServing()
      coordinator.limit.stop()
    },
  }
}
