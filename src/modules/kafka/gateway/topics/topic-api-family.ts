import type { ApiFamily } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { StuckProducers } from '../transactions/stuck-producers.ts'
import { alterConfigsHandlers } from './alter-configs.ts'
import { describeClusterHandler, findCoordinatorHandler } from './cluster-calls.ts'
import { createPartitionsHandler, createTopicsHandler } from './create-topics.ts'
import { deleteRecordsHandler } from './delete-records.ts'
import { deleteTopicsHandler } from './delete-topics.ts'
import { describeConfigsHandler } from './describe-configs.ts'
import { metadataHandler } from './metadata.ts'

/** The calls that describe the cluster, and those that create, change and delete topics. */
export function topicApiFamily(parts: GatewayParts, stuck: StuckProducers): ApiFamily {
  const handlers = [
    metadataHandler(parts),
    findCoordinatorHandler(parts, stuck),
    describeClusterHandler(parts),
    createTopicsHandler(parts),
    createPartitionsHandler(parts),
    deleteTopicsHandler(parts),
    deleteRecordsHandler(parts),
    describeConfigsHandler(parts),
    ...alterConfigsHandlers(parts),
  ]
  return { handlers }
}
