import { parseLightName } from '../protocol/model/lite-names.ts'
import { isRetryTopic, RETRY_TOPIC_PREFIX } from '../protocol/model/names.ts'
import type { Access, Action } from './policy.ts'

/**
 * Returns the permission needed to use a topic. A retry topic, even one named `%RETRY%group+topic`, needs the
 * permission on its group, and a lite topic the one on its parent topic.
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
  // For `%RETRY%a_b`, also require access to topic b: the name could equally be the retry topic of a group a_b.
  const ofTopic = isOwn ? topicName.slice(own.length + 1) : topicName
  return [topicAccess(ofTopic, anyOf), groupAccess(groupName, anyOf)]
}
