import type { Topic } from '../../../broker/tables/metadata/topic-table.ts'
import { isRetryTopic, isSystemTopic } from '../../../protocol/model/names.ts'
import { kafkaTopicOf, storedTopicOf, topicNameProblem } from '../model/names.ts'
import { ErrorCode } from './codec/error-code.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type KafkaTopic, topicOf } from './kafka-topic.ts'
import { type ErrorFields, Refusal } from './refusal.ts'

/** Kafka's internal topic names. They are reserved, or tools would take an ordinary topic for the real one. */
const INTERNAL_TOPICS: ReadonlySet<string> = new Set([
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
  '__cluster_metadata',
])

/** Whether Kafka clients see a topic at all. */
export function isVisible(topic: Topic | KafkaTopic): boolean {
  const local = 'local' in topic ? topic.local : topic
  return !local?.isSystem && !local?.isRetry && !INTERNAL_TOPICS.has(topic.name)
}

/** Whether `findTopic` returned a topic rather than an error. */
export function isTopic(found: KafkaTopic | ErrorFields): found is KafkaTopic {
  return !('errorCode' in found)
}

/**
 * Returns a topic by its Kafka name, or why clients cannot use it. Check the user's permission first, because the
 * result reveals whether the topic exists.
 * @param retryCode returned while the catalogue is incomplete. Each call has its own retriable code
 */
export function findTopic(
  parts: Pick<GatewayParts, 'broker' | 'cluster' | 'log' | 'watcher'>,
  name: string,
  retryCode: number = ErrorCode.LEADER_NOT_AVAILABLE,
): KafkaTopic | ErrorFields {
  const { broker, cluster, log } = parts
  const stored = storedTopicOf(name)
  if (stored === undefined) return invalidTopic(topicNameProblem(name) ?? '')
  const topic = topicOf(broker, stored)
  if (topic ? !isVisible(topic) : isReserved(stored)) return invalidTopic(reservedNameMessage(name))
  if (broker.topics.isLocked(stored))
    return {
      errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
      errorMessage: `topic ${name} belongs to a stream, which needs a login. Set authenticationEnabled`,
    }
  if (broker.mappings.get(stored) || cluster.isElsewhere(stored)) {
    const [why, remedy] = broker.mappings.get(stored)
      ? ['is static', 'ternmq doctor']
      : [
          'has queues on other brokers, outside this Kafka cluster',
          'ternmq cluster upgrade to join them, or ternmq doctor',
        ]
    const problem = `topic ${name} ${why}, so Kafka clients would not see all of it. Run ${remedy}`
    log.warn({ topic: stored, reason: problem }, 'refused a topic to a Kafka client')
    parts.watcher?.topicRefused(stored)
    return invalidTopic(problem)
  }
  if (topic) return topic
  const tooLong = broker.topics.lengthProblemOf(stored)
  if (tooLong !== undefined) return invalidTopic(tooLong)
  // A follower may lag, so it returns a retriable error: producers drop the records of an unknown topic.
  if (!cluster.isLeader)
    return {
      errorCode: ErrorCode.LEADER_NOT_AVAILABLE,
      errorMessage: `this broker does not know topic ${name}, and could not ask the leader. Try again`,
    }
  if (!broker.catalogue.table.log.isConsistent)
    return { errorCode: retryCode, errorMessage: 'this broker is still copying the catalogue. Try again' }
  return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: `topic ${name} does not exist` }
}

/** The error code for a partition whose queue this broker group does not have. */
export function missingPartitionCodeOf(topic: KafkaTopic, partition: number): number {
  return topic.has(partition) && !topic.local?.isDeleted
    ? ErrorCode.NOT_LEADER_OR_FOLLOWER
    : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

/** The id of a partition's queue in `topic.local`. @throws Refusal */
export function requireQueue(topic: KafkaTopic, partition: number): number {
  const queueId = topic.queueOf(partition)
  if (queueId >= 0) return queueId
  const [name, place] = [kafkaTopicOf(topic.name), topic.placeOf(partition)]
  throw new Refusal(
    missingPartitionCodeOf(topic, partition),
    place
      ? `partition ${partition} of topic ${name} is on ${place.group}`
      : `topic ${name} has no partition ${partition}`,
  )
}

function isReserved(stored: string): boolean {
  return isSystemTopic(stored) || isRetryTopic(stored) || INTERNAL_TOPICS.has(stored)
}

function reservedNameMessage(name: string): string {
  const owner = INTERNAL_TOPICS.has(name)
    ? 'an internal Kafka topic, which TernMQ does not have'
    : 'the broker'
  return `the name ${name} is reserved for ${owner}`
}

function invalidTopic(errorMessage: string): ErrorFields {
  return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, errorMessage }
}
