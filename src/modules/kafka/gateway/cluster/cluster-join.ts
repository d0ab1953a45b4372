import { MqError } from '../../../../base/errors.ts'
import type { CatalogueDraft } from '../../../../broker/tables/catalogue/section.ts'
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

/** How long other groups wait for the catalogue keeper, which may have no Kafka port, to join as group 0. */
const KEEPER_JOIN_WAIT_MS = 3000
const FIRST_GROUP_JOIN_WAIT_MS = 600_000

type ClusterJoinParts = Pick<LeaderParts, 'broker' | 'state'>

/** Whether this broker group can join its catalogue's Kafka cluster, and has not joined yet. */
export function isJoinPending({ broker: { catalogue, store }, state: { peers } }: ClusterJoinParts): boolean {
  return (
    !peers.isMember &&
    (catalogue.get(CLUSTER, '')?.level ?? 0) >= KAFKA_MEMBERSHIP.level &&
    store.features.allows(KAFKA_MEMBERSHIP) &&
    catalogue.get(GROUPS, peers.own)?.state === 'active'
  )
}

/** Whether Kafka clients used this group before it joined the cluster. If so, they are served during the join. */
export function hasServedAlone({ state }: ClusterJoinParts): boolean {
  const { kafkaGroups, producerTransactions, topicForms, usedTopics } = state
  return [kafkaGroups.table, producerTransactions, topicForms.table, usedTopics.table].some(
    ({ all }) => all.size > 0,
  )
}

export function kafkaUsageOf(parts: ClusterJoinParts, hasClients: boolean): KafkaUse {
  const { peers, producerTransactions } = parts.state
  if (peers.isMember) return 'member'
  if (hasClients || [...producerTransactions.all.values()].some(({ status }) => status === 'open'))
    return 'busy'
  return hasServedAlone(parts) ? 'used' : 'new'
}

/** The Kafka cluster id of a standalone broker group. */
export function ownClusterIdOf({ broker: { settings }, state }: ClusterJoinParts): string {
  return state.producerIds.clusterId ?? `${settings.brokerClusterName}-${settings.brokerName}`
}

/**
 * Records this broker group in the catalogue as a member of the Kafka cluster.
 * @param waitedMs time since the first attempt
 * @throws MqError with the reason to try again; as `Catalogue.change`
 */
export async function joinKafkaCluster(parts: ClusterJoinParts, waitedMs: number): Promise<void> {
  const { catalogue, store } = parts.broker
  // Mark the store format first, so that older replicas are refused before other groups rely on this group.
  store.features.use(KAFKA_MEMBERSHIP)
  await catalogue.change((draft) => addMember(draft, parts, waitedMs), { reach: 'here' })
}

/** The broker groups with a Kafka port. The others get no new partitions, and answer no offset requests. */
export function groupsWithPort({ broker: { catalogue }, state: { peers } }: ClusterJoinParts): string[] {
  return peers.groups.filter((group) => group === peers.own || !catalogue.get(KAFKA_GROUPS, group)?.lacksPort)
}

/** Records in the catalogue whether this leader has a Kafka port, if the entry is outdated. */
export async function recordPort(
  { broker: { catalogue } }: ClusterJoinParts,
  hasPort: boolean,
): Promise<void> {
  const { group } = catalogue
  if (hasPort === !catalogue.get(KAFKA_GROUPS, group)?.lacksPort) return
  const edit = (draft: CatalogueDraft): void => {
    const member = draft.get(KAFKA_GROUPS, group)
    if (member) draft.set(KAFKA_GROUPS, group, { ...member, lacksPort: !hasPort })
  }
  await catalogue.change(edit, { reach: 'here' })
}

/** Deletes removed broker groups from the Kafka cluster, so that a new group can reuse such a name. */
export async function forgetRemovedGroups({ broker: { catalogue } }: ClusterJoinParts): Promise<void> {
  for (const [group] of [...catalogue.all(KAFKA_GROUPS)])
    if (!catalogue.get(GROUPS, group))
      await catalogue.change((draft) => draft.get(GROUPS, group) ?? draft.delete(KAFKA_GROUPS, group), {
        reach: 'here',
      })
}

function addMember(draft: CatalogueDraft, parts: ClusterJoinParts, waitedMs: number): void {
  const { own } = parts.state.peers
  if (draft.get(KAFKA_GROUPS, own) || draft.get(GROUPS, own)?.state !== 'active') return
  const { id, nextNumber: number } = draft.get(KAFKA_CLUSTER, '') ?? {
    id: ownClusterIdOf(parts),
    nextNumber: 0,
  }
  if (number === 0) checkMayJoinFirst(draft, own, waitedMs)
  if (number >= KAFKA_GROUPS_MAX)
    throw new MqError('refused', `${KAFKA_GROUPS_MAX} groups have entered, which is the limit`)
  draft.set(KAFKA_CLUSTER, '', { id, nextNumber: number + 1 })
  draft.set(KAFKA_GROUPS, own, { number })
}

function checkMayJoinFirst(draft: CatalogueDraft, own: string, waitedMs: number): void {
  const cluster = draft.get(CLUSTER, '')
  const named =
    cluster?.first && draft.get(GROUPS, cluster.first)?.state === 'active' ? cluster.first : undefined
  const first = named ?? cluster?.keeper
  if (first !== own && waitedMs < (named ? FIRST_GROUP_JOIN_WAIT_MS : KEEPER_JOIN_WAIT_MS))
    throw new MqError('busy', `${first} enters first, because the cluster gets its id`)
}
