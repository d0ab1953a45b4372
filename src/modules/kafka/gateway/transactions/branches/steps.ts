import type { LeaderParts } from '../../kafka-parts.ts'

/** The steps of a transaction with branches, in their order. Only a branch that waits for long is `asking`. */
type Step =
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

export function noteStep({ log }: LeaderParts, transactionalId: string, step: Step): void {
  log.debug({ transactionalId, step }, 'Kafka transaction step')
}
