import { parseLightName } from '../protocol/model/lite-names.ts'
import { isRetryTopic, RETRY_TOPIC_PREFIX } from '../protocol/model/names.ts'
import type { Access, Action } from './policy.ts'

/**
 * Returns the access that a topic requires. A retry topic maps to its group, and a lite topic to its parent topic.
 * `%RETRY%group+topic` also names a topic.
 */
export function topicAccess(topic: string, anyOf: readonly Action[]): Access {
  if (isRetryTopic(topic))
    return groupAccess(topic.slice(RETRY_TOPIC_PREFIX.length).replace(/\+.*/, ''), anyOf)
  return { resource: { type: 'Topic', name: parseLightName(topic)?.parent ?? topic }, anyOf }
}

export function groupAccess(group: string, anyOf: readonly Action[]): Access {
  return { resource: { type: 'Group', name: group }, anyOf }
}

/** Returns the permissions that a consumer group needs to consume a topic. */
export function consumingAccess(topicName: string, groupName: string, anyOf: readonly Action[]): Access[] {
  const own = RETRY_TOPIC_PREFIX + groupName
  if (topicName === own) return [groupAccess(groupName, anyOf)]
  const isOwn = topicName.startsWith(`${own}_`) || topicName.startsWith(`${own}+`)
  // The name is ambiguous: group a's retry topic for topic b has the same name as group a_b's retry topic.
  const ofTopic = isOwn ? topicName.slice(own.length + 1) : topicName
  return [topicAccess(ofTopic, anyOf), groupAccess(groupName, anyOf)]
}
