// Keeps a topic's partition numbers (`TopicEntry.partitions`) consistent with its queues on each broker group.

import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import {
  hasQueue,
  type PartitionLocation,
  PartitionMap,
  partitionRangesOf,
  queueCountOf,
} from '../../protocol/catalogue/partition-map.ts'
import { hasFixedNumbersAt } from '../../protocol/catalogue/pins.ts'
import { type PartitionRange, TOPICS, type TopicEntry } from '../../protocol/catalogue/topics.ts'

/** Writes a topic to the catalogue, and updates its partition numbers. */
export function setTopic(draft: CatalogueDraft, name: string, next: TopicEntry): void {
  const before = draft.get(TOPICS, name)
  draft.set(TOPICS, name, withPartitionNumbers(before, next, hasFixedNumbersAt(draft, name, before)))
}

/**
 * Assigns partition numbers to new queues. A fixed partition that has lost its queue keeps its number, and gets the
 * next new fixed queue. Other gaps are closed.
 */
export function withPartitionNumbers(
  before: TopicEntry | undefined,
  next: TopicEntry,
  isFixed: (group: string) => boolean = () => false,
): TopicEntry {
  if (staysAlone(before, next)) return next
  const map = new PartitionMap(before ? partitionRangesOf(before) : [])
  const added: PartitionLocation[] = []
  for (const share of next.shares)
    for (let queueId = 0; queueId < queueCountOf(share); queueId++)
      if (map.partitionOf(share.group, queueId) < 0) added.push({ group: share.group, queueId })
  const hasClients = next.shares.some(({ group }) => isFixed(group))
  const spare = added.filter(({ group }) => isFixed(group))
  const kept = map.places.flatMap((place) => {
    if (hasQueue(next, place)) return place
    return hasClients && isFixed(place.group) ? (spare.shift() ?? place) : []
  })
  return withPartitionList(next, [...kept, ...spare, ...added.filter(({ group }) => !isFixed(group))])
}

/** Checks that a pinned topic keeps its partitions. @throws MqError refused if one would lose its queue */
export function checkPartitionsStay(
  draft: CatalogueDraft,
  name: string,
  next: TopicEntry,
  clients: string,
): void {
  const before = draft.get(TOPICS, name)
  if (!before || next.shares.length === 0 || staysAlone(before, next)) return
  const isFixed = hasFixedNumbersAt(draft, name, before)
  const lost = partitionLocationsOf(before).flatMap((place, partition) =>
    hasQueue(before, place) && !hasQueue(next, place) && isFixed(place.group)
      ? `${partition} (${place.group})`
      : [],
  )
  if (lost.length > 0)
    throw new MqError(
      'refused',
      `${clients} use topic ${name}, and would lose partition ${firstFew(lost).join(', ')}. Keep the queues, or delete the whole topic`,
    )
}

export function partitionLocationsOf(entry: TopicEntry): readonly PartitionLocation[] {
  return new PartitionMap(partitionRangesOf(entry)).places
}

/** Sets a topic's partition list. Omits the list if it follows from the queues of the topic's only broker group. */
export function withPartitionList(entry: TopicEntry, places: readonly PartitionLocation[]): TopicEntry {
  const runs: PartitionRange[] = []
  for (const { group, queueId } of places) {
    const last = runs.at(-1)
    if (last?.group === group && last.firstQueue + last.count === queueId)
      runs[runs.length - 1] = { ...last, count: last.count + 1 }
    else runs.push({ group, firstQueue: queueId, count: 1 })
  }
  const isPlain =
    entry.shares.length === 1 && runs.length <= 1 && places.every((each) => hasQueue(entry, each))
  return { ...entry, partitions: isPlain ? undefined : runs }
}

/** Whether a topic stays on one group without a partition list, so that partition n is simply queue n. */
function staysAlone(before: TopicEntry | undefined, next: TopicEntry): boolean {
  const { partitions, shares } = before ?? next
  return !partitions && next.shares.length === 1 && shares[0]?.group === next.shares[0]?.group
}
