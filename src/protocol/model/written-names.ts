// Operators write Kafka's names in policies and quotas, but requests are checked with the stored aliases. A name that
// RocketMQ allows stands for itself. So `a%b` is the alias of `a.b`, not the group id `a%b`.
import { groupAliasOf, topicAliasOf } from './kafka-aliases.ts'
import { DLQ_TOPIC_PREFIX, dlqTopicOf, isDlqTopic } from './names.ts'

/** Returns the stored name for a topic name, alias or prefix that an operator has written. */
export function storedTopicNameOf(written: string): string {
  if (!isDlqTopic(written)) return topicAliasOf(written)
  return dlqTopicOf(storedGroupNameOf(written.slice(DLQ_TOPIC_PREFIX.length)))
}

/** Returns a test of whether a stored name has a text in any case, as it is stored or as Kafka's clients write it. */
export function storedNameSearch(kind: 'topic' | 'group', text: string): (stored: string) => boolean {
  const alias = kind === 'topic' ? storedTopicNameOf(text) : storedGroupNameOf(text)
  const sought = alias.toLowerCase()
  return (stored) => stored.toLowerCase().includes(sought)
}

/** Returns the stored name for a group or transactional id that an operator has written. */
export function storedGroupNameOf(written: string): string {
  return /^[\w%|-]*$/.test(written) ? written : groupAliasOf(written)
}
