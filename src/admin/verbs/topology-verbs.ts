import type { BrokerChoice } from '../cluster/cluster.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { type ClusterTopology, topologiesOf } from '../reports/topologies.ts'
import { keeperDownProblem } from '../reports/topology-problems.ts'
import { groupStates, type MemberState, machineStates, memberTitle } from '../topology/catalogue/topology.ts'
import { JsonOnly, type Output, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const NO_CATALOGUE_TEXT = 'No running broker reports a catalogue to this user. See: ternmq broker summary'

const groupsVerb = verb('cluster', 'groups', {
  about: 'list the broker groups of the catalogue with their leaders, also those that are down',
  options: { cluster: brokerOptions.cluster },
  empty: NO_CATALOGUE_TEXT,
  api: { changes: false, rows: 'BrokerGroup' },
  mcp: { about: 'Broker groups with health, leader and keeper, also missing ones.', paging: 'skip' },
  run: (context, input) =>
    topologyTable(context, input, ['slots', 'members', 'applied'], (topology) =>
      groupStates(topology).map(({ applied, health, members, name, problem, slots, state, takesTopics }) => {
        const leader = members.find(({ isLeader }) => isLeader)
        return {
          ...{ broker: name, health, state, leader: leader?.address, machine: leader?.machine },
          ...{ members: members.length, up: runningMemberCount(members), applied: applied || undefined },
          slots: slots?.owned,
          isKeeper: new JsonOnly(name === topology.overview.keeper),
          takesTopics: new JsonOnly(takesTopics),
          problem: problem || undefined,
        }
      }),
    ),
})

const machinesVerb = verb('cluster', 'machines', {
  about: 'list the machines of the catalogue with their brokers, also those that are down',
  options: { cluster: brokerOptions.cluster },
  empty: NO_CATALOGUE_TEXT,
  api: { changes: false, rows: 'Machine' },
  mcp: { about: 'Machines with health and brokers, also missing ones.', paging: 'skip' },
  run: (context, input) =>
    topologyTable(context, input, ['brokers', 'zone'], (topology) =>
      machineStates(topology).map(({ health, members, name, state, zone }) => ({
        ...{
          machine: name,
          zone: zone || undefined,
          health,
          state,
          members: members.length,
          up: runningMemberCount(members),
        },
        leaders: members.filter(({ isLeader }) => isLeader).length,
        brokers: members.map(memberTitle).join(', '),
        problem: topology.machines.get(name)?.members.find(({ problem }) => problem !== '')?.problem,
      })),
    ),
})

const membersVerb = verb('cluster', 'members', {
  about: 'list the members of the broker groups with their machines and applied revisions',
  options: brokerOptions,
  empty: ({ broker }) =>
    broker ? `No catalogue has the group ${broker}. See: ternmq cluster groups` : NO_CATALOGUE_TEXT,
  api: { changes: false, rows: 'BrokerGroupMember' },
  mcp: { about: 'Members of broker groups with machine and applied revision.', paging: 'skip' },
  run: (context, input) =>
    topologyTable(context, input, ['address', 'applied'], (topology) =>
      groupStates(topology)
        .flatMap((group) => group.members)
        .map(({ address, applied, group, health, isLeader, machine, name, problem }) => ({
          ...{ broker: group, member: name || undefined, health, isLeader, machine, address, applied },
          problem: problem || undefined,
        })),
    ),
})

export const topologyVerbs: readonly Verb[] = [groupsVerb, machinesVerb, membersVerb]

async function topologyTable(
  context: VerbContext,
  where: BrokerChoice,
  spare: readonly string[],
  rowsOf: (topology: ClusterTopology) => Row[],
): Promise<Output> {
  const all = await topologiesOf(new ReportingCluster(context), where)
  const notes: string[] = []
  for (const { cluster, overview } of all)
    if (overview.problem) context.warn(keeperDownProblem(overview.keeper, overview.problem).finding)
    else notes.push(`${overview.keeper} keeps the catalogue of ${cluster}, at revision ${overview.revision}.`)
  const rows = all.flatMap((topology) => {
    const cluster = all.length > 1 ? topology.cluster : new JsonOnly(topology.cluster)
    return rowsOf(topology).map((row) => ({ cluster, ...row }))
  })
  return { ...table(rows, undefined, notes.length > 0 ? notes : undefined), spare }
}

function runningMemberCount(members: readonly MemberState[]): number {
  return members.filter(({ health }) => health === 'up').length
}
