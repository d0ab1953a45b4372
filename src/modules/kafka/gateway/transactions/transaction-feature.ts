import type { Feature } from '../call.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { addOffsetsToTxn, addPartitionsToTxn } from './add-to-transaction.ts'
import { txnOffsetCommit } from './commit-offsets.ts'
import { Coordinator } from './coordinator.ts'
import { describeProducers } from './describe-producers.ts'
import { endTxn } from './end-transaction.ts'
import { initProducerId } from './init-producer-id.ts'
import { describeTransactions, listTransactions } from './list-transactions.ts'
import { servePassedOffsets } from './passed-offsets.ts'
import type { StuckProducers } from './stuck-producers.ts'

/** Producer ids and transactions. */
export function transactionFeature(
  parts: GatewayParts,
  groups: GroupCoordinator,
  stuck: StuckProducers,
): Feature {
  const coordinator = new Coordinator(parts)
  const stopServing = servePassedOffsets(parts, coordinator)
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
