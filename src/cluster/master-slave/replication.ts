import type { Competitor } from './competitor.ts'
import { MasterReplication, type MasterStart } from './master-replication.ts'
import type { ReplicationParts } from './replication-parts.ts'
import { SlaveReplication } from './slave-replication.ts'
import { StandbyReplication } from './standby-replication.ts'

/** What a broker does in its group. */
export type BrokerReplication = MasterReplication | SlaveReplication | StandbyReplication

/**
 * Creates the replication of a broker. It must exist before the store opens, as it decides which
 * messages are confirmed.
 * @param start what was found out before
 */
export function makeReplication(
  parts: ReplicationParts,
  { competitor, ...start }: MasterStart & { readonly competitor: Competitor | undefined },
): BrokerReplication {
  // as a slave, the broker may have copied those of its master until now
  if (parts.users) parts.users.isCopy = false
  if (parts.config.brokerRole === 'SLAVE') return new SlaveReplication(parts)
  parts.store.damage.hasReplicas = () => parts.note.hasCopies
  return competitor === undefined
    ? new MasterReplication(parts, start)
    : new StandbyReplication(parts, competitor)
}
