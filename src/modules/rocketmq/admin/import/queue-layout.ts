import type { PartitionLocation } from '../../../../protocol/catalogue/partition-map.ts'

/** The queues that a topic has on one broker of the source. */
export interface QueueCounts {
  readonly brokerName: string
  readonly readQueueNums: number
  readonly writeQueueNums: number
}

/** Returns a key that identifies a source queue within its topic. */
export function queueKey(brokerName: string, queueId: number): string {
  return `${queueId} ${brokerName}`
}

/**
 * Assigns a target queue to each source queue. Writable queues come first, in the order in which producers see them, so
 * a key stays in the queue that has its earlier messages.
 * @param sources sorted by name
 * @param taken assignments from earlier imports
 * @param partitions the queues in Kafka's partition order, which takes precedence
 * @returns target queue ids, by `queueKey`
 */
export function placeQueues(
  sources: readonly QueueCounts[],
  taken: ReadonlyMap<string, number>,
  partitions: readonly PartitionLocation[] = [],
): Map<string, number> {
  const keysOf = (brokerName: string, from: number, end: number): string[] =>
    Array.from({ length: Math.max(end - from, 0) }, (_, index) => queueKey(brokerName, from + index))
  const keys = [
    ...sources.flatMap(({ brokerName, writeQueueNums }) => keysOf(brokerName, 0, writeQueueNums)),
    ...sources.flatMap(({ brokerName, readQueueNums, writeQueueNums }) =>
      keysOf(brokerName, writeQueueNums, readQueueNums),
    ),
  ]
  const ranks = new Map(partitions.map(({ group, queueId }, rank) => [queueKey(group, queueId), rank]))
  keys.sort((one, other) => (ranks.get(one) ?? ranks.size) - (ranks.get(other) ?? ranks.size))
  const places = new Map(taken)
  const used = new Set(taken.values())
  const place = (key: string, queueId: number): void => {
    places.set(key, queueId)
    used.add(queueId)
  }
  for (const [index, key] of keys.entries()) if (!places.has(key) && !used.has(index)) place(key, index)
  let free = 0
  for (const key of keys.filter((each) => !places.has(each))) {
    while (used.has(free)) free++
    place(key, free)
  }
  return places
}
