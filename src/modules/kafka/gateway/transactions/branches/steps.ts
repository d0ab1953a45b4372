import type { LeaderParts } from '../../kafka-parts.ts'

/** The steps of a transaction with branches, in order, for debug logs. `asking` occurs only after a long wait. */
type TransactionStep =
  | 'extended'
  | 'recorded'
  | 'preparing'
  | 'prepare-stored'
  | 'accepted'
  | 'prepared'
  | 'voted'
  | 'decided'
  | 'decision-durable'
  | 'ended'
  | 'end-durable'
  | 'settled'
  | 'asking'

export function logTransactionStep(
  { log }: LeaderParts,
  transactionalId: string,
  step: TransactionStep,
): void {
  log.debug({ transactionalId, step }, 'Kafka transaction step')
}
