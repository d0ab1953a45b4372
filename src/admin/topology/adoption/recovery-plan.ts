import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { WAITS_FOR_CATALOGUE } from '../../../protocol/catalogue/status.ts'
import type { CatalogueReader } from '../catalogue/catalogue-reader.ts'
import { type ClusterGroups, joinedLeaders, requireJoined } from './cluster-groups.ts'

/** The plan for which catalogue copy a cluster continues with after its keeper group was lost or restored. */
export interface CatalogueRecovery {
  readonly source: CatalogueReader
  /** The leaders of all running broker groups. The one with the newest copy of the catalogue comes first. */
  readonly leaders: readonly CatalogueReader[]
  readonly obstacle: string | undefined
}

/** @throws ClientError */
export async function planRecovery(
  census: ClusterGroups,
  { ignoreAbsent, to }: { readonly ignoreAbsent: boolean; readonly to: string | undefined },
): Promise<CatalogueRecovery> {
  const named = requireJoined(census, to)
  const leaders = joinedLeaders(census, to).sort(
    (one, other) => completeRevisionOf(other) - completeRevisionOf(one),
  )
  const source = to === undefined ? (leaders[0] ?? named) : named
  const serving = leaders.filter(({ isKeeper }) => isKeeper).map(({ status }) => status.group)
  const planWith = (obstacle: string | undefined): CatalogueRecovery => ({ source, leaders, obstacle })
  for (const [group, failure] of census.failures)
    if (failure.includes(WAITS_FOR_CATALOGUE)) return planWith(`${group} cannot be asked: ${failure}`)
  if (to !== undefined && source.isKeeper) return planWith(undefined)
  if (serving.length === 1 && leaders.every(({ status }) => status.problem === ''))
    return planWith(
      `The keeper ${serving[0]} works, and all running groups follow it. To choose another one: ternmq cluster move-catalogue`,
    )
  // If the catalogue copies have diverged, their revisions cannot be compared, so the user must choose one.
  if (serving.length > 0 && to === undefined)
    return planWith(
      `${serving.join(' and ')} can have changes that the others lack, and the reverse. Choose the copy with --to.`,
    )
  const isLostKeeper = (group: string): boolean =>
    group === source.status.keeper && !census.failures.has(group)
  const absent = [...(await source.all(GROUPS)).keys()].filter(
    (group) => !census.leaders.has(group) && !isLostKeeper(group),
  )
  if (absent.length === 0 || ignoreAbsent) return planWith(undefined)
  return planWith(
    `No leader of ${absent.join(', ')} responds, whose copy can be newer. Start it, or add --ignore-absent.`,
  )
}

function completeRevisionOf({ status: { position } }: CatalogueReader): number {
  return position.revision === position.head ? position.revision : 0
}
