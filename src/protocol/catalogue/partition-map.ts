import { type PartitionRun, type Share, shareOf, type TopicEntry } from './topics.ts'

/** The queue that has a partition. */
export type Place = { readonly group: string; readonly queueId: number }

/** Numbers the queues that a topic has at all groups. */
export class PartitionMap {
  /** By partition. */
  readonly places: readonly Place[]
  /** The partitions of each group, by queue id. */
  readonly #byGroup = new Map<string, number[]>()

  constructor(runs: readonly PartitionRun[]) {
    const places: Place[] = []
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

  /** -1 if the queue has no number. */
  partitionOf(group: string, queueId: number): number {
    return this.#byGroup.get(group)?.[queueId] ?? -1
  }
}

export function queueCountOf({ read, write }: Share): number {
  return Math.max(read, write)
}

export function hasQueue(entry: TopicEntry, { group, queueId }: Place): boolean {
  const share = shareOf(entry, group)
  return share !== undefined && queueId < queueCountOf(share)
}

/** The partitions whose numbers are settled. An adoption or a drain adds queues without numbering them. */
export function runsOf({ partitions, shares }: TopicEntry): readonly PartitionRun[] {
  const first = shares[0] as Share
  return partitions ?? [{ group: first.group, firstQueue: 0, count: queueCountOf(first) }]
}
