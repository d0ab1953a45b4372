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

/** Returns the consumer group and topic that a retry topic's name encodes. Undefined if it is not `group`'s. */
export function ownerIn(name: string, group: string): RetryOwner | undefined {
  if (name === retryTopicOf(group)) return { group }
  const topic = poppedTopicOf(group, name)
  return topic === name ? undefined : { group, topic }
}

/** Returns each pair of consumer group and topic that could have a retry topic of this name. Names are ambiguous. */
export function possibleOwnersOf(name: string): RetryOwner[] {
  if (!isRetryTopic(name)) return []
  const rest = name.slice(RETRY_TOPIC_PREFIX.length)
  const cutAt = (at: number): RetryOwner => ({ group: rest.slice(0, at), topic: rest.slice(at + 1) })
  if (rest.includes('+')) return [cutAt(rest.indexOf('+'))]
  return [{ group: rest }, ...Array.from(rest.matchAll(/(?<=.)_(?=.)/g), ({ index }) => cutAt(index))]
}

/** All retry topics that a consumer group can have for its pulls or for a popped topic, under any naming setting. */
export function retryTopicsOf({ group, topic }: RetryOwner): string[] {
  return topic === undefined
    ? [retryTopicOf(group)]
    : [popRetryTopicOf(group, topic), popRetryTopicV2Of(group, topic)]
}
