import { adminApiFamily } from './admin/admin-feature.ts'
import type { ApiFamily } from './call.ts'
import { consumerApiFamily } from './consumer-groups/consumer-feature.ts'
import { CONSUMER_GROUPS } from './consumer-groups/consumer-kind.ts'
import { fetchApiFamily } from './fetch/fetch-feature.ts'
import { CLASSIC_GROUPS } from './groups/classic-kind.ts'
import { GroupCoordinator } from './groups/group-coordinator.ts'
import { groupApiFamily } from './groups/group-feature.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { listedClients } from './listed-clients.ts'
import { produceApiFamily } from './produce/produce-feature.ts'
import { SaslApiFamily } from './sasl/sasl-feature.ts'
import { shareApiFamily } from './share/share-feature.ts'
import { SHARE_GROUP_KIND } from './share/share-group.ts'
import { topicApiFamily } from './topics/topic-feature.ts'
import { StuckProducers } from './transactions/stuck-producers.ts'
import { transactionApiFamily } from './transactions/transaction-feature.ts'

/** Creates all API families of a gateway. ApiVersions advertises only the calls that they handle. */
export function apiFamiliesOf(parts: GatewayParts): ApiFamily[] {
  const coordinator = new GroupCoordinator(parts, [CLASSIC_GROUPS, CONSUMER_GROUPS, SHARE_GROUP_KIND])
  const stuck = new StuckProducers(parts)
  return [
    topicApiFamily(parts, stuck),
    produceApiFamily(parts),
    groupApiFamily(parts, coordinator),
    consumerApiFamily(parts, coordinator),
    transactionApiFamily(parts, coordinator, stuck),
    fetchApiFamily(parts, coordinator),
    shareApiFamily(parts, coordinator),
    listedClients(parts, coordinator),
    adminApiFamily(parts),
    new SaslApiFamily(parts),
  ]
}
