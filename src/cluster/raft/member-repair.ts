import type { Host } from '../../base/host.ts'
import type { ReplicaCalls } from '../../replication/calls/replica-calls.ts'
import type { CopyLimit } from '../../replication/copy-limit.ts'
import type { LeaderFitness } from '../../replication/raft/leader-fitness.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { RaftNode } from '../../replication/raft/raft-node.ts'
import { LogRepairer } from '../../replication/repair/log-repairer.ts'
import { RangeService } from '../../replication/repair/range-service.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import { raftPeersOf } from './raft-peers.ts'

/** How long a leader with missing data keeps leading, because most repairs are faster than a handover. */
const LEADER_PATIENCE_MS = 2000

interface MemberRepairParts {
  readonly host: Host
  readonly config: ClusterSettings
  readonly store: MessageStore
  readonly calls: ReplicaCalls
  readonly copyLimit: CopyLimit
  readonly fitness: LeaderFitness
  readonly peers: ReadonlyMap<string, Peer>
  readonly node: () => RaftNode | undefined
  readonly isDiverged: () => boolean
  readonly isInGroup: () => boolean
  readonly isCompacted: (topic: string) => boolean
}

/** Lets a member repair its log from the others, and the others from it. Called before its store opens. */
export function repairerOfMember(parts: MemberRepairParts): LogRepairer {
  const { calls, config, fitness, host, isInGroup, node, peers, store } = parts
  const { damage } = store
  const others = (): string[] => {
    const seated = node()?.roster.seats.map(({ name }) => name) ?? []
    return [...new Set(seated.length > 0 ? seated : raftPeersOf(config).keys())].filter(
      (name) => name !== config.dLegerSelfId,
    )
  }
  damage.hasReplicas = () => isInGroup() && others().length > 0
  fitness.add(() => {
    const isPatient =
      node()?.leadership &&
      !damage.blocksMasterRole &&
      Math.max(damage.waitingMs, repairer.segments.waitingMs) < LEADER_PATIENCE_MS
    const text = isPatient ? undefined : damage.problem
    return text === undefined ? undefined : { kind: 'incomplete', text }
  })
  new RangeService({ store, calls, isDiverged: parts.isDiverged })
  const isEmpty = (name: string): boolean => {
    const report = peers.get(name)?.report
    return report?.standing === 'new' && report.logEnd === 0
  }
  const repairer = new LogRepairer({
    ...{ host, store, calls, copyLimit: parts.copyLimit, isCompacted: parts.isCompacted },
    othersThan: (answered) =>
      others()
        .filter((name) => !answered.includes(name) && !isEmpty(name))
        .join(' or ') || undefined,
    waitsForAbsent: () => config.waitForAbsentReplicas,
  })
  return repairer
}
