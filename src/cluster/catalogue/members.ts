import { MqError, messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import { endpointOf } from '../../base/written/address.ts'
import { PROBE_CATALOGUE } from '../../protocol/catalogue/calls.ts'
import { GROUPS, type GroupEntry, type GroupMember } from '../../protocol/catalogue/groups.ts'
import type { ClusterNode } from '../cluster-node.ts'
import { registeredMembers } from '../registration/registered-members.ts'
import type { CatalogueParticipant } from './participant.ts'
import { askStatus } from './survey.ts'

const CHECK_MS = 1000

/** Interval for asking the members again, because one can restart in another zone unnoticed. */
const MEMBER_REFRESH_MS = 60_000

/** Keeps the catalogue entry of this broker's group up to date with the group's members. */
export function syncGroupEntry(own: CatalogueParticipant, scope: Scope): void {
  const { catalogue, host } = own.broker
  let checked = ''
  const check = async (): Promise<void> => {
    const recorded = catalogue.get(GROUPS, catalogue.group)
    const nodes = nodesOf(own).map(({ address, isHeard, name, peerAddress }) => [
      name,
      address,
      peerAddress,
      isHeard,
    ])
    const state = JSON.stringify([nodes, recorded, Math.floor(host.clock.monoMs() / MEMBER_REFRESH_MS)])
    if (!recorded || state === checked) return
    const facts = await groupEntryFields(own)
    if (!scope.isClosed && JSON.stringify({ ...recorded, ...facts }) !== JSON.stringify(recorded))
      await catalogue.change(
        (draft) => {
          const entry = draft.get(GROUPS, catalogue.group)
          if (entry) draft.set(GROUPS, catalogue.group, { ...entry, ...facts })
        },
        { reach: 'here' },
      )
    checked = state
  }
  const attempt = (): Promise<void> =>
    check().catch((error) =>
      host.log.debug({ error: messageOf(error) }, 'could not record the members of this group'),
    )
  void attempt().then(() => scope.every(CHECK_MS, attempt))
}

/**
 * Waits for replicas that are not in the group's catalogue entry yet. The keeper waits only for listed ones.
 * @throws MqError busy if such a replica serves clients without the revision
 */
export async function awaitUnrecordedReplicas(
  own: CatalogueParticipant,
  revision: number,
  withinMs: number,
): Promise<void> {
  const { catalogue } = own.broker
  const recorded = catalogue.get(GROUPS, catalogue.group)?.members ?? []
  const others = nodesOf(own).filter(
    ({ address, isHeard, isSelf }) =>
      isHeard && !isSelf && recorded.every((each) => each.address !== address),
  )
  if (others.length === 0) return
  const probe = PROBE_CATALOGUE.encode({
    clusterId: catalogue.position.clusterId,
    revision,
    keeper: own.keeperName,
    address: '',
  })
  const check = async ({ address }: ClusterNode): Promise<void> => {
    const answer = await askStatus(own.membership.peers, address, { code: PROBE_CATALOGUE.code, ...probe })
    if (typeof answer === 'object' && answer.isJoined && answer.isCleared && answer.applied < revision)
      throw new MqError('busy', `its new replica ${address} has not applied revision ${revision}`)
  }
  await own.membership.scope.sleep(withinMs, Promise.all(others.map(check)))
}

/** Returns the fields of a group's catalogue entry that its leader decides. */
export async function groupEntryFields(
  own: CatalogueParticipant,
): Promise<Pick<GroupEntry, 'isRaft' | 'takesTopics' | 'members'>> {
  const { broker, cluster, membership } = own
  const isRaft = cluster.memberChanges !== undefined
  const recorded = broker.catalogue.get(GROUPS, broker.catalogue.group)?.members ?? []
  const memberOf = async (node: ClusterNode): Promise<GroupMember> => {
    const name = node.isSelf && !isRaft ? '' : node.name
    const before = recorded.find((each) => each.name === name)
    const address = node.address || (before?.address ?? '')
    const answer = node.isSelf
      ? membership.status()
      : node.isHeard && (await askStatus(membership.peers, address))
    const place = typeof answer === 'object' ? answer : before
    const machine = place?.machine ?? endpointOf(node.peerAddress ?? address).host
    return { name, address, peerAddress: node.peerAddress, machine, zone: place?.zone ?? '' }
  }
  const present = await Promise.all(nodesOf(own).map(memberOf))
  const absent = isRaft
    ? []
    : recorded.filter(({ address }) => !present.some((each) => each.address === address))
  return {
    isRaft,
    takesTopics: membership.settings.takesTopics,
    members: [...present, ...(await stillRegistered(own, absent))],
  }
}

/** Returns the absent slaves that a NameServer still lists. Such a slave serves the consumers that find it. */
async function stillRegistered(
  { broker, cluster: { client, namesrvAddrs } }: CatalogueParticipant,
  slaves: readonly GroupMember[],
): Promise<GroupMember[]> {
  if (slaves.length === 0) return []
  const registered = await registeredMembers(client, {
    brokerName: broker.catalogue.group,
    log: broker.host.log,
    namesrvAddrs,
  })
  return slaves
    .filter(({ address }) => registered.some(([, each]) => each === address))
    .map((slave) => ({ ...slave, name: slave.address }))
}

function nodesOf({ cluster }: CatalogueParticipant): ClusterNode[] {
  return cluster.nodes().filter(({ isInRoster, isRemoved }) => isInRoster && !isRemoved)
}
