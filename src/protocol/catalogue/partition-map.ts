import { type PartitionRange, type Share, shareOf, type TopicEntry } from './topics.ts'

/** The broker group and queue that store a partition. */
export type PartitionLocation = { readonly group: string; readonly queueId: number }

/** Maps between a topic's partition numbers and its queues on all broker groups. */
export class PartitionMap {
  /** The queue of each partition, by partition number. */
  readonly places: readonly PartitionLocation[]
  /** The partitions of each group, by queue id. */
  readonly #byGroup = new Map<string, number[]>()

  constructor(runs: readonly PartitionRange[]) {
    const places: PartitionLocation[] = []
    for (const { count, firstQueue, group } of runs) {
      const partitions = this.#byGroup.get(group) ?? []
      this.#byGroup.set(group, partitions)
      for (let queueId = firstQueue; queueId < firstQueue + count; queueId++)
        partitions[queueId] = places.push({ group, queueId }) - 1
    }
    this.places = places
  }

  get groups(): string[] {
    return [...this.#byGroup.keys()]
  }

  /** Returns a queue's partition number; -1 if it has none. */
  partitionOf(group: string, queueId: number): number {
    return this.#byGroup.get(group)?.[queueId] ?? -1
  }
}

export function queueCountOf({ read, write }: Share): number {
  return Math.max(read, write)
}

export function hasQueue(entry: TopicEntry, { group, queueId }: PartitionLocation): boolean {
  const share = shareOf(entry, group)
  return share !== undefined && queueId < queueCountOf(share)
}

/** The ranges of a topic's numbered partitions. Queues added by a group's import or a drain have no numbers. */
export function partitionRangesOf({ partitions, shares }: TopicEntry): readonly PartitionRange[] {
  const first = shares[0] as Share
  return partitions ?? [{ group: first.group, firstQueue: 0, count: queueCountOf(first) }]
}
