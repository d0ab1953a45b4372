/** Distinct partition numbers, keyed by topic id in base64url. No list is empty. */
export type Partitions = ReadonlyMap<string, readonly number[]>

export const NO_PARTITIONS: Partitions = new Map()

export function filterPartitions(
  all: Partitions,
  keeps: (topicId: string, partition: number) => boolean,
): Partitions {
  const result = new Map<string, readonly number[]>()
  for (const [topicId, partitions] of all) {
    const kept = partitions.filter((partition) => keeps(topicId, partition))
    if (kept.length > 0) result.set(topicId, kept)
  }
  return result
}

export function withoutPartitions(all: Partitions, others: Partitions): Partitions {
  if (all.size === 0 || all === others) return NO_PARTITIONS
  if (others.size === 0) return all
  const sets = new Map([...all.keys()].map((topicId) => [topicId, new Set(others.get(topicId))]))
  return filterPartitions(all, (topicId, partition) => !sets.get(topicId)?.has(partition))
}

export function overlap(one: Partitions, other: Partitions): boolean {
  return partitionCountOf(withoutPartitions(one, other)) < partitionCountOf(one)
}

export function areSame(one: Partitions, other: Partitions): boolean {
  return (
    one === other ||
    (partitionCountOf(one) === partitionCountOf(other) && withoutPartitions(one, other).size === 0)
  )
}

export function partitionCountOf(all: Partitions): number {
  let count = 0
  for (const { length } of all.values()) count += length
  return count
}

/** Builds a `Partitions` map from lists that may be empty, or may repeat topics and partitions. */
export function partitionsFrom(lists: Iterable<readonly [string, readonly number[]]>): Partitions {
  const sets = new Map<string, Set<number>>()
  for (const [topicId, partitions] of lists)
    for (const partition of partitions)
      sets.set(topicId, (sets.get(topicId) ?? new Set<number>()).add(partition))
  return new Map([...sets].map(([topicId, set]) => [topicId, [...set]]))
}
