import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { takesQueues } from '../topics/placement.ts'

/**
 * Chooses the heir of a removed first group (`GroupTraits.isFirst`): the group that shares most machines with it,
 * because clients know those addresses.
 * @returns undefined if the group is not first, or if other first groups serve the ports on all its machines
 */
export function nextFirstGroup(
  catalogue: Pick<Catalogue, 'all' | 'get'>,
  removed: string,
): string | undefined {
  const scores = new Map<string, number>()
  let wasFirst = false
  for (const [, { members }] of catalogue.all(MACHINES)) {
    const firsts = members.filter(({ traits }) => traits.isFirst).map(({ group }) => group)
    const score = firsts.some((group) => group !== removed) ? Number.NEGATIVE_INFINITY : firsts.length
    wasFirst ||= firsts.includes(removed)
    for (const { group } of members) scores.set(group, (scores.get(group) ?? 0) + score)
  }
  const [best] = [...scores]
    .filter(([group, score]) => group !== removed && score >= 0 && takesQueues(catalogue.get(GROUPS, group)))
    .sort(([, one], [, other]) => other - one)
  return wasFirst ? best?.[0] : undefined
}
