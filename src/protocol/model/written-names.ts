// Operators write the names of Kafka clients in policies and quotas, and requests are checked with their aliases.
// A name that RocketMQ allows stands for itself. So `a%b` is the alias of `a.b`, not the group id `a%b`.
import { groupAliasOf, topicAliasOf } from './kafka-aliases.ts'
import { DLQ_TOPIC_PREFIX, dlqTopicOf, isDlqTopic } from './names.ts'

/** The stored name of a topic that is written by its name or its alias. Also for the beginning of a name. */
export function meantTopicOf(written: string): string {
  if (!isDlqTopic(written)) return topicAliasOf(written)
  return dlqTopicOf(meantGroupOf(written.slice(DLQ_TOPIC_PREFIX.length)))
}

/** The same for a group or a transactional id. */
export function meantGroupOf(written: string): string {
  return /^[\w%|-]*$/.test(written) ? written : groupAliasOf(written)
}
