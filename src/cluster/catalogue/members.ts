import { MqError, messageOf } from '../../base/errors.ts'
import type { Scope } from '../../base/scope.ts'
import { endpointOf } from '../../base/written/address.ts'
import { PROBE } from '../../protocol/catalogue/calls.ts'
import { GROUPS, type GroupEntry, type GroupMember } from '../../protocol/catalogue/groups.ts'
import type { ClusterNode } from '../cluster-node.ts'
import { registeredMembers } from '../registration/registered-members.ts'
import type { Participant } from './participant.ts'
import { askStatus } from './survey.ts'

const CHECK_MS = 1000

/** A member can start again in another zone without being missed. */
const ASK_AGAIN_MS = 60_000

/** Keeps the entry of this broker's group true. */
export function keepMembers(own: Participant, scope: Scope): void {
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
    const state = JSON.stringify([nodes, recorded, Math.floor(host.clock.monoMs() / ASK_AGAIN_MS)])
    if (!recorded || state === checked) return
    const facts = await groupFacts(own)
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
 * The keeper waits only for the replicas in the entry of a group, so the leader waits for those that it has not recorded yet.
 * @throws MqError busy if one of them serves clients without the revision
 */
export async function awaitUnrecorded(own: Participant, revision: number, withinMs: number): Promise<void> {
  const { catalogue } = own.broker
  const recorded = catalogue.get(GROUPS, catalogue.group)?.members ?? []
  const others = nodesOf(own).filter(
    ({ address, isHeard, isSelf }) =>
      isHeard && !isSelf && recorded.every((each) => each.address !== address),
  )
  if (others.length === 0) return
  const probe = PROBE.encode({
    clusterId: catalogue.position.clusterId,
    revision,
    keeper: own.keeperName,
    address: '',
  })
  const check = async ({ address }: ClusterNode): Promise<void> => {
    const answer = await askStatus(own.seat.peers, address, { code: PROBE.code, ...probe })
    if (typeof answer === 'object' && answer.isJoined && answer.isCleared && answer.applied < revision)
      throw new MqError('busy', `its new replica ${address} has not applied revision ${revision}`)
  }
  await own.seat.scope.sleep(withinMs, Promise.all(others.map(check)))
}

/** The fields of a group's entry that its leader decides. */
export async function groupFacts(
  own: Participant,
): Promise<Pick<GroupEntry, 'isRaft' | 'takesTopics' | 'members'>> {
  const { broker, cluster, seat } = own
  const isRaft = cluster.memberChanges !== undefined
  const recorded = broker.catalogue.get(GROUPS, broker.catalogue.group)?.members ?? []
  const memberOf = async (node: ClusterNode): Promise<GroupMember> => {
    const name = node.isSelf && !isRaft ? '' : node.name
    const before = recorded.find((each) => each.name === name)
    const address = node.address || (before?.address ?? '')
    const answer = node.isSelf ? seat.status() : node.isHeard && (await askStatus(seat.peers, address))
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
    takesTopics: seat.settings.takesTopics,
    members: [...present, ...(await stillRegistered(own, absent))],
  }
}

/** A slave that has lost its master serves consumers as long as they find it. */
async function stillRegistered(
  { broker, cluster: { client, namesrvAddrs } }: Participant,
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

function nodesOf({ cluster }: Participant): ClusterNode[] {
  return cluster.nodes().filter(({ isInRoster, isRemoved }) => isInRoster && !isRemoved)
}
