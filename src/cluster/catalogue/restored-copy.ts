import { MqError, messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { GroupCalls } from './group-calls.ts'
import { mustWaitError } from './join-decision.ts'
import type { CatalogueParticipant } from './participant.ts'
import { statusesIn } from './survey.ts'

const RETRY_MS = 250

/** Interval for logging why a restored broker waits. It is long enough for all shards of a store to start. */
const LOG_MS = 5000

const STANDALONE_ADVICE = 'For a copy that works apart, restore with --without-catalogue'

/**
 * Keeps a broker restored from a backup from serving while its original may still run, or its catalogue may lack newer
 * revocations of access. Until then, it only asks others for their status.
 */
export async function checkRestored(own: CatalogueParticipant, scope: Scope): Promise<void> {
  const { broker, clearance, membership } = own
  let logged: string | undefined
  clearance.refuseClients('its store is restored, and the leader of its group has not found the cluster yet')
  scope.every(LOG_MS, () => {
    if (clearance.problem && clearance.problem !== logged) broker.host.log.warn({}, clearance.problem)
    logged = clearance.problem
  })
  for (; !scope.isClosed; await scope.sleep(RETRY_MS)) {
    if (!membership.isLeader) continue
    try {
      checkNoNewerCopy(own, await otherLeaders(own))
      if (!scope.isClosed && membership.isLeader) broker.catalogue.table.endRestore()
    } catch (error) {
      if (!scope.isClosed) clearance.refuseClients(`its store is restored, and ${messageOf(error)}`)
    }
  }
}

/**
 * Returns the other leaders of this catalogue that this broker's NameServers list.
 * @throws MqError refused if the original of this store, or its cluster, runs elsewhere
 */
export async function otherLeaders({
  broker,
  groups,
  remote,
  membership,
}: CatalogueParticipant): Promise<CatalogueStatus[]> {
  const { address, group } = membership.status()
  const names = new Set([...broker.catalogue.all(GROUPS)].map(([name]) => name))
  // Include the groups that were added since the backup.
  for (const other of await remote.sampleBrokers()) names.add(other.group)
  const leadersBy = async (calls: GroupCalls): Promise<CatalogueStatus[]> =>
    (await Promise.all([...names].map((name) => calls.statusesOf(name))))
      .flatMap(statusesIn)
      .filter(
        (each) =>
          each.isLeader && each.isJoined && !groups.hasOtherCatalogue(each) && each.address !== address,
      )
  const all = await leadersBy(groups)
  const listed = await leadersBy(new GroupCalls(membership.peers, () => new EntryLog()))
  const original = all.find(
    (each) => each.group === group || !listed.some((one) => one.address === each.address),
  )
  if (!original) return listed
  const how = original.group === group ? 'already' : 'with other NameServers'
  throw new MqError('refused', `${original.group} runs at ${original.address} ${how}. ${STANDALONE_ADVICE}`)
}

/** Throws while a newer catalogue may exist: until one serving group, or else every group, has responded. */
function checkNoNewerCopy(
  { broker: { catalogue }, keeper }: CatalogueParticipant,
  others: readonly CatalogueStatus[],
): void {
  const ahead = catalogue.isKeeper && others.find(({ position }) => keeper.isBehind(position))
  if (ahead)
    throw mustWaitError(
      `${ahead.group} has revision ${ahead.position.head}, which this keeper lacks. See: ternmq cluster recover-catalogue`,
    )
  if (others.some(({ isCleared }) => isCleared)) return
  const absent = [...catalogue.all(GROUPS)]
    .map(([name]) => name)
    .filter((name) => name !== catalogue.group && !others.some(({ group }) => group === name))
  if (absent.length > 0)
    throw mustWaitError(
      `${absent.join(', ')} can have newer changes. Start the other groups, or run: ternmq cluster recover-catalogue --ignore-absent. ${STANDALONE_ADVICE}`,
    )
}
