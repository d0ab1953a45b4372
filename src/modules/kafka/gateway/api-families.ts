import { adminApiFamily } from './admin/admin-api-family.ts'
import type { ApiFamily } from './call.ts'
import { consumerApiFamily } from './consumer-groups/consumer-api-family.ts'
import { CONSUMER_GROUPS } from './consumer-groups/consumer-kind.ts'
import { fetchApiFamily } from './fetch/fetch-api-family.ts'
import { CLASSIC_GROUPS } from './groups/classic-kind.ts'
import { groupApiFamily } from './groups/group-api-family.ts'
import { GroupCoordinator } from './groups/group-coordinator.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { listedClients } from './listed-clients.ts'
import { produceApiFamily } from './produce/produce-api-family.ts'
import { SaslApiFamily } from './sasl/sasl-api-family.ts'
import { shareApiFamily } from './share/share-api-family.ts'
import { SHARE_GROUP_KIND } from './share/share-group.ts'
import { topicApiFamily } from './topics/topic-api-family.ts'
import { StuckProducers } from './transactions/stuck-producers.ts'
import { transactionApiFamily } from './transactions/transaction-api-family.ts'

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
