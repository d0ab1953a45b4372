import type { Competitor } from './competitor.ts'
import { MasterReplication, type MasterStart } from './master-replication.ts'
import type { ReplicationParts } from './replication-parts.ts'
import { SlaveReplication } from './slave-replication.ts'
import { StandbyReplication } from './standby-replication.ts'

/** The replication of a broker in each of its possible roles. */
export type BrokerReplication = MasterReplication | SlaveReplication | StandbyReplication

/**
 * Creates a broker's replication. It must exist before the store opens, as it decides which messages are confirmed.
 * @param start the results of the startup checks
 */
export function makeReplication(
  parts: ReplicationParts,
  { competitor, ...start }: MasterStart & { readonly competitor: Competitor | undefined },
): BrokerReplication {
  // Reset this, because the broker may have been a slave that copied its master's users until now.
  if (parts.users) parts.users.isCopy = false
  if (parts.config.brokerRole === 'SLAVE') return new SlaveReplication(parts)
  parts.store.damage.hasReplicas = () => parts.note.hasCopies
  return competitor === undefined
    ? new MasterReplication(parts, start)
    : new StandbyReplication(parts, competitor)
}
