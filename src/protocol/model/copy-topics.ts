import { isDlqTopic, isRetryTopic, RETAINED_TOPIC, reviveTopicOf, SystemTopic } from './names.ts'

/** System topics that hold messages for other topics. Their records name the real topic in REAL_TOPIC. */
export const HOLDING_TOPICS: ReadonlySet<string> = new Set([
  SystemTopic.SCHEDULE,
  SystemTopic.TIMER,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
  RETAINED_TOPIC,
])

const REVIVE_PREFIX = reviveTopicOf('')

/** Whether the records of a topic are copies of other messages, or describe them. */
export function hasCopies(topic: string): boolean {
  return (
    isRetryOrDlqTopic(topic) ||
    HOLDING_TOPICS.has(topic) ||
    topic === SystemTopic.TRACE ||
    topic.startsWith(REVIVE_PREFIX)
  )
}

/** Whether a topic holds a consumer group's retries or dead letters. */
export function isRetryOrDlqTopic(topic: string): boolean {
  return isRetryTopic(topic) || isDlqTopic(topic)
}
