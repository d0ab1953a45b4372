interface Seat {
  readonly name: string
  readonly machine: string
}

export interface LedGroup {
  readonly name: string
  readonly leader: Seat
  /** The members that may lead. Empty if the leader must stay. */
  readonly candidates: readonly Seat[]
}

/** A hand-over, and the one before it in a chain. */
interface Link {
  readonly group: LedGroup
  readonly from: string
  readonly to: Seat
  readonly before: Link | undefined
}

type Leaders = Map<string, Set<LedGroup>>

/**
 * Returns new leaders, by group, with which the machines have as equal numbers of leaders as possible. A full machine
 * may share no group with an empty one, so this looks for chains of hand-overs: augmenting paths, as in a matching.
 */
export function balancedLeaders(groups: readonly LedGroup[]): Map<string, Seat> {
  const byMachine: Leaders = new Map()
  const seat = (group: LedGroup, { machine }: Seat): void => {
    byMachine.set(machine, (byMachine.get(machine) ?? new Set()).add(group))
  }
  for (const group of groups) seat(group, group.leader)
  const changed = new Map<string, Seat>()
  for (let link = nextChain(byMachine); link; link = link.before ?? nextChain(byMachine)) {
    const { from, group, to } = link
    byMachine.get(from)?.delete(group)
    seat(group, to)
    if (to.machine === group.leader.machine) changed.delete(group.name)
    else changed.set(group.name, to)
  }
  return changed
}

function nextChain(byMachine: Leaders): Link | undefined {
  // a machine that was of no use to a fuller one is of no use to the others
  const seen = new Set<string>()
  for (const [machine, { size }] of [...byMachine].sort(([, one], [, other]) => other.size - one.size)) {
    const last = chainFrom(machine, { byMachine, countMax: size - 2, seen })
    if (last) return last
  }
  return undefined
}

/** Searches breadth first for a machine with at most `countMax` leaders. */
function chainFrom(
  start: string,
  { byMachine, countMax, seen }: { byMachine: Leaders; countMax: number; seen: Set<string> },
): Link | undefined {
  const queue: Link[] = []
  const visit = (from: string, before?: Link): void => {
    seen.add(from)
    for (const group of byMachine.get(from) ?? [])
      for (const to of group.candidates) queue.push({ group, from, to, before })
  }
  visit(start)
  for (const link of queue) {
    const { machine } = link.to
    if (seen.has(machine)) continue
    if ((byMachine.get(machine)?.size ?? 0) <= countMax) return link
    visit(machine, link)
  }
  return undefined
}
