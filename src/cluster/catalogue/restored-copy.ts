import { MqError, messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { GroupCalls } from './group-calls.ts'
import { waiting } from './newcomer.ts'
import type { Participant } from './participant.ts'
import { statusesIn } from './survey.ts'

const RETRY_MS = 250

/** The shards of one store have started by then. */
const LOG_MS = 5000

const APART = 'For a copy that works apart, restore with --without-catalogue'

/**
 * A restored store can be a trial beside the original, or lack revocations. Until both are ruled out, its broker only
 * asks others for their status.
 */
export async function checkRestored(own: Participant, scope: Scope): Promise<void> {
  const { broker, clearance, seat } = own
  let logged: string | undefined
  clearance.hold('its store is restored, and the leader of its group has not found the cluster yet')
  scope.every(LOG_MS, () => {
    if (clearance.problem && clearance.problem !== logged) broker.host.log.warn({}, clearance.problem)
    logged = clearance.problem
  })
  for (; !scope.isClosed; await scope.sleep(RETRY_MS)) {
    if (!seat.isLeader) continue
    try {
      checkWitnesses(own, await otherLeaders(own))
      if (!scope.isClosed && seat.isLeader) broker.catalogue.table.endRestore()
    } catch (error) {
      if (!scope.isClosed) clearance.hold(`its store is restored, and ${messageOf(error)}`)
    }
  }
}

/**
 * Returns the leaders with this catalogue that this broker's NameServers list.
 * @throws MqError refused if the original of this store, or its cluster, runs elsewhere
 */
export async function otherLeaders({
  broker,
  groups,
  remote,
  seat,
}: Participant): Promise<CatalogueStatus[]> {
  const { address, group } = seat.status()
  const names = new Set([...broker.catalogue.all(GROUPS)].map(([name]) => name))
  // groups can have been added since the backup
  for (const other of await remote.others()) names.add(other.group)
  const leadersBy = async (calls: GroupCalls): Promise<CatalogueStatus[]> =>
    (await Promise.all([...names].map((name) => calls.statusesOf(name))))
      .flatMap(statusesIn)
      .filter(
        (each) => each.isLeader && each.isJoined && !groups.isStranger(each) && each.address !== address,
      )
  const all = await leadersBy(groups)
  const listed = await leadersBy(new GroupCalls(seat.peers, () => new EntryLog()))
  const original = all.find(
    (each) => each.group === group || !listed.some((one) => one.address === each.address),
  )
  if (!original) return listed
  const how = original.group === group ? 'already' : 'with other NameServers'
  throw new MqError('refused', `${original.group} runs at ${original.address} ${how}. ${APART}`)
}

/** A group that serves has all confirmed changes. Otherwise any group can have the newest one. */
function checkWitnesses(
  { broker: { catalogue }, keeper }: Participant,
  others: readonly CatalogueStatus[],
): void {
  const ahead = catalogue.isKeeper && others.find(({ position }) => keeper.isBehind(position))
  if (ahead)
    throw waiting(
      `${ahead.group} has revision ${ahead.position.head}, which this keeper lacks. See: ternmq cluster recover-catalogue`,
    )
  if (others.some(({ isCleared }) => isCleared)) return
  const absent = [...catalogue.all(GROUPS)]
    .map(([name]) => name)
    .filter((name) => name !== catalogue.group && !others.some(({ group }) => group === name))
  if (absent.length > 0)
    throw waiting(
      `${absent.join(', ')} can have newer changes. Start the other groups, or run: ternmq cluster recover-catalogue --ignore-absent. ${APART}`,
    )
}
