import { MqError } from '../../base/errors.ts'
import type { Draft } from '../../broker/tables/catalogue/section.ts'
import { CLUSTER } from '../../protocol/catalogue/cluster.ts'
import { NOWHERE } from '../../protocol/catalogue/entry.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { Participant } from '../catalogue/participant.ts'
import { otherLeaders } from '../catalogue/restored-copy.ts'

/** Lets the present keeper name the next one. */
export async function handOver({ broker }: Participant, keeper: string): Promise<void> {
  await broker.catalogue.change((draft) => nameKeeper(draft, keeper), { reach: 'live' })
}

export function nameKeeper(draft: Draft, keeper: string): void {
  const cluster = draft.get(CLUSTER, '')
  if (!cluster || draft.get(GROUPS, keeper)?.state !== 'active')
    throw new MqError(
      'refused',
      `${keeper} is not an active group of the cluster, so it cannot keep the catalogue`,
    )
  draft.set(CLUSTER, '', { ...cluster, keeper })
}

/** Takes the catalogue over, or follows the group that has done so. */
export async function forceKeeper(own: Participant, keeper: string): Promise<void> {
  const { broker, clearance, remote } = own
  const { catalogue, host } = broker
  if (catalogue.table.isRestored) {
    await otherLeaders(own)
    catalogue.table.endRestore()
  }
  const { group, position } = catalogue
  if (keeper === group) {
    if (catalogue.isKeeper && clearance.isCleared) return
    // the former keeper can have announced revisions that are lost now
    clearance.floor = Math.min(clearance.floor, position.revision)
    await own.keeper.takeOver()
    host.log.warn({ revision: position.revision }, 'took over the catalogue')
    return
  }
  remote.use(keeper)
  const { conflict, isRemoved, revision } = await remote.head({ from: position, group })
  if (isRemoved) throw new MqError('refused', conflict)
  if (!clearance.isCleared) clearance.floor = revision
  catalogue.table.take(
    await remote.read(
      { from: conflict === '' && !catalogue.isKeeper ? position : NOWHERE, waitMs: 0 },
      keeper,
    ),
  )
  if (conflict !== '') host.log.warn({ keeper, reason: conflict }, 'replaced the copy of the catalogue')
}
