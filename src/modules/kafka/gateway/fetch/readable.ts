import type { Action } from '../../../../auth/policy.ts'
import { messageOf } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { findTopic, isTopic } from '../partitions.ts'

/** The isolation level of consumers that get neither open nor aborted transactions. */
export const READ_COMMITTED = 1

/** Returns the topic if the user has one of these permissions on it; otherwise a Kafka error code. */
export function permittedTopic(
  parts: GatewayParts,
  caller: KafkaCaller,
  name: string,
  anyOf: readonly Action[],
): KafkaTopic | number {
  if (!caller.mayUseTopic(name, anyOf)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
  const found = findTopic(parts, name, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  return isTopic(found) ? found : found.errorCode
}

/** Whether the broker's and topic's settings allow reads. The reason is logged, as the response cannot hold it. */
export function isTopicReadable(
  { broker }: GatewayParts,
  caller: KafkaCaller,
  { config, name }: Topic,
): boolean {
  const isBrokerReadable = isReadable(broker.settings.brokerPermission)
  if (isBrokerReadable && isReadable(config.perm) && !broker.topics.isLocked(name)) return true
  const reason = isBrokerReadable
    ? `topic ${name} is not readable`
    : 'the broker is not readable (brokerPermission)'
  caller.connection.caller.logRefusal(reason)
  return false
}

/**
 * Returns a partition as a consumer sees it. Clients drop markers and aborted records themselves.
 * @throws MqError if its files cannot be read
 */
export function partitionView(
  { store, views }: Broker,
  topic: Topic,
  queueId: number,
  isolationLevel: number,
): QueueView {
  const queue = store.queues.queue(topic.queues, queueId)
  return views.of(queue, 'topic', isolationLevel === READ_COMMITTED ? 'stable' : 'uncommitted')
}

/** Logs a read failure of a queue, and returns a Kafka error code that clients retry. */
export function unreadableCode({ log }: GatewayParts, topic: Topic, queueId: number, error: unknown): number {
  if (topic.isDeleted) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  log.error({ topic: topic.name, queueId, error: messageOf(error) }, 'messages could not be read')
  return ErrorCode.KAFKA_STORAGE_ERROR
}

/** How many partitions of a request are searched concurrently. Only reads from object storage benefit. */
export function searchConcurrencyOf({ store }: Broker): number {
  return store.tier ? 16 : 1
}
