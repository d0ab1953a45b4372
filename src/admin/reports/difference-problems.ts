import { USERS } from '../../protocol/catalogue/access-kinds.ts'
import { DISPUTES, parseDisputeKey } from '../../protocol/catalogue/disputes.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import { fetchClusterGroups, joinedLeaders } from '../topology/adoption/cluster-groups.ts'
import { titleOf } from '../topology/adoption/differences.ts'
import type { Problem } from './problem.ts'
import type { ReportingCluster } from './reporting-cluster.ts'
import { userProblems } from './user-problems.ts'

/** Reports unfinished work of `cluster upgrade`, and users that differ between servers. */
export async function differenceProblems(survey: ReportingCluster, choice: BrokerChoice): Promise<Problem[]> {
  if (choice.broker !== undefined) return []
  const clusters = new Set((await survey.selectedBrokers(choice)).map(({ cluster }) => cluster))
  const [ofUsers, ...ofClusters] = await Promise.all([
    userProblems(survey, choice),
    ...[...clusters].map((cluster) => problemsOf(survey, cluster)),
  ])
  const disputed = new Set(ofClusters.flat().map(({ user }) => user))
  return [...ofClusters.flat(), ...ofUsers.filter(({ user }) => !disputed.has(user))]
}

async function problemsOf(survey: ReportingCluster, cluster: string): Promise<Problem[]> {
  const census = await fetchClusterGroups(survey, cluster)
  const joined = joinedLeaders(census)
  if (!joined[0]) return []
  const outside = [...census.leaders.values()].filter(
    (leader) => leader.status.isCleared && !joined.includes(leader),
  )
  return [
    ...outside.map(
      ({ status: { group, isJoined } }): Problem => ({
        severity: 'warning',
        kind: 'outsideCatalogue',
        broker: group,
        finding: `${group} ${isJoined ? 'has another catalogue than' : 'is outside the catalogue of'} its cluster, so it can miss changes.`,
        command: ternmqCommand('cluster', 'upgrade', '--dry-run'),
      }),
    ),
    ...[...(await joined[0].all(DISPUTES))].map(
      ([id, { groups }]): Problem => ({
        severity: 'warning',
        kind: 'disputed',
        broker: groups[0],
        user: parseDisputeKey(id)[0] === USERS.name ? parseDisputeKey(id)[1] : undefined,
        finding: `The ${titleOf(id)} differs on ${groups.join(', ')}, and cannot be changed until you choose a version.`,
        command: ternmqCommand('cluster', 'resolve', ...parseDisputeKey(id).filter(Boolean)),
      }),
    ),
  ]
}
