import { keepNewest } from '../../../base/newest.ts'
import type { Broker } from '../../../broker/broker.ts'
import { idOf } from '../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../broker/tables/metadata/topic-table.ts'
import {
  hasQueue,
  PartitionMap,
  type Place,
  queueCountOf as queuesOfShare,
  runsOf,
} from '../../../protocol/catalogue/partition-map.ts'
import {
  ANNOUNCED_TOPICS,
  DELETED_SHARES,
  idOfShare,
  type PartitionRun,
  type Share,
  shareKey,
  shareOf,
  TOPICS,
  type TopicEntry,
} from '../../../protocol/catalogue/topics.ts'
import { isDlqTopic, PUBLIC_STREAM_PREFIX } from '../../../protocol/model/names.ts'

/** A topic with its partitions at all groups. It is a snapshot: `topicOf` returns another object after a change. */
export class KafkaTopic {
  /** The stored name. */
  readonly name: string
  /** Undefined for a topic that is in no catalogue. */
  readonly entry: TopicEntry | undefined
  /** Undefined if this group has no queues of it. */
  readonly local: Topic | undefined
  readonly count: number
  /** The groups with partitions. */
  readonly groups: readonly string[]
  /** False if a group has queues without a number yet. */
  readonly isNumbered: boolean
  readonly #own: string
  readonly #queueCount: number
  readonly #map: PartitionMap

  /** @param topic what this group's table has by that name */
  constructor(own: string, name: string, entry: TopicEntry | undefined, topic: Topic | undefined) {
    const share = shareOf(entry, own)
    // the table can still have a deleted topic of that name
    const isSame = !entry || (share && topic && idOfShare(entry, share) === idOf(topic))
    this.name = name
    this.entry = entry
    this.local = isSame ? topic : undefined
    this.#own = own
    this.#queueCount = queueCountOf(topic)
    const isOnlyHere = !entry || (this.local && !entry.partitions && entry.shares.length === 1)
    this.#map = mapOf(isOnlyHere ? [{ group: own, firstQueue: 0, count: this.#queueCount }] : runsOf(entry))
    this.count = this.#map.places.length
    this.groups = this.#map.groups
    this.isNumbered =
      !entry ||
      Boolean(isOnlyHere) ||
      entry.shares.every(
        (each) => queuesOfShare(each) === 0 || this.partitionOf(queuesOfShare(each) - 1, each.group) >= 0,
      )
  }

  /** In base64url, and equal at all groups. */
  get id(): string {
    return this.entry ? idOfEntry(this.entry) : idOf(this.local as Topic)
  }

  has(partition: number): boolean {
    return partition >= 0 && partition < this.count
  }

  /** Undefined if there is no such partition. */
  placeOf(partition: number): Place | undefined {
    return this.#map.places[partition]
  }

  /** The id of a partition's queue in `local`. -1 if this group does not have it. */
  queueOf(partition: number): number {
    const place = this.#map.places[partition]
    const isHere = place?.group === this.#own && this.local?.isDeleted === false
    return isHere && place.queueId < this.#queueCount ? place.queueId : -1
  }

  /** Whether a partition has no queue at any group, because a tool has deleted a part of the topic. */
  isLost(partition: number): boolean {
    const place = this.placeOf(partition)
    return place !== undefined && this.entry?.partitions !== undefined && !hasQueue(this.entry, place)
  }

  /** -1 if the queue is no partition. */
  partitionOf(queueId: number, group: string = this.#own): number {
    return this.#map.partitionOf(group, queueId)
  }

  isMadeOf(entry: TopicEntry | undefined, topic: Topic | undefined): boolean {
    return entry === this.entry && topic === this.local && queueCountOf(topic) === this.#queueCount
  }
}

/** That of the group which had the topic first. Its clients may have known the topic before the others got queues. */
export function idOfEntry(entry: TopicEntry): string {
  return idOfShare(entry, entry.shares[0] as Share)
}

export const TOPIC_KINDS: readonly string[] = [TOPICS.name, ANNOUNCED_TOPICS.name]

/** Most topics have one of a few lists of partitions. */
const MAPS = new Map<string, PartitionMap>()
const MAPS_MAX = 256

function mapOf(runs: readonly PartitionRun[]): PartitionMap {
  const key = JSON.stringify(runs)
  const map = MAPS.get(key) ?? new PartitionMap(runs)
  keepNewest(MAPS.set(key, map), MAPS_MAX)
  return map
}

const SNAPSHOTS = new WeakMap<Topic | TopicEntry, KafkaTopic>()

/** Returns a topic by its stored name. Requests of clients use `findTopic`, which also refuses topics. */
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
  if (known?.isMadeOf(entry, topic)) return known
  if (topic && !entry) {
    const { log } = catalogue.table
    // the queues of this group must not pass for the whole topic
    if (!log.isWhole) return known
    if (log.entry(DELETED_SHARES.name, shareKey(stored, idOf(topic), catalogue.group))) return undefined
  }
  const made = new KafkaTopic(catalogue.group, stored, entry, topic)
  SNAPSHOTS.set(key, made)
  return made
}

/** The stored names of the topics at all groups, also of those that Kafka clients cannot use. */
export function topicNamesOf({ catalogue, topics }: Pick<Broker, 'catalogue' | 'topics'>): string[] {
  const names = topics.all().map(({ name }) => name)
  for (const kind of TOPIC_KINDS)
    for (const { key, text } of catalogue.table.log.entriesOf(kind))
      if (text !== undefined && !topics.get(key)) names.push(key)
  return names
}

/** Whether a topic belongs into `ANNOUNCED_TOPICS`. */
export function isAnnounced(stored: string): boolean {
  return stored.startsWith(PUBLIC_STREAM_PREFIX) || isDlqTopic(stored)
}

/** Undefined if only this group has the topic. Its table is then newer. */
function announcedOf(catalogue: Broker['catalogue'], stored: string): TopicEntry | undefined {
  const entry = catalogue.get(ANNOUNCED_TOPICS, stored)
  return entry?.shares.some(({ group }) => group !== catalogue.group) ? entry : undefined
}

function queueCountOf(topic: Topic | undefined): number {
  return topic ? Math.max(topic.readQueueNums, topic.config.writeQueueNums) : 0
}
