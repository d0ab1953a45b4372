import type { Kind } from './entry.ts'
import { GROUPS } from './groups.ts'
import { KAFKA_GROUPS } from './kafka-cluster.ts'
import {
  FIRST_SLOT_MAP,
  NOBODY,
  SLOT_COUNT,
  SLOTS,
  type SlotMap,
  sealedSlotsOf,
  type Tenure,
  type Transfer,
  tenuresOf,
} from './slots.ts'

interface Entries {
  get<Value>(kind: Kind<Value>, key: string): Value | undefined
}

/** `moving` slots are on their way from or to the group. */
export type SlotCounts = { readonly owned: number; readonly share: number; readonly moving: number }

/** Compares the owners of the slots with equal shares. All groups find the same shares. */
export class SlotPlan {
  /** Names no removed group. */
  readonly map: SlotMap
  /** By number. */
  readonly names = new Map<number, string>()
  /** The groups that get a share, in the order of their numbers. */
  readonly heirs: readonly number[]

  /** @param groups the names of all members, and perhaps of others */
  constructor(entries: Entries, groups: Iterable<string>) {
    const active: { number: number; takesTopics: boolean }[] = []
    for (const name of groups) {
      const [member, group] = [entries.get(KAFKA_GROUPS, name), entries.get(GROUPS, name)]
      if (!member || !group) continue
      this.names.set(member.number, name)
      if (group.state === 'active' && !member.lacksPort)
        active.push({ number: member.number, takesTopics: group.takesTopics })
    }
    const preferred = active.filter(({ takesTopics }) => takesTopics)
    this.heirs = (preferred.length > 0 ? preferred : active).map(({ number }) => number).sort((a, b) => a - b)
    this.map = without(entries.get(SLOTS, '') ?? FIRST_SLOT_MAP, (number) => !this.names.has(number))
  }

  /** Undefined unless the group is a member. */
  countsOf(group: string): SlotCounts | undefined {
    const number = [...this.names].find(([, name]) => name === group)?.[0]
    if (number === undefined) return undefined
    const { merges, moves, runs } = this.map
    const transfers = [
      ...moves.filter(({ from, to }) => from === number || to === number),
      ...merges.filter(({ from }) => from === number),
    ]
    return {
      owned: runs.reduce((sum, { count, owner }) => sum + (owner === number ? count : 0), 0),
      share: this.shareOf(number),
      moving: transfers.reduce((sum, { slots }) => sum + slots.length, 0),
    }
  }

  shareOf(group: number): number {
    const [rank, count] = [this.heirs.indexOf(group), this.heirs.length]
    return rank < 0 ? 0 : Math.floor(SLOT_COUNT / count) + Number(rank < SLOT_COUNT % count)
  }

  ownedBy(group: number): number[] {
    return tenuresOf(this.map).flatMap(({ owner }, slot) => (owner === group ? slot : []))
  }

  /** The slots whose state a group must keep. */
  heldBy(group: number): Set<number> {
    return new Set([
      ...this.ownedBy(group),
      ...(this.map.merges.find(({ from }) => from === group)?.slots ?? []),
    ])
  }

  /** The merges into the slots of a group. */
  mergesFor(group: number): Transfer[] {
    const kept = new Set(this.ownedBy(group))
    for (const { slots } of this.map.moves) for (const slot of slots) kept.delete(slot)
    return this.map.merges
      .map(({ from, slots }) => ({ from, slots: slots.filter((slot) => kept.has(slot)) }))
      .filter(({ slots }) => slots.length > 0)
  }

  /** The moves that a group can begin next, of which it may choose one. Slots without an owner come first. */
  movesFor(group: number): Transfer[] {
    const owners = tenuresOf(this.map).map(({ owner }) => owner)
    for (const { slots, to } of this.map.moves) for (const slot of slots) owners[slot] = to
    const slotsOf = (number: number): number[] =>
      owners.flatMap((owner, slot) => (owner === number ? slot : []))
    const lacking = this.shareOf(group) - slotsOf(group).length
    const orphans = slotsOf(NOBODY)
    // they are not served, so they do not wait for a group that lacks them and may be down
    if (orphans.length > 0 && (this.heirs.includes(group) || this.heirs.length === 0))
      return [{ from: NOBODY, slots: orphans }]
    if (lacking <= 0) return []
    const sealed = sealedSlotsOf(this.map)
    return [...new Set(owners)].flatMap((from) => {
      const owned = slotsOf(from)
      const count = Math.min(lacking, owned.length - this.shareOf(from))
      const slots = count > 0 ? owned.filter((slot) => !sealed.has(slot)).slice(-count) : []
      return slots.length > 0 ? { from, slots } : []
    })
  }
}

/** @param draft reads the values instead, so that the edit depends on them */
export function planOf(
  catalogue: Entries & { all(kind: Kind<unknown>): Iterable<[string, unknown]> },
  draft: Entries = catalogue,
): SlotPlan {
  return new SlotPlan(
    draft,
    Array.from(catalogue.all(KAFKA_GROUPS), ([name]) => name),
  )
}

/** Gives slots an owner, and their next epoch. */
export function withOwner(map: SlotMap, slots: readonly number[], owner: number): SlotMap {
  const changed = new Set(slots)
  const runs: (Tenure & { count: number })[] = []
  for (const [slot, before] of tenuresOf(map).entries()) {
    const tenure = changed.has(slot) ? { owner, epoch: before.epoch + 1 } : before
    const last = runs.at(-1)
    if (last?.owner === tenure.owner && last.epoch === tenure.epoch) last.count++
    else runs.push({ ...tenure, count: 1 })
  }
  return { ...map, runs }
}

function without(map: SlotMap, isRemoved: (group: number) => boolean): SlotMap {
  return {
    ...map,
    runs: map.runs.map((run) => (isRemoved(run.owner) ? { ...run, owner: NOBODY } : run)),
    moves: map.moves.filter(({ from, to }) => !isRemoved(to) && (from === NOBODY || !isRemoved(from))),
    merges: map.merges.filter(({ from }) => !isRemoved(from)),
    declared: map.declared.filter((group) => !isRemoved(group)),
  }
}
