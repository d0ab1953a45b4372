import type { Broker } from '../../broker/broker.ts'
import { AwaitsRepair } from '../../store/commit-log/log-damage.ts'
import type { Competitor } from '../master-slave/competitor.ts'
import type { MasterSearch } from './master-search.ts'

/**
 * Starts a broker whose store is open, unless it is a master that lacks messages.
 * @param isEndSettled whether slaves or an operator have just confirmed the log end
 * @returns undefined if it has started. Otherwise it must be closed and restarted: `held` until its slaves have
 * repaired its log, or as a standby for a competitor
 */
export async function beginWork(
  broker: Broker,
  search: MasterSearch | undefined,
  isEndSettled: boolean,
): Promise<Competitor | 'held' | undefined> {
  const { damage, log } = broker.store
  search?.doubtCatchUp(broker)
  if (isEndSettled && damage.isEndOpen) {
    damage.isEndOpen = false
    damage.tryToSave()
  }
  const ahead = search?.slaveAhead(log.end)
  if (ahead) {
    const isDamage = damage.isEndOpen || (damage.hasReplicas() && search?.wasKilled)
    if (isEndSettled || !isDamage || search?.slaveAhead(Number.POSITIVE_INFINITY)) return ahead
    damage.isEndOpen = true
  }
  if (!broker.role.isSlave && (damage.blocksMasterRole || damage.isEndInDoubt)) return 'held'
  await search?.takeQueueEnds(broker)
  try {
    broker.lifecycle.begin()
    return undefined
  } catch (error) {
    if (!(error instanceof AwaitsRepair)) throw error
    broker.history.interrupted()
    damage.requireRepair()
    return 'held'
  }
}
