// The ids of topics, as Kafka clients see them.
import { idOf } from '../../broker/metadata/topic-ids.ts'
import type { Topic } from '../../broker/metadata/topic-table.ts'
import { uuid } from './codec/schema.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { kafkaTopicOf } from './names.ts'
import { isVisible } from './partitions.ts'

/** Zero while a replica may not know the id. */
export function topicIdOf({ broker }: GatewayParts, topic: Topic): Buffer {
  return broker.topics.ids.areShared ? Buffer.from(idOf(topic), 'base64url') : uuid.fallback
}

/**
 * Returns the Kafka name of the topic with an id. Requires `topics.ids.isComplete`. Use the name in the same turn:
 * later it can belong to another topic.
 */
export function nameWithId({ broker }: GatewayParts, topicId: Buffer): string | undefined {
  const topic = broker.topics.ids.find(topicId.toString('base64url'))
  return topic && isVisible(topic) ? kafkaTopicOf(topic.name) : undefined
}
