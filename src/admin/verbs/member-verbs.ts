import { ClientError } from '../../client/client-error.ts'
import type { RaftStatus } from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { type Cluster, isMaster } from '../cluster/cluster.ts'
import { statusAt } from '../cluster/refused-brokers.ts'
import { deletion } from '../deletion.ts'
import { required, requiredInteger, text } from '../option.ts'
import { countText } from '../output/rows.ts'
import { removeMember } from '../topology/replication/raft-changes.ts'
import { done, NothingDeletedError, type Verb, verb } from '../verb.ts'
import { recoverVerb } from './recover-verb.ts'

const removeMemberVerb = deletion('broker', 'remove-member', {
  about: 'remove a member from its Raft group, so that it no longer counts for the majority',
  options: {
    member: required('member', 'its dLegerSelfId, such as n2'),
    broker: text(
      'broker',
      'brokerName of the group, or host:port of a member (default: the only Raft group)',
    ),
  },
  positional: ['member'],
  destroys: ({ member }) => member,
  isLossless: true,
  effect: ({ member }) =>
    `This removes the member ${member} from its Raft group, so that it gets no more messages.`,
  async run(context, { broker, member }) {
    const { address, group, isCertain } = await findRaftGroup(context.cluster, { broker, member })
    // A removed member stays in the status for as long as its process runs.
    const members = group.members.filter(({ role }) => role !== 'REMOVED')
    if (!members.some(({ name }) => name === member)) {
      const names = members.map(({ name }) => name).join(', ')
      const text = `${group.group} has no member ${member}. Its members are: ${names}`
      if (isCertain) throw new NothingDeletedError('notFound', text)
      throw new ClientError('notFound', `${text}. A leader did not respond, so the member may still exist`)
    }
    const { voterCount } = await removeMember(context, address, member)
    const spare = voterCount - majorityOf(voterCount)
    const lines = [
      `${member} is no longer a member of ${group.group}. The group has ${countText(voterCount, 'voter')}, of which ${spare || 'none'} may fail.`,
      `Stop ${member} if it runs, and remove it from dLegerPeers of the others.`,
    ]
    return done(lines, { removed: member, voters: voterCount })
  },
})

const setReplicasVerb = verb('broker', 'set-replicas', {
  about: 'lower the number of replicas of a master, so that it no longer waits for slaves that are gone',
  options: {
    broker: required('broker', 'brokerName, or host:port of the master'),
    count: requiredInteger({ min: 1, max: 100 }, 'number of brokers that remain, including the master'),
  },
  positional: ['broker', 'count'],
  destroys: ({ broker }) => broker,
  isLossless: true,
  effect: ({ broker, count }) =>
    `Until a slave joins, ${broker} will confirm messages with at most ${countText(count, 'replica')}, and skip damaged ones that only absent slaves have.`,
  needs: 'Only TernMQ 0.12.0 and newer store this number',
  async run({ cluster }, { broker, count }) {
    const chosen = await cluster.selectedBrokers({ broker })
    const { address } = chosen.find(isMaster) ?? chosen[0] ?? { address: broker }
    if ((await statusAt(cluster, address))?.raft)
      throw new ClientError('refused', `${broker} is a Raft group. Use: ternmq broker remove-member`)
    await cluster.broker(address, RequestCode.TERN_SET_REPLICAS, { count })
    return done(
      `${broker} has ${countText(count, 'replica')} now. The number rises when a slave has caught up.`,
      {
        replicas: count,
      },
    )
  },
})

export const memberVerbs: readonly Verb[] = [removeMemberVerb, recoverVerb, setReplicasVerb]

/**
 * Finds the selected Raft group and the member to ask: the leader, if it is registered. `isCertain` is true if every
 * selected broker's leader or master responded.
 * @throws ClientError notFound, invalidParameter
 */
async function findRaftGroup(
  cluster: Cluster,
  { broker, member }: { readonly broker: string | undefined; readonly member: string },
): Promise<{ readonly address: string; readonly group: RaftStatus; readonly isCertain: boolean }> {
  const reports = await Promise.all(
    (await cluster.selectedBrokers({ broker })).map(async (each) => ({
      ...each,
      status: await statusAt(cluster, each.address),
    })),
  )
  const members = reports.flatMap(({ address, brokerName, status }) => {
    if (!status?.raft) return []
    // Ask the leader instead of the member to be removed, which does not always learn of its own removal.
    const stays = status.raft.name !== member || status.masterAddress === ''
    return [{ address: stays ? address : status.masterAddress, brokerName, group: status.raft }]
  })
  const [first] = members
  const names = [...new Set(members.map(({ brokerName }) => brokerName))]
  if (names.length > 1)
    throw new ClientError(
      'invalidParameter',
      `There are several Raft groups. Choose one with --broker: ${names.join(', ')}`,
    )
  const responding = new Set(
    reports.filter((each) => isMaster(each) && each.status).map((each) => each.brokerName),
  )
  if (first) return { ...first, isCertain: reports.every(({ brokerName }) => responding.has(brokerName)) }
  throw new ClientError(
    'notFound',
    `No member of a Raft group responds${broker === undefined ? '' : ` as ${broker}`}. ternmq broker replication shows the brokers. To remove a slave, stop it, and run: ternmq broker set-replicas`,
  )
}
