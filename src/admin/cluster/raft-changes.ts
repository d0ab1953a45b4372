import { ClientError } from '../../client/client-error.ts'
import { hasSeat, type RaftStatus } from '../../protocol/body/replication-status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { pause, type VerbContext } from '../verb.ts'
import { statusAt } from './refused-brokers.ts'

const POLL_MS = 100

/** How long a change may take. A new leader may have to open a large store first. */
const CHANGE_MS_MAX = 30_000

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
  await until(context, isLeader, `${name} has not become the leader`)
}

/**
 * Removes a member, and waits until its group has done that.
 * @param address of a member that stays
 * @returns the group without it
 * @throws ClientError with the reason of the group, or timeout
 */
export async function removeMember(context: VerbContext, address: string, name: string): Promise<RaftStatus> {
  await context.cluster.broker(address, RequestCode.TERN_REMOVE_MEMBER, { name })
  const groupWithout = async (): Promise<RaftStatus | undefined> => {
    const group = (await statusAt(context.cluster, address))?.raft
    return group?.members.some((member) => member.name === name && hasSeat(member)) ? undefined : group
  }
  return until(context, groupWithout, `${name} has not been removed`)
}

async function until<Result>(
  context: VerbContext,
  look: () => Promise<Result | undefined | false>,
  failure: string,
): Promise<Result> {
  const { clock, signal } = context
  const untilMs = clock.monoMs() + CHANGE_MS_MAX
  for (;;) {
    const result = await look()
    if (result) return result
    if (clock.monoMs() > untilMs)
      throw new ClientError(
        'timeout',
        `${failure} within ${CHANGE_MS_MAX / 1000} s. That may still happen: check the members with ternmq broker replication.`,
      )
    await pause(context, POLL_MS)
    signal.throwIfAborted()
  }
}
