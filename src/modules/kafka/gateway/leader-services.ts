import type { Scope } from '../../../base/scope.ts'
import type { LeaderParts } from './kafka-parts.ts'
import { moveSlots } from './slots/slot-service.ts'
import { announceTopics } from './topics/announced-topics.ts'
import { pinUsedTopics } from './topics/earlier-pins.ts'
import { serveBranches } from './transactions/branches/branch-service.ts'

/**
 * Background services at the leader of each broker group in a Kafka cluster, even without a Kafka port. They start
 * after `KafkaState.start`, or when the group joins, and end when the scope closes.
 */
export const LEADER_SERVICES: readonly ((parts: LeaderParts, scope: Scope) => void)[] = [
  serveBranches,
  moveSlots,
  announceTopics,
  pinUsedTopics,
]
