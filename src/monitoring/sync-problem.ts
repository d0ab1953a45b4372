import type { Broker } from '../broker/broker.ts'
import type { ReplicationStatus } from '../protocol/body/replication-status.ts'

/**
 * The lag above which a Raft member is out of sync. In bytes, because a member does not know the lag in time. Larger
 * than the largest message, which may still be in transit.
 */
const LAG_BYTES_MAX = 16 * 1024 * 1024

/** Returns why the next broker of this one's group must not be stopped yet. */
export function catchUpProblem(broker: Broker | undefined): string | undefined {
  return syncProblem(broker?.replication?.status()) ?? queueLoadingProblem(broker)
}

/**
 * Returns why this broker is not in sync with its group. Undefined for an in-sync replica, and for a master or leader
 * that lacks no messages.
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
 * Returns a reason if this replica is still loading its queues, and so could not serve them after a takeover. A failed
 * load is not reported: it may fail on all replicas, which still serve topics.
 */
export function queueLoadingProblem(broker: Broker | undefined): string | undefined {
  if (!broker?.role.isSlave || broker.queues.isLoaded || broker.queues.problem !== undefined) return undefined
  return 'this replica is still loading its queues'
}
