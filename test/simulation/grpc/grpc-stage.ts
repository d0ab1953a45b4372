import type { Clock } from '#ternmq/base/host.ts'
import type { ClusterLedger } from '../cluster/cluster-ledger.ts'
import type { Notes } from '../schedule-kind.ts'
import type { LinkStage } from './grpc-link.ts'
import type { ReceiptLedger } from './receipt-ledger.ts'

/** The invisible time of all receives. */
export const INVISIBLE_MS = 3000

/** State shared by all programs. */
export interface GrpcStage extends Notes, LinkStage {
  readonly ledger: ClusterLedger
  readonly receipts: ReceiptLedger
  readonly clock: Clock
  /** The wall clock of the brokers. */
  readonly brokerMs: () => number
  /** See `Servers`. */
  readonly hasLost: () => boolean
  isSending: boolean
  isCalm: boolean
  /** The first error of a program. It ends the schedule. */
  failure: unknown
}

/** Lets an error of a task end the schedule. */
export function watch(stage: GrpcStage, task: Promise<unknown>): Promise<void> {
  return task.then(
    () => undefined,
    (error) => {
      stage.failure ??= error
    },
  )
}
