import { MqError } from '../../base/errors.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { EMPTY_POSITION } from '../../protocol/catalogue/entry.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { otherLeaders } from '../catalogue/restored-copy.ts'

/** Has the current catalogue keeper name another group as its successor. */
export async function handOver({ broker }: CatalogueParticipant, keeper: string): Promise<void> {
  await broker.catalogue.change((draft) => nameKeeper(draft, keeper), { reach: 'live' })
}

export function nameKeeper(draft: CatalogueDraft, keeper: string): void {
  const cluster = draft.get(CLUSTER, '')
  if (!cluster || draft.get(GROUPS, keeper)?.state !== 'active')
    throw new MqError(
      'refused',
      `${keeper} is not an active group of the cluster, so it cannot keep the catalogue`,
    )
  draft.set(CLUSTER, '', { ...cluster, keeper })
}

/** Makes this group the catalogue keeper by force, or follows the group that has done so. */
export async function forceKeeper(own: CatalogueParticipant, keeper: string): Promise<void> {
  const { broker, clearance, remote } = own
  const { catalogue, host } = broker
  if (catalogue.table.isRestored) {
    await otherLeaders(own)
    catalogue.table.endRestore()
  }
  const { group, position } = catalogue
  if (keeper === group) {
    if (catalogue.isKeeper && clearance.isCleared) return
    // Lower the required revision: the former keeper may have announced revisions that are lost now.
    clearance.requiredRevision = Math.min(clearance.requiredRevision, position.revision)
    await own.keeper.takeOver()
    host.log.warn({ revision: position.revision }, 'took over the catalogue')
    return
  }
  remote.useKeeperGroup(keeper)
  const { conflict, isRemoved, revision } = await remote.head({ from: position, group })
  if (isRemoved) throw new MqError('refused', conflict)
  if (!clearance.isCleared) clearance.requiredRevision = revision
  catalogue.table.addPage(
    await remote.read(
      { from: conflict === '' && !catalogue.isKeeper ? position : EMPTY_POSITION, waitMs: 0 },
      keeper,
    ),
  )
  if (conflict !== '') host.log.warn({ keeper, reason: conflict }, 'replaced the copy of the catalogue')
}
