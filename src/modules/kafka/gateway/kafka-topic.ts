import { keepNewest } from '../../../base/newest.ts'
import type { Broker } from '../../../broker/broker.ts'
import { idOf } from '../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../broker/tables/metadata/topic-table.ts'
import {
  hasQueue,
  type PartitionLocation,
  PartitionMap,
  partitionRangesOf,
  queueCountOf as queuesOfShare,
} from '../../../protocol/catalogue/partition-map.ts'
import {
  ANNOUNCED_TOPICS,
  DELETED_SHARES,
  idOfShare,
  type PartitionRange,
  type Share,
  shareKey,
  shareOf,
  TOPICS,
  type TopicEntry,
} from '../../../protocol/catalogue/topics.ts'
import { isDlqTopic, PUBLIC_STREAM_PREFIX } from '../../../protocol/model/names.ts'

/** A snapshot of a topic's partitions at all broker groups. `topicOf` returns a new object after a change. */
export class KafkaTopic {
  /** The topic's stored (internal) name. */
  readonly name: string
  /** The topic's catalogue entry. Undefined for a topic that is in no catalogue. */
  readonly entry: TopicEntry | undefined
  /** The local topic. Undefined if this broker group has no queues of it. */
  readonly local: Topic | undefined
  readonly count: number
  /** The broker groups that have partitions of the topic. */
  readonly groups: readonly string[]
  /** False if a broker group has queues that have no partition number yet. */
  readonly isNumbered: boolean
  readonly #own: string
  readonly #queueCount: number
  readonly #map: PartitionMap

  /** @param topic the topic of that name in this broker group's table, if any */
  constructor(own: string, name: string, entry: TopicEntry | undefined, topic: Topic | undefined) {
    const share = shareOf(entry, own)
    // Compare the ids, because the local table can still have a deleted topic of that name.
    const isSame = !entry || (share && topic && idOfShare(entry, share) === idOf(topic))
    this.name = name
    this.entry = entry
    this.local = isSame ? topic : undefined
    this.#own = own
    this.#queueCount = queueCountOf(topic)
    const isOnlyHere = !entry || (this.local && !entry.partitions && entry.shares.length === 1)
    this.#map = mapOf(
      isOnlyHere ? [{ group: own, firstQueue: 0, count: this.#queueCount }] : partitionRangesOf(entry),
    )
    this.count = this.#map.places.length
    this.groups = this.#map.groups
    this.isNumbered =
      !entry ||
      Boolean(isOnlyHere) ||
      entry.shares.every(
        (each) => queuesOfShare(each) === 0 || this.partitionOf(queuesOfShare(each) - 1, each.group) >= 0,
      )
  }

  /** The topic id in base64url. It is the same at all broker groups. */
  get id(): string {
    return this.entry ? idOfEntry(this.entry) : idOf(this.local as Topic)
  }

  has(partition: number): boolean {
    return partition >= 0 && partition < this.count
  }

  /** Returns a partition's broker group and queue id. Undefined if there is no such partition. */
  placeOf(partition: number): PartitionLocation | undefined {
    return this.#map.places[partition]
  }

  /** Returns a partition's queue id in `local`; -1 if this broker group does not have the partition. */
  queueOf(partition: number): number {
    const place = this.#map.places[partition]
    const isHere = place?.group === this.#own && this.local?.isDeleted === false
    return isHere && place.queueId < this.#queueCount ? place.queueId : -1
  }

  /** Whether a partition has no queue at any broker group, because a tool has deleted a part of the topic. */
  isLost(partition: number): boolean {
    const place = this.placeOf(partition)
    return place !== undefined && this.entry?.partitions !== undefined && !hasQueue(this.entry, place)
  }

  /** Returns a queue's partition number; -1 if the queue is not a partition. */
  partitionOf(queueId: number, group: string = this.#own): number {
    return this.#map.partitionOf(group, queueId)
  }

  isSnapshotOf(entry: TopicEntry | undefined, topic: Topic | undefined): boolean {
    return entry === this.entry && topic === this.local && queueCountOf(topic) === this.#queueCount
  }
}

/** Returns a topic's cluster-wide id: its id at the first broker group that had it, which clients may already know. */
export function idOfEntry(entry: TopicEntry): string {
  return idOfShare(entry, entry.shares[0] as Share)
}

export const TOPIC_KINDS: readonly string[] = [TOPICS.name, ANNOUNCED_TOPICS.name]

/** A cache of partition maps. Most topics share one of a few partition layouts. */
const PARTITION_MAP_CACHE = new Map<string, PartitionMap>()
const CACHED_MAPS_MAX = 256

function mapOf(runs: readonly PartitionRange[]): PartitionMap {
  const key = JSON.stringify(runs)
  const map = PARTITION_MAP_CACHE.get(key) ?? new PartitionMap(runs)
  keepNewest(PARTITION_MAP_CACHE.set(key, map), CACHED_MAPS_MAX)
  return map
}

const SNAPSHOTS = new WeakMap<Topic | TopicEntry, KafkaTopic>()

/** Returns a topic by its stored name. Client requests use `findTopic`, which also refuses unusable topics. */
export function topicOf(
  { catalogue, topics }: Pick<Broker, 'catalogue' | 'topics'>,
  stored: string,
): KafkaTopic | undefined {
  const topic = topics.get(stored)
  const entry = catalogue.isJoined
    ? (catalogue.get(TOPICS, stored) ?? announcedOf(catalogue, stored))
    : undefined
  const key = topic ?? entry
  if (!key) return undefined
  const known = SNAPSHOTS.get(key)
  if (known?.isSnapshotOf(entry, topic)) return known
  if (topic && !entry) {
    const { log } = catalogue.table
    // Return the last known snapshot while the catalogue is incomplete: the local queues may be only part of the topic.
    if (!log.isConsistent) return known
    if (log.entry(DELETED_SHARES.name, shareKey(stored, idOf(topic), catalogue.group))) return undefined
  }
  const made = new KafkaTopic(catalogue.group, stored, entry, topic)
  SNAPSHOTS.set(key, made)
  return made
}

/** The stored names of the topics at all broker groups, including those that Kafka clients cannot use. */
export function topicNamesOf({ catalogue, topics }: Pick<Broker, 'catalogue' | 'topics'>): string[] {
  const names = topics.all().map(({ name }) => name)
  for (const kind of TOPIC_KINDS)
    for (const { key, text } of catalogue.table.log.entriesOf(kind))
      if (text !== undefined && !topics.get(key)) names.push(key)
  return names
}

/** Whether a topic is a stream or dead-letter topic, which the catalogue lists in `ANNOUNCED_TOPICS`. */
export function isAnnounced(stored: string): boolean {
  return stored.startsWith(PUBLIC_STREAM_PREFIX) || isDlqTopic(stored)
}

/** The catalogue entry of a stream or dead-letter topic. Undefined if only this broker group has the topic. */
function announcedOf(catalogue: Broker['catalogue'], stored: string): TopicEntry | undefined {
  const entry = catalogue.get(ANNOUNCED_TOPICS, stored)
  return entry?.shares.some(({ group }) => group !== catalogue.group) ? entry : undefined
}

function queueCountOf(topic: Topic | undefined): number {
  return topic ? Math.max(topic.readQueueNums, topic.config.writeQueueNums) : 0
}
