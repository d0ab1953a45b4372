import type { Assignment } from '../../protocol/catalogue/machines.ts'
import type { MachineState, Member } from './machine-state.ts'

/** Whether a folder below the store has no files. */
export type IsEmpty = (folder: string) => boolean

/** Whether the machine has several members of this one's group. A backup takes only one of them. */
export function isReplica({ folder }: Member): boolean {
  return folder.includes('replica-')
}

/**
 * Gives new members their folders. They get only empty ones, so a former store is never opened again.
 * @returns the present members and the new ones
 */
export function withPlaced(
  { formerFolders, isSpanning, members }: Pick<MachineState, 'formerFolders' | 'isSpanning' | 'members'>,
  added: readonly Assignment[],
  isEmpty: IsEmpty,
): Member[] {
  const all = [...members]
  const isFree = (folder: string): boolean =>
    ![...all.map((each) => each.folder), ...formerFolders].some((each) =>
      `${each}/`.startsWith(`${folder}/`),
    ) && isEmpty(folder)
  const freeFolder = (prefix: string, from: number): string =>
    `${prefix}${lowest(from, (number) => isFree(`${prefix}${number}`))}`
  for (const assignment of added) {
    const { group, slot } = assignment
    const sibling = all.find((each) => each.group === group && isReplica(each))
    const isAlone = added.every((each) => each === assignment || each.group !== group)
    const folder = sibling
      ? freeFolder(sibling.folder.replace(/\d+$/, ''), 0)
      : freeFolder('shard-', Math.min(slot, 1)) + (isAlone ? '' : '/replica-0')
    // a remaining member takes over the ports of rank 0
    const rank = isSpanning ? freeRank(all, Math.min(all.length, 1)) : freeRank(all.filter(isOfFirstGroup), 0)
    all.push({ ...assignment, folder, rank, problem: '' })
  }
  return all
}

/** Gives the other groups ranks beside those of the first, which keeps its ports. */
export function withOwnRanks(members: readonly Member[]): Member[] {
  const ranked = members.filter(isOfFirstGroup)
  return members.map((member) => {
    if (isOfFirstGroup(member)) return member
    const next = { ...member, rank: freeRank(ranked, 0) }
    ranked.push(next)
    return next
  })
}

function isOfFirstGroup({ traits }: Member): boolean {
  return traits.isFirst
}

function freeRank(members: readonly Member[], from: number): number {
  return lowest(from, (number) => !members.some(({ rank }) => rank === number))
}

function lowest(from: number, isFree: (number: number) => boolean): number {
  let number = from
  while (!isFree(number)) number++
  return number
}
