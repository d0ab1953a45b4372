/** This character ends a message property, so no key contains it. */
const SEPARATOR = '\u0002'

/**
 * Builds the key of the message that a recall deletes: its TIMER_DEL_UNIQKEY plus the recall's topic.
 * @param topic empty for the keys in snapshots of earlier releases, which apply to all topics
 */
export function recallKeyOf(deletes: string, topic = ''): string {
  return `${topic}${SEPARATOR}${deletes}`
}

export function partsOfRecallKey(key: string): { readonly topic: string; readonly deletes: string } {
  const at = key.indexOf(SEPARATOR)
  return { topic: key.slice(0, Math.max(at, 0)), deletes: key.slice(at + 1) }
}

/** All recall keys that match a message. RocketMQ may prefix the topic (appendTopicForTimerDeleteKey). */
export function recallKeysFor(topic: string, uniqueKey: string): string[] {
  return [uniqueKey, `${topic}_${uniqueKey}`].flatMap((deletes) => [
    recallKeyOf(deletes, topic),
    recallKeyOf(deletes),
  ])
}
