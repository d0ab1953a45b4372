import type { MemberBroker } from './member-broker.ts'

/** What is wrong with a member whose store is open, and what to do. Empty if nothing is. */
export function memberProblem(
  member: MemberBroker | undefined,
  { isRemoved, raftDir }: { readonly isRemoved: boolean; readonly raftDir: string },
): string {
  if (!member) return ''
  if (member.damage !== undefined)
    return (
      `its store is damaged: ${member.damage}. It copies the group again as soon as the others have a leader. ` +
      `If they never will, stop all members, delete ${raftDir} in the best store, and empty the others`
    )
  if (isRemoved)
    return 'its store was removed from the group. Stop it, or start it with an empty folder to let it join again'
  if (member.node?.isInDoubt)
    return 'it may have lost messages that it had confirmed, by a power loss or damage. It votes again when it reaches a leader, or all other members'
  return member.node?.report.isFull ? `it cannot store messages: ${member.broker.refusal}` : ''
}
