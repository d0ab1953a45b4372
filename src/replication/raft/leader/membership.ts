import type { NodeChange } from '../engine/engine.ts'
import type { MemberReport } from '../links/member-report.ts'
import { type Roster, type RosterMember, votersOf } from '../log/roster.ts'

const REMOVED_NODES_MAX = 16

/** A membership change, with the resulting roster, for one Raft entry. */
export interface RosterChange {
  readonly change: NodeChange
  readonly roster: Roster
  /** Describes the change in the diagnostic log. */
  readonly text: string
}

/** A running member of the group, which may not be in the roster yet. */
export interface ConnectedMember {
  readonly name: string
  readonly address: string
  readonly report: Pick<MemberReport, 'node' | 'last'>
}

/**
 * Returns the next change that makes the roster match the running members. A member with an empty store becomes a
 * learner, then a voter, and only then replaces an earlier store of the same name.
 * @param present includes the leader
 * @param hasCaughtUp whether a node has nearly all entries
 */
export function nextRosterChange(
  roster: Roster,
  present: readonly ConnectedMember[],
  hasCaughtUp: (node: number) => boolean,
): RosterChange | undefined {
  const { seats } = roster
  const replaced = seats.find((member, index) =>
    seats.slice(index + 1).some(({ isVoter, name }) => name === member.name && (isVoter || !member.isVoter)),
  )
  if (replaced)
    return {
      ...removalChange(roster, replaced),
      text: `the former store of ${replaced.name} has left the group`,
    }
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

export function removalChange(roster: Roster, { name, node }: RosterMember): RosterChange {
  const seats = roster.seats.filter((member) => member.node !== node)
  return {
    change: { kind: 'remove', node },
    roster: { ...roster, seats, removed: [...roster.removed, node].slice(-REMOVED_NODES_MAX) },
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
