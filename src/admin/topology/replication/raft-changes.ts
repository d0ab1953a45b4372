import { isInRaftConfig, type RaftStatus } from '../../../protocol/body/replication-status.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { awaitChange } from '../../cluster/awaited-change.ts'
import { statusAt } from '../../cluster/refused-brokers.ts'
import type { VerbContext } from '../../verb.ts'

/**
 * Makes the member at an address the leader of its group, and waits until it accepts messages.
 * @throws ClientError with the reason of the group, or timeout
 */
export async function transferLeader(context: VerbContext, address: string, name: string): Promise<void> {
  await context.cluster.broker(address, RequestCode.TERN_TRANSFER_LEADER, { name })
  const isLeader = async (): Promise<boolean> => {
    const status = await statusAt(context.cluster, address)
    return status?.raft?.leader === name && status.role !== 'SLAVE'
  }
  await awaitChange(context, isLeader, `${name} has not become the leader`)
}

/**
 * Removes a Raft member, and waits until the group has applied the removal.
 * @param address a member that stays
 * @returns the group without the removed member
 * @throws ClientError with the group's reason, or timeout
 */
export async function removeMember(context: VerbContext, address: string, name: string): Promise<RaftStatus> {
  await context.cluster.broker(address, RequestCode.TERN_REMOVE_MEMBER, { name })
  const groupWithout = async (): Promise<RaftStatus | undefined> => {
    const group = (await statusAt(context.cluster, address))?.raft
    return group?.members.some((member) => member.name === name && isInRaftConfig(member)) ? undefined : group
  }
  return awaitChange(context, groupWithout, `${name} has not been removed`)
}
