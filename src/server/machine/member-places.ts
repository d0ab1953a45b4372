import type { Assignment } from '../../protocol/catalogue/machines.ts'
import type { MachineMember, MachineState } from './machine-state.ts'

/** Tests whether a subfolder of the store has no files. */
export type IsFolderEmpty = (folder: string) => boolean

/** Whether this machine runs several replicas of the broker's group. A backup copies only one of them. */
export function isReplica({ folder }: MachineMember): boolean {
  return folder.includes('replica-')
}

/**
 * Assigns folders and port offsets to new brokers. Only empty folders are used, so no old store is reopened.
 * @returns the existing brokers and the new ones
 */
export function withNewMembers(
  { formerFolders, isSpanning, members }: Pick<MachineState, 'formerFolders' | 'isSpanning' | 'members'>,
  added: readonly Assignment[],
  isEmpty: IsFolderEmpty,
): MachineMember[] {
  const all = [...members]
  const isFree = (folder: string): boolean =>
    ![...all.map((each) => each.folder), ...formerFolders].some((each) =>
      `${each}/`.startsWith(`${folder}/`),
    ) && isEmpty(folder)
  const freeFolder = (prefix: string, from: number): string =>
    `${prefix}${lowestFreeNumber(from, (number) => isFree(`${prefix}${number}`))}`
  for (const assignment of added) {
    const { group, slot } = assignment
    const sibling = all.find((each) => each.group === group && isReplica(each))
    const isAlone = added.every((each) => each === assignment || each.group !== group)
    const folder = sibling
      ? freeFolder(sibling.folder.replace(/\d+$/, ''), 0)
      : freeFolder('shard-', Math.min(slot, 1)) + (isAlone ? '' : '/replica-0')
    // New brokers avoid the port offset 0, because a remaining broker inherits those ports.
    const rank = isSpanning ? freeRank(all, Math.min(all.length, 1)) : freeRank(all.filter(isOfFirstGroup), 0)
    all.push({ ...assignment, folder, rank, problem: '' })
  }
  return all
}

/** Gives every broker a distinct port offset (`rank`). The first broker group keeps its offsets, and so its ports. */
export function withDistinctRanks(members: readonly MachineMember[]): MachineMember[] {
  const ranked = members.filter(isOfFirstGroup)
  return members.map((member) => {
    if (isOfFirstGroup(member)) return member
    const next = { ...member, rank: freeRank(ranked, 0) }
    ranked.push(next)
    return next
  })
}

function isOfFirstGroup({ traits }: MachineMember): boolean {
  return traits.isFirst
}

function freeRank(members: readonly MachineMember[], from: number): number {
  return lowestFreeNumber(from, (number) => !members.some(({ rank }) => rank === number))
}

function lowestFreeNumber(from: number, isFree: (number: number) => boolean): number {
  let number = from
  while (!isFree(number)) number++
  return number
}
