import { adminFeature } from './admin/admin-feature.ts'
import type { Feature } from './call.ts'
import { consumerFeature } from './consumer-groups/consumer-feature.ts'
import { CONSUMER_GROUPS } from './consumer-groups/consumer-kind.ts'
import { fetchFeature } from './fetch/fetch-feature.ts'
import { CLASSIC_GROUPS } from './groups/classic-kind.ts'
import { GroupCoordinator } from './groups/group-coordinator.ts'
import { groupFeature } from './groups/group-feature.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { listedClients } from './listed-clients.ts'
import { produceFeature } from './produce/produce-feature.ts'
import { SaslFeature } from './sasl/sasl-feature.ts'
import { shareFeature } from './share/share-feature.ts'
import { SHARE_KIND } from './share/share-group.ts'
import { topicFeature } from './topics/topic-feature.ts'
import { StuckProducers } from './transactions/stuck-producers.ts'
import { transactionFeature } from './transactions/transaction-feature.ts'

/** Creates the parts of a gateway. ApiVersions offers only calls that they handle. */
export function featuresOf(parts: GatewayParts): Feature[] {
  const coordinator = new GroupCoordinator(parts, [CLASSIC_GROUPS, CONSUMER_GROUPS, SHARE_KIND])
  const stuck = new StuckProducers(parts)
  return [
    topicFeature(parts, stuck),
    produceFeature(parts),
    groupFeature(parts, coordinator),
    consumerFeature(parts, coordinator),
    transactionFeature(parts, coordinator, stuck),
    fetchFeature(parts, coordinator),
    shareFeature(parts, coordinator),
    listedClients(parts, coordinator),
    adminFeature(parts),
    new SaslFeature(parts),
  ]
}
