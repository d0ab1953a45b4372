import {
  isRetryTopic,
  poppedTopicOf,
  popRetryTopicOf,
  popRetryTopicV2Of,
  RETRY_TOPIC_PREFIX,
  retryTopicOf,
} from './names.ts'

/** The consumer group, and for pops also the topic, that a retry message belongs to. */
export interface RetryOwner {
  readonly group: string
  /** The topic that the group pops from. Undefined for the retries of its pulls. */
  readonly topic?: string | undefined
}

/** Returns the owner of a retry topic if its name is derived from this group; otherwise undefined. */
export function ownerIn(name: string, group: string): RetryOwner | undefined {
  if (name === retryTopicOf(group)) return { group }
  const topic = poppedTopicOf(group, name)
  return topic === name ? undefined : { group, topic }
}

/** Returns all owners whose retry topic would have this name. Their groups differ. */
export function possibleOwnersOf(name: string): RetryOwner[] {
  if (!isRetryTopic(name)) return []
  const rest = name.slice(RETRY_TOPIC_PREFIX.length)
  const cutAt = (at: number): RetryOwner => ({ group: rest.slice(0, at), topic: rest.slice(at + 1) })
  if (rest.includes('+')) return [cutAt(rest.indexOf('+'))]
  return [{ group: rest }, ...Array.from(rest.matchAll(/(?<=.)_(?=.)/g), ({ index }) => cutAt(index))]
}

/** The topics in which an owner can have retries, whatever the settings are now. */
export function retryTopicsOf({ group, topic }: RetryOwner): string[] {
  return topic === undefined
    ? [retryTopicOf(group)]
    : [popRetryTopicOf(group, topic), popRetryTopicV2Of(group, topic)]
}
