import { parseLightName } from '../protocol/model/lite-names.ts'
import { isRetryTopic, RETRY_TOPIC_PREFIX } from '../protocol/model/names.ts'
import type { Access, Action } from './policy.ts'

/** Permissions for a retry topic are those of its group. `%RETRY%group+topic` also names a topic. Those for a lite topic are its parent's. */
export function topicAccess(topic: string, anyOf: readonly Action[]): Access {
  if (isRetryTopic(topic))
    return groupAccess(topic.slice(RETRY_TOPIC_PREFIX.length).replace(/\+.*/, ''), anyOf)
  return { resource: { type: 'Topic', name: parseLightName(topic)?.parent ?? topic }, anyOf }
}

export function groupAccess(group: string, anyOf: readonly Action[]): Access {
  return { resource: { type: 'Group', name: group }, anyOf }
}

/** Returns what a group needs to use a topic. */
export function consumingAccess(topicName: string, groupName: string, anyOf: readonly Action[]): Access[] {
  const own = RETRY_TOPIC_PREFIX + groupName
  if (topicName === own) return [groupAccess(groupName, anyOf)]
  const isOwn = topicName.startsWith(`${own}_`) || topicName.startsWith(`${own}+`)
  // the name is ambiguous: the retry topic of group a for topic b is also that of group a_b
  const ofTopic = isOwn ? topicName.slice(own.length + 1) : topicName
  return [topicAccess(ofTopic, anyOf), groupAccess(groupName, anyOf)]
}
