import { FIRST_VERSIONS, programOf, programsSince } from '../../base/release.ts'
import { isRocketmq } from '../model/group-features.ts'
import type { ReplicaStatus, ReplicationStatus } from './replication-status.ts'

/** Fields of TERN_RAISE_FEATURE_LEVEL. */
export interface UpgradeRequest {
  readonly level: number
  /** Whether slaves that are not connected count as removed. Raft members always count. */
  readonly ignoresAbsent: boolean
  /** Whether to enable only the features that are stored in tables, so that RocketMQ slaves can stay. */
  readonly isForTables?: boolean
}

/**
 * Returns why a broker group cannot go to a feature level, with what to do for each replica.
 * @param status the status of the group's master or leader
 */
export function upgradeObstacles(
  status: ReplicationStatus,
  { ignoresAbsent, isForTables, level }: UpgradeRequest,
): string[] {
  const { formerReplicas = [], raft, self, slaves } = status
  const outdated = (who: string, { release }: ReplicaStatus): string[] =>
    release && release.level < level && !(isForTables && isRocketmq(release))
      ? [`${who} runs ${programOf(release)}. Replace it with ${programsSince(FIRST_VERSIONS[level])}`]
      : []
  if (raft)
    return raft.members.flatMap((member) => {
      const { name, problem, role } = member
      if (role === 'REMOVED') return []
      if (role !== 'DOWN' && role !== 'FAULTY') return outdated(`member ${name}`, member)
      return [
        `member ${name} cannot be checked: ${problem}. If it is gone, run: ternmq broker remove-member ${name}`,
      ]
    })
  const connected = slaves.filter(({ problem }) => problem === '')
  const known = new Set([...slaves.map(({ address }) => address), ...formerReplicas])
  for (const { address } of [self, ...connected]) known.delete(address)
  return [
    ...outdated(`master ${self.address}`, self),
    ...connected.flatMap((slave) => outdated(`slave ${slave.address}`, slave)),
    ...(ignoresAbsent ? [] : [...known]).map(
      (address) =>
        `replica ${address} cannot be checked, because it does not copy the master as a TernMQ slave. If it runs, ternmq broker replication shows why. If it is gone, add --ignore-absent`,
    ),
  ]
}
