import type { Broker } from '../broker/broker.ts'
import type { ReplicationStatus } from '../protocol/body/replication-status.ts'

/**
 * A member knows how many bytes it lacks, but not their age. This is more than the largest message, which can be
 * on its way to a member that is in sync.
 */
const LAG_BYTES_MAX = 16 * 1024 * 1024

/**
 * Why the group of a broker could not do without one of the others. Undefined for a broker that accepts messages
 * itself and lacks none, and for a copy that is in sync.
 */
export function syncProblem(status: ReplicationStatus | undefined): string | undefined {
  if (status?.role !== 'SLAVE') return (!status?.self.isInSync && status?.self.problem) || undefined
  const { raft, self } = status
  if (!raft) return self.isInSync ? undefined : self.problem || 'this slave does not copy a master'
  if (!raft.members.some(({ name, role }) => name === raft.name && role === 'FOLLOWER'))
    return 'this member copies the log, and does not vote yet'
  return self.isInSync && self.lagBytes <= LAG_BYTES_MAX
    ? undefined
    : self.problem || 'this member is behind its leader'
}

/**
 * Why a replica could not serve its queues at once after a takeover. A load that fails does not count: it may fail at
 * all replicas, which still serve topics.
 */
export function loadProblem(broker: Broker | undefined): string | undefined {
  if (!broker?.role.isSlave || broker.queues.isLoaded || broker.queues.problem !== undefined) return undefined
  return 'this replica is still loading its queues'
}
