import { MqError } from '../../../../base/errors.ts'
import type { Draft } from '../../../../broker/tables/catalogue/section.ts'
import { CLUSTER } from '../../../../protocol/catalogue/cluster.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import {
  KAFKA_CLUSTER,
  KAFKA_GROUPS,
  KAFKA_GROUPS_MAX,
  KAFKA_MEMBERSHIP,
} from '../../../../protocol/catalogue/kafka-cluster.ts'
import type { KafkaUse } from '../../../../protocol/model/port-facts.ts'
import type { LeaderParts } from '../kafka-parts.ts'

/** How long the others leave the number 0 to the keeper, or to the group that an upgrade has named. It may have no port. */
const KEEPER_MS = 3000
const FIRST_MS = 600_000

type Parts = Pick<LeaderParts, 'broker' | 'state'>

/** Whether a group with the port has yet to enter the Kafka cluster of its catalogue. */
export function isEntering({ broker: { catalogue, store }, state: { peers } }: Parts): boolean {
  return (
    !peers.isMember &&
    (catalogue.get(CLUSTER, '')?.level ?? 0) >= KAFKA_MEMBERSHIP.level &&
    store.features.allows(KAFKA_MEMBERSHIP) &&
    catalogue.get(GROUPS, peers.own)?.state === 'active'
  )
}

/** Whether Kafka clients have left a trace. Their traffic must not wait for the keeper. */
export function hasServedAlone({ state }: Parts): boolean {
  const { kafkaGroups, producerTransactions, topicForms, usedTopics } = state
  return [kafkaGroups.table, producerTransactions, topicForms.table, usedTopics.table].some(
    ({ all }) => all.size > 0,
  )
}

export function useOf(parts: Parts, hasClients: boolean): KafkaUse {
  const { peers, producerTransactions } = parts.state
  if (peers.isMember) return 'member'
  if (hasClients || [...producerTransactions.all.values()].some(({ status }) => status === 'open'))
    return 'busy'
  return hasServedAlone(parts) ? 'used' : 'new'
}

/** The cluster id of a group outside a Kafka cluster. */
export function ownClusterIdOf({ broker: { settings }, state }: Parts): string {
  return state.producerIds.clusterId ?? `${settings.brokerClusterName}-${settings.brokerName}`
}

/**
 * Records this group as a member.
 * @param waitedMs since the first attempt
 * @throws MqError with the reason to try again; as `Catalogue.change`
 */
export async function enter(parts: Parts, waitedMs: number): Promise<void> {
  const { catalogue, store } = parts.broker
  // older replicas must be refused before other groups rely on this one
  store.features.use(KAFKA_MEMBERSHIP)
  await catalogue.change((draft) => addMember(draft, parts, waitedMs), { reach: 'here' })
}

/** The groups that serve clients. The others get no new partitions, and answer no questions about offsets. */
export function groupsWithPort({ broker: { catalogue }, state: { peers } }: Parts): string[] {
  return peers.groups.filter((group) => group === peers.own || !catalogue.get(KAFKA_GROUPS, group)?.lacksPort)
}

/** Records whether this leader has the port, if that has changed. */
export async function recordPort({ broker: { catalogue } }: Parts, hasPort: boolean): Promise<void> {
  const { group } = catalogue
  if (hasPort === !catalogue.get(KAFKA_GROUPS, group)?.lacksPort) return
  const edit = (draft: Draft): void => {
    const member = draft.get(KAFKA_GROUPS, group)
    if (member) draft.set(KAFKA_GROUPS, group, { ...member, lacksPort: !hasPort })
  }
  await catalogue.change(edit, { reach: 'here' })
}

/** Lets a later group with the name of a removed one begin anew. */
export async function forgetRemoved({ broker: { catalogue } }: Parts): Promise<void> {
  for (const [group] of [...catalogue.all(KAFKA_GROUPS)])
    if (!catalogue.get(GROUPS, group))
      await catalogue.change((draft) => draft.get(GROUPS, group) ?? draft.delete(KAFKA_GROUPS, group), {
        reach: 'here',
      })
}

function addMember(draft: Draft, parts: Parts, waitedMs: number): void {
  const { own } = parts.state.peers
  if (draft.get(KAFKA_GROUPS, own) || draft.get(GROUPS, own)?.state !== 'active') return
  const { id, nextNumber: number } = draft.get(KAFKA_CLUSTER, '') ?? {
    id: ownClusterIdOf(parts),
    nextNumber: 0,
  }
  if (number === 0) checkTurn(draft, own, waitedMs)
  if (number >= KAFKA_GROUPS_MAX)
    throw new MqError('refused', `${KAFKA_GROUPS_MAX} groups have entered, which is the limit`)
  draft.set(KAFKA_CLUSTER, '', { id, nextNumber: number + 1 })
  draft.set(KAFKA_GROUPS, own, { number })
}

function checkTurn(draft: Draft, own: string, waitedMs: number): void {
  const cluster = draft.get(CLUSTER, '')
  const named =
    cluster?.first && draft.get(GROUPS, cluster.first)?.state === 'active' ? cluster.first : undefined
  const first = named ?? cluster?.keeper
  if (first !== own && waitedMs < (named ? FIRST_MS : KEEPER_MS))
    throw new MqError('busy', `${first} enters first, because the cluster gets its id`)
}
