import type { Broker } from '../../../broker/broker.ts'
import { kafkaTopicOf } from '../model/names.ts'
import type { GatewayParts, KafkaSettings } from './kafka-parts.ts'

const TOPICS_IN_WARNING_MAX = 5

/** The `min.insync.replicas` of a topic, by its stored name. */
export function minInsyncOf(
  { broker, settings }: Pick<GatewayParts, 'broker' | 'settings'>,
  topic: string,
): number {
  return broker.policies.of(topic).copiesMin ?? settings.kafkaMinInsyncReplicas
}

/** Returns a warning about `min.insync.replicas` values above the replica count. Undefined if there are none. */
export function minInsyncWarningOf(
  { confirmations, policies, role }: Broker,
  settings: KafkaSettings,
): string | undefined {
  const { replicaCount } = confirmations
  const names = settings.kafkaMinInsyncReplicas > replicaCount ? ['the broker (kafkaMinInsyncReplicas)'] : []
  for (const [topic, { copiesMin = 1 }] of policies.table.all)
    if (copiesMin > replicaCount) names.push(kafkaTopicOf(topic) ?? topic)
  if (names.length === 0 || role.isSlave) return undefined
  const more =
    names.length > TOPICS_IN_WARNING_MAX ? ` and ${names.length - TOPICS_IN_WARNING_MAX} more topics` : ''
  const copies = replicaCount === 1 ? 'one copy' : `${replicaCount} copies`
  return `min.insync.replicas of ${names.slice(0, TOPICS_IN_WARNING_MAX).join(', ')}${more} exceeds the number of replicas, so acks=all succeeds with ${copies}. Add a replica, or lower the setting`
}
