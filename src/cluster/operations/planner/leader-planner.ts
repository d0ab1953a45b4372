interface LeaderCandidate {
  readonly name: string
  readonly machine: string
}

export interface LedGroup {
  readonly name: string
  readonly leader: LeaderCandidate
  /** The members that may become this group's leader. Empty if the current leader must stay. */
  readonly candidates: readonly LeaderCandidate[]
}

/** A leadership transfer, linked to the one before it in a chain. */
interface LeaderTransfer {
  readonly group: LedGroup
  readonly from: string
  readonly to: LeaderCandidate
  readonly before: LeaderTransfer | undefined
}

type LeadersByMachine = Map<string, Set<LedGroup>>

/**
 * Returns new leaders by group that spread the leaders evenly over the machines. A full machine may share no group with
 * an empty one, so this searches for chains of transfers: augmenting paths, as in a matching.
 */
export function balancedLeaders(groups: readonly LedGroup[]): Map<string, LeaderCandidate> {
  const byMachine: LeadersByMachine = new Map()
  const seat = (group: LedGroup, { machine }: LeaderCandidate): void => {
    byMachine.set(machine, (byMachine.get(machine) ?? new Set()).add(group))
  }
  for (const group of groups) seat(group, group.leader)
  const changed = new Map<string, LeaderCandidate>()
  for (let link = nextChain(byMachine); link; link = link.before ?? nextChain(byMachine)) {
    const { from, group, to } = link
    byMachine.get(from)?.delete(group)
    seat(group, to)
    if (to.machine === group.leader.machine) changed.delete(group.name)
    else changed.set(group.name, to)
  }
  return changed
}

function nextChain(byMachine: LeadersByMachine): LeaderTransfer | undefined {
  // Share `seen` between searches: a machine that could not relieve a fuller one cannot relieve the others either.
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
  { byMachine, countMax, seen }: { byMachine: LeadersByMachine; countMax: number; seen: Set<string> },
): LeaderTransfer | undefined {
  const queue: LeaderTransfer[] = []
  const visit = (from: string, before?: LeaderTransfer): void => {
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
