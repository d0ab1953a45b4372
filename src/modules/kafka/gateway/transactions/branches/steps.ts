import type { LeaderParts } from '../../kafka-parts.ts'

/** The steps of a transaction across broker groups, in order, for debug logs. `asking` follows only a long wait. */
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
