import type { Topic } from '../../../broker/tables/metadata/topic-table.ts'
import { isRetryTopic, isSystemTopic } from '../../../protocol/model/names.ts'
import { kafkaTopicOf, storedTopicOf, topicNameProblem } from '../model/names.ts'
import { ErrorCode } from './codec/error-code.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type KafkaTopic, topicOf } from './kafka-topic.ts'
import { type ErrorFields, Refusal } from './refusal.ts'

/** Kafka's internal topics. Tools would take an ordinary topic of such a name for the real one. */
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

/** Tells the two results of `findTopic` apart. */
export function isTopic(found: KafkaTopic | ErrorFields): found is KafkaTopic {
  return !('errorCode' in found)
}

/**
 * Returns the topic that Kafka clients know by a name, or why they cannot use it. Check the user's permission
 * first, because the result shows whether the topic exists.
 * @param retryCode for a topic that may be in a missing page of the catalogue. Clients expect another one in each call
 */
export function findTopic(
  parts: Pick<GatewayParts, 'broker' | 'cluster' | 'log' | 'watcher'>,
  name: string,
  retryCode: number = ErrorCode.LEADER_NOT_AVAILABLE,
): KafkaTopic | ErrorFields {
  const { broker, cluster, log } = parts
  const stored = storedTopicOf(name)
  if (stored === undefined) return invalid(topicNameProblem(name) ?? '')
  const topic = topicOf(broker, stored)
  if (topic ? !isVisible(topic) : isReserved(stored)) return invalid(reservation(name))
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
    return invalid(problem)
  }
  if (topic) return topic
  const tooLong = broker.topics.lengthProblemOf(stored)
  if (tooLong !== undefined) return invalid(tooLong)
  // a replica can be behind, and producers give up the records of a topic that does not exist
  if (!cluster.isLeader)
    return {
      errorCode: ErrorCode.LEADER_NOT_AVAILABLE,
      errorMessage: `this broker does not know topic ${name}, and could not ask the leader. Try again`,
    }
  if (!broker.catalogue.table.log.isWhole)
    return { errorCode: retryCode, errorMessage: 'this broker is still copying the catalogue. Try again' }
  return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: `topic ${name} does not exist` }
}

/** The error for a partition whose queue this group does not have. */
export function absenceOf(topic: KafkaTopic, partition: number): number {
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
    absenceOf(topic, partition),
    place
      ? `partition ${partition} of topic ${name} is on ${place.group}`
      : `topic ${name} has no partition ${partition}`,
  )
}

function isReserved(stored: string): boolean {
  return isSystemTopic(stored) || isRetryTopic(stored) || INTERNAL_TOPICS.has(stored)
}

function reservation(name: string): string {
  const owner = INTERNAL_TOPICS.has(name)
    ? 'an internal Kafka topic, which TernMQ does not have'
    : 'the broker'
  return `the name ${name} is reserved for ${owner}`
}

function invalid(errorMessage: string): ErrorFields {
  return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, errorMessage }
}
