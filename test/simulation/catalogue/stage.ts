import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { World } from '../machine/machine.ts'
import type { Notes } from '../schedule-kind.ts'
import type { JoinedGroups } from './joined-groups.ts'

/** What the loads and faults of a schedule share. */
export interface Stage extends Notes {
  readonly world: World
  readonly random: Random
  readonly site: JoinedGroups
  failure: unknown
}

export function anyOf<Item>(random: Random, items: readonly Item[]): Item {
  return items[randomBelow(random, items.length)] as Item
}

export function note({ tally, trail }: Notes, event: string): void {
  tally.add(event)
  trail.note(event)
}
