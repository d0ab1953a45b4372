import type { NodeChange } from '../engine/engine.ts'
import type { MemberReport } from '../links/member-report.ts'
import { type Roster, type RosterMember, votersOf } from '../log/roster.ts'

const REMOVED_MAX = 16

/** A change of the members, for one entry. */
export interface RosterChange {
  readonly change: NodeChange
  readonly roster: Roster
  /** For the log. */
  readonly text: string
}

/** A running member of the group, which may have no seat. */
export interface Present {
  readonly name: string
  readonly address: string
  readonly report: Pick<MemberReport, 'node' | 'last'>
}

/**
 * Returns the next step that makes the roster match the running members. One with an empty store becomes a
 * learner, then a voter, and only then takes the place of an earlier store of its name.
 * @param present includes the leader
 * @param hasCaughtUp whether a node has about all entries
 */
export function nextChange(
  roster: Roster,
  present: readonly Present[],
  hasCaughtUp: (node: number) => boolean,
): RosterChange | undefined {
  const { seats } = roster
  const replaced = seats.find((member, index) =>
    seats.slice(index + 1).some(({ isVoter, name }) => name === member.name && (isVoter || !member.isVoter)),
  )
  if (replaced)
    return { ...removal(roster, replaced), text: `the former store of ${replaced.name} has left the group` }
  const ready = seats.find(({ isVoter, node }) => !isVoter && hasCaughtUp(node))
  if (ready)
    return withMember(roster, { ...ready, isVoter: true }, `${ready.name} has caught up, and votes now`)
  for (const { address, name, report } of present) {
    const member = seats.find(({ node }) => node === report.node)
    if (member?.name === name && member.address !== address)
      return withMember(roster, { ...member, address }, `${name} is at ${address} now`)
    if (!member && report.last.index === 0 && !roster.removed.includes(report.node))
      return withMember(
        roster,
        { name, node: report.node, address, isVoter: false },
        `${name} joins the group, and copies its messages`,
      )
  }
  return undefined
}

export function removal(roster: Roster, { name, node }: RosterMember): RosterChange {
  const seats = roster.seats.filter((member) => member.node !== node)
  return {
    change: { kind: 'remove', node },
    roster: { ...roster, seats, removed: [...roster.removed, node].slice(-REMOVED_MAX) },
    text: `${name} is removed from the group`,
  }
}

function withMember(roster: Roster, member: RosterMember, text: string): RosterChange {
  const { isVoter, node } = member
  const isNew = roster.seats.every((each) => each.node !== node)
  const seats = isNew
    ? [...roster.seats, member]
    : roster.seats.map((each) => (each.node === node ? member : each))
  const isFormed = votersOf({ ...roster, seats }).length >= roster.votersAwaited
  return {
    change: { kind: isVoter ? 'addVoter' : 'addLearner', node },
    roster: { ...roster, seats, votersAwaited: isFormed ? 0 : roster.votersAwaited },
    text,
  }
}
