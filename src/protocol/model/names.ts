import { MqError } from '../../base/errors.ts'

/** Maximum length of a topic name. Retry and DLQ topics may be longer: they contain a group name, and some a topic name too. */
export const TOPIC_LENGTH_MAX = 249
export const RETRY_TOPIC_LENGTH_MAX = 512

/** The topic length limit of RocketMQ, and of TernMQ up to 0.2.0. */
const SHORT_TOPIC_LENGTH_MAX = 127
const SHORT_RETRY_TOPIC_LENGTH_MAX = 255

/** Maximum length of a group name (RocketMQ up to 5.3.3; clients of later releases reject more than 120 characters). */
export const GROUP_LENGTH_MAX = 255

/** Prefixes of the topics with a group's retry messages and with its dead letters. */
export const RETRY_TOPIC_PREFIX = '%RETRY%'
export const DLQ_TOPIC_PREFIX = '%DLQ%'

/** Prefix of system topics that RocketMQ creates at run time (`rmq_sys_wheel_timer`). */
export const SYSTEM_TOPIC_PREFIX = 'rmq_sys_'

/** Prefix of the topics that store streams which other protocols can use too. */
export const PUBLIC_STREAM_PREFIX = 'amq%stream%'

export function publicStreamTopicOf(stream: string): string {
  return PUBLIC_STREAM_PREFIX + stream.replaceAll('.', '%')
}

/** Prefix of the topics that store a virtual host's streams and exchanges. */
export const VHOST_TOPIC_PREFIX = 'rmq_sys_host_'

/** RocketMQ's system topics. */
export const SystemTopic = {
  /** Template for topics that are created automatically with the first message. */
  AUTO_CREATE: 'TBW102',
  SCHEDULE: 'SCHEDULE_TOPIC_XXXX',
  BENCHMARK: 'BenchmarkTest',
  TRANS_HALF: 'RMQ_SYS_TRANS_HALF_TOPIC',
  TRANS_OP_HALF: 'RMQ_SYS_TRANS_OP_HALF_TOPIC',
  TRANS_CHECK_MAX_TIME: 'TRANS_CHECK_MAX_TIME_TOPIC',
  TRACE: 'RMQ_SYS_TRACE_TOPIC',
  SELF_TEST: 'SELF_TEST_TOPIC',
  OFFSET_MOVED_EVENT: 'OFFSET_MOVED_EVENT',
  ROCKSDB_OFFSET: 'CHECKPOINT_TOPIC',
  /** Messages with a delivery time (TimerMessageStore). */
  TIMER: 'rmq_sys_wheel_timer',
} as const

/** Internal topic of the records that outlive their log files (docs/operations/retention.md). No table lists it. */
export const RETAINED_TOPIC = 'rmq_sys_kept'

/** States of the transactions of Kafka's producers. It has a queue, but is not in the table of topics. */
export const PRODUCER_TRANSACTION_TOPIC = 'rmq_sys_kafka_transactions'

/**
 * Internal topic with the messages and the journal of the queue engine. It is in no topic table, and no client may use
 * it. The dot makes the name invalid, so that no producer can create it.
 */
export const QUEUES_TOPIC = 'rmq_sys_q.data'

/** Groups that RocketMQ's clients and tools use without creating them. */
export const SystemGroup = {
  DEFAULT_PRODUCER: 'DEFAULT_PRODUCER',
  DEFAULT_CONSUMER: 'DEFAULT_CONSUMER',
  TOOLS_CONSUMER: 'TOOLS_CONSUMER',
  SCHEDULE_CONSUMER: 'SCHEDULE_CONSUMER',
  FILTERSRV_CONSUMER: 'FILTERSRV_CONSUMER',
  MONITOR_CONSUMER: '__MONITOR_CONSUMER',
  CLIENT_INNER_PRODUCER: 'CLIENT_INNER_PRODUCER',
  SELF_TEST_PRODUCER: 'SELF_TEST_P_GROUP',
  SELF_TEST_CONSUMER: 'SELF_TEST_C_GROUP',
  ONS_HTTP_PROXY: 'CID_ONS-HTTP-PROXY',
  ONS_API_PERMISSION: 'CID_ONSAPI_PERMISSION',
  ONS_API_OWNER: 'CID_ONSAPI_OWNER',
  ONS_API_PULL: 'CID_ONSAPI_PULL',
  TRANS: 'CID_RMQ_SYS_TRANS',
  REVIVE: 'CID_RMQ_SYS_REVIVE_GROUP',
} as const

const SYSTEM_GROUP_PREFIX = 'CID_RMQ_SYS_'

const systemTopics: ReadonlySet<string> = new Set(Object.values(SystemTopic))
const predefinedGroups: ReadonlySet<string> = new Set(Object.values(SystemGroup))
const forbiddenTopics: ReadonlySet<string> = new Set([
  SystemTopic.SCHEDULE,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_OP_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
  SystemTopic.SELF_TEST,
  SystemTopic.OFFSET_MOVED_EVENT,
  SystemTopic.TIMER,
  RETAINED_TOPIC,
  PRODUCER_TRANSACTION_TOPIC,
])

/**
 * Checks a topic name with the rules of RocketMQ's TopicValidator, but with higher limits for its length.
 * @throws MqError invalidParameter with the violated rule
 */
export function checkTopic(topic: string): void {
  const isOfGroup = isRetryTopic(topic) || isDlqTopic(topic)
  checkName('topic', topic, isOfGroup ? RETRY_TOPIC_LENGTH_MAX : TOPIC_LENGTH_MAX)
}

/** Whether RocketMQ and TernMQ 0.2.0 refuse a topic name because of its length. */
export function isLongTopic(topic: string): boolean {
  const isOfGroup = isRetryTopic(topic) || isDlqTopic(topic)
  return topic.length > (isOfGroup ? SHORT_RETRY_TOPIC_LENGTH_MAX : SHORT_TOPIC_LENGTH_MAX)
}

/**
 * Checks a group name.
 * @throws MqError invalidParameter with the violated rule
 */
export function checkGroup(group: string): void {
  checkName('group', group, GROUP_LENGTH_MAX)
}

/** Whether a topic is a RocketMQ system topic. */
export function isSystemTopic(topic: string): boolean {
  return systemTopics.has(topic) || topic.startsWith(SYSTEM_TOPIC_PREFIX)
}

/** Whether a topic belongs to a stream or an exchange. It is in the table of topics, without any permission. */
export function isVhostTopic(topic: string): boolean {
  return topic.startsWith(VHOST_TOPIC_PREFIX) && /_(due|out|stream)_[\w-]{22}$/.test(topic)
}

/** Whether no request may read or change a topic, because that would bypass the permissions of virtual hosts. */
export function isPrivateTopic(topic: string): boolean {
  return topic === QUEUES_TOPIC || isVhostTopic(topic)
}

/**
 * Whether clients may not send to this topic, because the broker uses it internally. TBW102 and the
 * trace topic are allowed.
 */
export function isForbiddenToSend(topic: string): boolean {
  return forbiddenTopics.has(topic) || isPrivateTopic(topic)
}

/**
 * Checks the topic of a message from a client.
 * @throws MqError invalidParameter; noPermission if the broker uses the topic internally
 */
export function checkTopicToSend(topic: string): void {
  checkTopic(topic)
  if (isForbiddenToSend(topic))
    throw new MqError('noPermission', `sending to the system topic ${topic} is forbidden`)
}

/** Whether a group exists without being created, because it is predefined or internal (`CID_RMQ_SYS_*`). */
export function isSystemGroup(group: string): boolean {
  return predefinedGroups.has(group) || hasSystemPrefix(group)
}

/** Whether a group belongs to RocketMQ's own components, such as its proxy. */
export function hasSystemPrefix(group: string): boolean {
  return group.startsWith(SYSTEM_GROUP_PREFIX)
}

/** Whether a topic contains retry messages of a group, including those of pop consumers. */
export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_TOPIC_PREFIX)
}

/** Whether a topic contains dead letters. */
export function isDlqTopic(topic: string): boolean {
  return topic.startsWith(DLQ_TOPIC_PREFIX)
}

/** Topic with the retry messages of a group. */
export function retryTopicOf(group: string): string {
  return RETRY_TOPIC_PREFIX + group
}

/** Topic with the dead letters of a group. */
export function dlqTopicOf(group: string): string {
  return DLQ_TOPIC_PREFIX + group
}

/** Topic with the retry messages of a group that pops from a topic, in the default naming (v1). */
export function popRetryTopicOf(group: string, topic: string): string {
  return `${RETRY_TOPIC_PREFIX}${group}_${topic}`
}

/** The pop retry topic with `enableRetryTopicV2`. Names cannot contain `+`, so group and topic can be separated. */
export function popRetryTopicV2Of(group: string, topic: string): string {
  return `${RETRY_TOPIC_PREFIX}${group}+${topic}`
}

/**
 * Original topic of a message that a group popped from this topic, which may be a retry topic
 * (KeyBuilder.parseNormalTopic).
 */
export function poppedTopicOf(group: string, topic: string): string {
  const prefix = RETRY_TOPIC_PREFIX + group
  const isOfGroup = topic.startsWith(`${prefix}_`) || topic.startsWith(`${prefix}+`)
  return isOfGroup ? topic.slice(prefix.length + 1) : topic
}

/** Whether a topic is a pop retry topic in v2 naming. */
export function isPopRetryTopicV2(topic: string): boolean {
  return isRetryTopic(topic) && topic.includes('+')
}

/**
 * Returns the group of a retry or DLQ topic, and undefined for other topics. For a pop retry topic
 * v1 the result contains group and topic.
 */
export function groupOfTopic(topic: string): string | undefined {
  if (isRetryTopic(topic)) return topic.slice(RETRY_TOPIC_PREFIX.length)
  return isDlqTopic(topic) ? topic.slice(DLQ_TOPIC_PREFIX.length) : undefined
}

/** Topic with the check points and acknowledgements of popped messages (PopAckConstants). */
export function reviveTopicOf(clusterName: string): string {
  return `${SYSTEM_TOPIC_PREFIX}REVIVE_LOG_${clusterName}`
}

/** Topic that delivers replies of the request-reply feature to the clients of a cluster. */
export function replyTopicOf(clusterName: string): string {
  return `${clusterName}_REPLY_TOPIC`
}

function checkName(kind: 'topic' | 'group', name: string, lengthMax: number): void {
  if (name.trim() === '') throw new MqError('invalidParameter', `the ${kind} name is empty`)
  if (name.length > lengthMax) {
    const shown = `${name.slice(0, 40)}...`
    throw new MqError(
      'invalidParameter',
      `${kind} name ${shown} is too long: ${name.length} characters, the maximum is ${lengthMax}`,
    )
  }
  if (!/^[%|a-zA-Z0-9_-]+$/.test(name)) {
    const shown = JSON.stringify(name)
    throw new MqError(
      'invalidParameter',
      `invalid ${kind} name ${shown}: only letters, digits and % | _ - are allowed`,
    )
  }
}

/** Whether a topic belongs to applications, and not to the broker, a consumer group or a stream. */
export function isOrdinaryTopic({
  isSystem,
  name,
}: {
  readonly isSystem: boolean
  readonly name: string
}): boolean {
  return !isSystem && !name.startsWith(PUBLIC_STREAM_PREFIX) && groupOfTopic(name) === undefined
}
