import type { EntryKind } from './entry.ts'
import { GROUPS } from './groups.ts'
import { KAFKA_GROUPS } from './kafka-cluster.ts'
import {
  FIRST_SLOT_MAP,
  NO_OWNER,
  SLOT_COUNT,
  SLOTS,
  type SlotMap,
  type SlotOwnership,
  type SlotTransfer,
  slotOwnersOf,
  slotsInTransferOf,
} from './slots.ts'

interface EntryReader {
  get<Value>(kind: EntryKind<Value>, key: string): Value | undefined
}

/** A broker group's numbers of coordinator slots: those it owns, its fair share, and those moving from or to it. */
export type SlotCounts = { readonly owned: number; readonly share: number; readonly moving: number }

/** Plans slot moves so that each broker group owns an equal share. All groups compute the same shares. */
export class SlotPlan {
  /** The slot map, without references to removed broker groups. */
  readonly map: SlotMap
  /** Broker group names, by group number. */
  readonly names = new Map<number, string>()
  /** Numbers of the broker groups that get a share of the slots, ascending. */
  readonly eligibleGroups: readonly number[]

  /** @param groups broker group names. They must include all groups in the Kafka cluster */
  constructor(entries: EntryReader, groups: Iterable<string>) {
    const active: { number: number; takesTopics: boolean }[] = []
    for (const name of groups) {
      const [member, group] = [entries.get(KAFKA_GROUPS, name), entries.get(GROUPS, name)]
      if (!member || !group) continue
      this.names.set(member.number, name)
      if (group.state === 'active' && !member.lacksPort)
        active.push({ number: member.number, takesTopics: group.takesTopics })
    }
    const preferred = active.filter(({ takesTopics }) => takesTopics)
    this.eligibleGroups = (preferred.length > 0 ? preferred : active)
      .map(({ number }) => number)
      .sort((a, b) => a - b)
    this.map = withoutRemovedGroups(
      entries.get(SLOTS, '') ?? FIRST_SLOT_MAP,
      (number) => !this.names.has(number),
    )
  }

  /** Returns a broker group's slot counts. Undefined unless it is in the Kafka cluster. */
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
    const [rank, count] = [this.eligibleGroups.indexOf(group), this.eligibleGroups.length]
    return rank < 0 ? 0 : Math.floor(SLOT_COUNT / count) + Number(rank < SLOT_COUNT % count)
  }

  ownedBy(group: number): number[] {
    return slotOwnersOf(this.map).flatMap(({ owner }, slot) => (owner === group ? slot : []))
  }

  /** The slots whose state a broker group must keep: those it owns, and those whose state it has yet to hand over. */
  heldBy(group: number): Set<number> {
    return new Set([
      ...this.ownedBy(group),
      ...(this.map.merges.find(({ from }) => from === group)?.slots ?? []),
    ])
  }

  /** The pending transfers of state from newly joined broker groups into the slots of this group. */
  mergesFor(group: number): SlotTransfer[] {
    const kept = new Set(this.ownedBy(group))
    for (const { slots } of this.map.moves) for (const slot of slots) kept.delete(slot)
    return this.map.merges
      .map(({ from, slots }) => ({ from, slots: slots.filter((slot) => kept.has(slot)) }))
      .filter(({ slots }) => slots.length > 0)
  }

  /** The slot moves that a broker group can choose from for its next move. Slots without an owner come first. */
  movesFor(group: number): SlotTransfer[] {
    const owners = slotOwnersOf(this.map).map(({ owner }) => owner)
    for (const { slots, to } of this.map.moves) for (const slot of slots) owners[slot] = to
    const slotsOf = (number: number): number[] =>
      owners.flatMap((owner, slot) => (owner === number ? slot : []))
    const lacking = this.shareOf(group) - slotsOf(group).length
    const orphans = slotsOf(NO_OWNER)
    // Slots without an owner are not served, so take them now instead of waiting for a group that may be down.
    if (orphans.length > 0 && (this.eligibleGroups.includes(group) || this.eligibleGroups.length === 0))
      return [{ from: NO_OWNER, slots: orphans }]
    if (lacking <= 0) return []
    const sealed = slotsInTransferOf(this.map)
    return [...new Set(owners)].flatMap((from) => {
      const owned = slotsOf(from)
      const count = Math.min(lacking, owned.length - this.shareOf(from))
      const slots = count > 0 ? owned.filter((slot) => !sealed.has(slot)).slice(-count) : []
      return slots.length > 0 ? { from, slots } : []
    })
  }
}

/** Builds the slot plan. @param draft a catalogue edit to read through, which then conflicts if the values change */
export function planOf(
  catalogue: EntryReader & { all(kind: EntryKind<unknown>): Iterable<[string, unknown]> },
  draft: EntryReader = catalogue,
): SlotPlan {
  return new SlotPlan(
    draft,
    Array.from(catalogue.all(KAFKA_GROUPS), ([name]) => name),
  )
}

/** Returns the slot map with these slots assigned to `owner`, and their epochs incremented. */
export function withOwner(map: SlotMap, slots: readonly number[], owner: number): SlotMap {
  const changed = new Set(slots)
  const runs: (SlotOwnership & { count: number })[] = []
  for (const [slot, before] of slotOwnersOf(map).entries()) {
    const tenure = changed.has(slot) ? { owner, epoch: before.epoch + 1 } : before
    const last = runs.at(-1)
    if (last?.owner === tenure.owner && last.epoch === tenure.epoch) last.count++
    else runs.push({ ...tenure, count: 1 })
  }
  return { ...map, runs }
}

function withoutRemovedGroups(map: SlotMap, isRemoved: (group: number) => boolean): SlotMap {
  return {
    ...map,
    runs: map.runs.map((run) => (isRemoved(run.owner) ? { ...run, owner: NO_OWNER } : run)),
    moves: map.moves.filter(({ from, to }) => !isRemoved(to) && (from === NO_OWNER || !isRemoved(from))),
    merges: map.merges.filter(({ from }) => !isRemoved(from)),
    declared: map.declared.filter((group) => !isRemoved(group)),
  }
}
