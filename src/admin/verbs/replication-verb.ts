import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { unregisteredMembers } from '../cluster/refused-brokers.ts'
import { type GroupMember, missingCopies, replicationGroups } from '../cluster/replication-groups.ts'
import { type Row, table, type Value, type Verb, verb } from '../verb.ts'
import { choice } from './topic-verbs.ts'

const COLUMNS = [
  ...['broker', 'id', 'role', 'address', 'processId', 'maxOffset', 'behind', 'behindSeconds'],
  ...['isInSync', 'bytesPerSecond', 'problem'],
]

const replication = verb('broker', 'replication', {
  about: 'show masters and slaves, and how far each slave has copied its master',
  options: choice,
  mqadmin: {
    name: 'haStatus',
    flags: { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster', 'i,interval': '' },
  },
  async run({ cluster, clock }, input) {
    const registered = await cluster.chosen(input)
    const others = await unregisteredMembers(cluster, registered)
    const groups = await replicationGroups(cluster, clock, [...registered, ...others])
    const rows = groups.flatMap((group) => {
      const { brokerName, members } = group
      const inSync = members.filter(({ isInSync, role }) => role === 'SLAVE' && isInSync).length
      return members.map((member) => {
        const problem = member.problem || (member.role === 'SYNC_MASTER' ? missingCopies(group) : '')
        return { ...rowOf(brokerName, { ...member, problem }), inSync }
      })
    })
    const shown = {
      processId: { heading: 'pid' },
      maxOffset: { heading: 'log end' },
      behind: { heading: 'behind', text: (bytes: Value) => (bytes === undefined ? '' : `${bytes} B`) },
      behindSeconds: {
        heading: 'for',
        text: (seconds: Value) => (seconds === undefined ? '' : `${seconds} s`),
      },
      isInSync: { heading: 'in sync' },
      bytesPerSecond: { heading: 'B/s' },
      problem: { heading: 'problem', text: (problem: Value) => partsOfProblem(String(problem ?? '')).reason },
    }
    return { ...table(rows, COLUMNS, adviceOf(rows)), shown }
  },
})

export const replicationVerbs: readonly Verb[] = [replication]

/** The problems of these rows that say what to do. That is too long for a column. */
function adviceOf(rows: readonly Row[]): string | undefined {
  const lines = rows.flatMap(({ address, problem }) => {
    const text = String(problem ?? '')
    return partsOfProblem(text).advice === undefined ? [] : [`At ${address}, ${text}`]
  })
  return lines.length === 0 ? undefined : lines.join('\n')
}

function rowOf(broker: string, member: GroupMember): Row {
  // such a master refuses clients as a slave does, but copies nothing
  const isRefused = member.role === 'SLAVE' && member.brokerId === MASTER_ID
  const lagMs = isRefused ? undefined : member.lagMs
  return {
    broker,
    id: member.brokerId,
    role: isRefused ? 'REFUSED_MASTER' : member.role,
    address: member.address,
    processId: member.processId,
    maxOffset: member.logEnd,
    behind: isRefused ? undefined : member.lagBytes,
    behindSeconds: lagMs === undefined ? undefined : Math.round(lagMs / 100) / 10,
    isInSync: member.isInSync,
    bytesPerSecond: member.bytesPerSecond,
    problem: member.problem,
    // names of the first release
    ...(member.role === 'SLAVE' && !isRefused && { replica: member.address, ackOffset: member.logEnd }),
  }
}
