import { endpointText } from '../../base/written/address.ts'
import { MAJORITY_LOST_ADVICE } from '../../protocol/body/replication-status.ts'
import { isRoutine } from '../../replication/raft/leader-fitness.ts'
import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import type { MemberBroker } from './member-broker.ts'

export const REMOVED_STORE_TEXT =
  'its store was removed from the group. Stop it, or start it with an empty folder to let it join again'

/**
 * Whether a store was removed from its group. Absence from the member list is no proof: a new member can get entries
 * before the leader's next report, and its own list is only as new as those entries.
 */
export function isRemovedStore(
  { last, node, roster }: Pick<MemberReport, 'last' | 'node' | 'roster'>,
  leader: Pick<MemberReport, 'last' | 'roster'> | undefined,
): boolean {
  if ((leader?.roster ?? roster).removed.includes(node)) return true
  if (!leader || last.index === 0 || leader.last.index <= last.index) return false
  return leader.roster.seats.every((member) => member.node !== node)
}

/** What is wrong with a member whose store is open, and what to do. Empty if nothing is. */
export function memberProblem(member: MemberBroker | undefined, isRemoved: boolean): string {
  if (!member) return ''
  if (member.divergence)
    return `its log has diverged from that of its group at offset ${member.divergence.logOffset}, so the group may lack messages that were acknowledged. To keep them in a file and let it copy the group again, run: ternmq broker rebuild ${endpointText(member.broker.settings.advertised)}`
  if (member.damage !== undefined)
    return `its store is damaged: ${member.damage}. Start the other members: it votes again when they have all that it may have lost. ${MAJORITY_LOST_ADVICE}`
  if (isRemoved) return REMOVED_STORE_TEXT
  const disagreement = member.node?.disagreement
  if (disagreement !== undefined) return disagreement
  if (member.node?.isInDoubt)
    return 'it may have lost messages that it had confirmed, by a power loss or damage. It votes again when it reaches a leader, or all other members'
  const { handicap } = member.fitness
  return handicap && !isRoutine(handicap) ? handicap.text : ''
}
