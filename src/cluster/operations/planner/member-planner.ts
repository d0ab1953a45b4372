import { highestOf, lowestOf } from '../../../base/lists.ts'

/** A group member with its machine and zone. */
export interface PlacedMember {
  readonly name: string
  readonly machine: string
  readonly zone: string
  /** Whether the member is in `preferredLeaderId`. Only a drain moves such a member. */
  readonly isPreferred?: boolean
}

export interface PlacedGroup {
  readonly name: string
  /** Whether the group's members can move. Members of other groups only count as load. */
  readonly isMovable: boolean
  readonly members: readonly PlacedMember[]
}

/** A machine that can take members. */
export interface TargetMachine {
  readonly name: string
  readonly zone: string
}

export interface PlannedMove {
  readonly group: string
  readonly member: PlacedMember
  readonly target: TargetMachine
}

/**
 * Chooses machines for members. A machine never gets two members of one group. It prefers the zone with the fewest
 * members of that group, then the least loaded machine. Each choice affects the later ones.
 */
export class MemberPlanner {
  readonly #targets: readonly TargetMachine[]
  readonly #groups: readonly PlacedGroup[]
  readonly #loads = new Map<string, number>()
  readonly #moved = new Map<PlacedMember, TargetMachine>()

  constructor(targets: readonly TargetMachine[], groups: readonly PlacedGroup[]) {
    this.#targets = targets
    this.#groups = groups
    for (const { members } of groups) for (const { machine } of members) addToCount(this.#loads, machine, 1)
  }

  /** Returns the machines for a new group; fewer than `count` if there are not enough. */
  place(count: number): TargetMachine[] {
    const chosen: TargetMachine[] = []
    while (chosen.length < count) {
      const target = this.#bestMachine(
        chosen.map(({ name }) => name),
        chosen.map(({ zone }) => zone),
      )
      if (!target) break
      addToCount(this.#loads, target.name, 1)
      chosen.push(target)
    }
    return chosen
  }

  /** Moves all movable members off a machine. `stuck` has the groups for which no machine is left. */
  drain(machine: string): { readonly moves: PlannedMove[]; readonly stuck: string[] } {
    const [moves, stuck]: [PlannedMove[], Set<string>] = [[], new Set()]
    for (const { group, member } of this.#movable().filter((each) => each.member.machine === machine)) {
      const target = this.#targetFor(group, member)
      if (target) moves.push(this.#move(group, member, target))
      else stuck.add(group.name)
    }
    return { moves, stuck: [...stuck] }
  }

  /** Moves members between the targets, each at most once, while that spreads a group or evens the load. */
  balance(): PlannedMove[] {
    const names = this.#targets.map(({ name }) => name)
    const movable = this.#movable().filter(
      ({ member }) => names.includes(member.machine) && !member.isPreferred,
    )
    const moves = movable.flatMap(({ group, member }) => this.#moveIfBetter(group, member, false) ?? [])
    // Take from the fullest machines first, so that no machine gives up a member and then needs one.
    const loadMin = (): number => lowestOf(names.map((name) => this.#loadOf(name)))
    for (let level = highestOf(this.#loads.values()); level > loadMin() + 1; level--)
      for (const { group, member } of movable) {
        const move = this.#loadOf(member.machine) >= level && this.#moveIfBetter(group, member, true)
        if (move) moves.push(move)
      }
    return moves
  }

  #sharesMachine({ members }: PlacedGroup, member: PlacedMember): boolean {
    return members.some(
      (each) => each !== member && each.machine === member.machine && !this.#moved.has(each),
    )
  }

  #movable(): { readonly group: PlacedGroup; readonly member: PlacedMember }[] {
    return this.#groups.flatMap((group) =>
      group.isMovable ? group.members.map((member) => ({ group, member })) : [],
    )
  }

  #moveIfBetter(group: PlacedGroup, member: PlacedMember, isForLoad: boolean): PlannedMove | undefined {
    const zones = this.#otherMembersZones(group, member)
    const isDue = !this.#moved.has(member) && (isForLoad || zones.includes(member.zone))
    const target = isDue && this.#targetFor(group, member)
    if (!target) return undefined
    const gain = this.#sharesMachine(group, member)
      ? 1
      : countOf(zones, member.zone) - countOf(zones, target.zone)
    const evens = isForLoad && this.#loadOf(member.machine) > this.#loadOf(target.name) + 1
    return gain > 0 || (gain === 0 && evens) ? this.#move(group, member, target) : undefined
  }

  /** Chooses a new machine for a member. Excludes machines that the group is leaving: their members may still run. */
  #targetFor(group: PlacedGroup, member: PlacedMember): TargetMachine | undefined {
    const used = group.members.flatMap((each) => [each.machine, this.#moved.get(each)?.name ?? ''])
    return this.#bestMachine(used, this.#otherMembersZones(group, member))
  }

  #otherMembersZones({ members }: PlacedGroup, member: PlacedMember): string[] {
    return members.filter((each) => each !== member).map((each) => (this.#moved.get(each) ?? each).zone)
  }

  #bestMachine(usedMachines: readonly string[], usedZones: readonly string[]): TargetMachine | undefined {
    let best: TargetMachine | undefined
    let [zoneCountMin, loadMin] = [Number.POSITIVE_INFINITY, 0]
    for (const target of this.#targets) {
      const [zoneCount, load] = [countOf(usedZones, target.zone), this.#loadOf(target.name)]
      if ((zoneCount - zoneCountMin || load - loadMin) >= 0 || usedMachines.includes(target.name)) continue
      best = target
      zoneCountMin = zoneCount
      loadMin = load
    }
    return best
  }

  #move(group: PlacedGroup, member: PlacedMember, target: TargetMachine): PlannedMove {
    this.#moved.set(member, target)
    addToCount(this.#loads, target.name, 1)
    addToCount(this.#loads, member.machine, -1)
    return { group: group.name, member, target }
  }

  #loadOf(machine: string): number {
    return this.#loads.get(machine) ?? 0
  }
}

function addToCount(counts: Map<string, number>, name: string, count: number): void {
  counts.set(name, (counts.get(name) ?? 0) + count)
}

function countOf(zones: readonly string[], zone: string): number {
  return zones.reduce((count, each) => count + Number(each === zone), 0)
}
