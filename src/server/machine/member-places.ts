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
  { formerFolders, members }: Pick<MachineState, 'formerFolders' | 'members'>,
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
    const rank = lowest(0, (number) => !all.some((each) => each.traits.isFirst && each.rank === number))
    all.push({ ...assignment, folder, rank, problem: '' })
  }
  return all
}

function lowest(from: number, isFree: (number: number) => boolean): number {
  let number = from
  while (!isFree(number)) number++
  return number
}
