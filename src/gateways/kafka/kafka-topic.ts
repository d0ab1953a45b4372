import type { Broker } from '../../broker/broker.ts'
import { idOf } from '../../broker/metadata/topic-ids.ts'
import type { Topic } from '../../broker/metadata/topic-table.ts'
import { PartitionMap, type Place, runsOf } from '../../protocol/catalogue/partition-map.ts'
import { idOfShare, shareOf, TOPICS, type TopicEntry } from '../../protocol/catalogue/topics.ts'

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
    this.#map = new PartitionMap(
      isOnlyHere ? [{ group: own, firstQueue: 0, count: this.#queueCount }] : runsOf(entry),
    )
    this.count = this.#map.places.length
    this.groups = this.#map.groups
  }

  /** In base64url, and equal at all groups. */
  get id(): string {
    return this.entry?.id ?? idOf(this.local as Topic)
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

  /** -1 if the queue is no partition. */
  partitionOf(queueId: number, group: string = this.#own): number {
    return this.#map.partitionOf(group, queueId)
  }

  isMadeOf(entry: TopicEntry | undefined, topic: Topic | undefined): boolean {
    return entry === this.entry && topic === this.local && queueCountOf(topic) === this.#queueCount
  }
}

const SNAPSHOTS = new WeakMap<Topic | TopicEntry, KafkaTopic>()

/** Returns a topic by its stored name. Requests of clients use `findTopic`, which also refuses topics. */
export function topicOf(
  { catalogue, topics }: Pick<Broker, 'catalogue' | 'topics'>,
  stored: string,
): KafkaTopic | undefined {
  const topic = topics.get(stored)
  const entry = catalogue.isJoined ? catalogue.get(TOPICS, stored) : undefined
  const key = topic ?? entry
  if (!key) return undefined
  const known = SNAPSHOTS.get(key)
  if (known?.isMadeOf(entry, topic)) return known
  const made = new KafkaTopic(catalogue.group, stored, entry, topic)
  SNAPSHOTS.set(key, made)
  return made
}

/** The stored names of the topics at all groups, also of those that Kafka clients cannot use. */
export function topicNamesOf({ catalogue, topics }: Pick<Broker, 'catalogue' | 'topics'>): string[] {
  const names = topics.all().map(({ name }) => name)
  for (const [name] of catalogue.all(TOPICS)) if (!topics.get(name)) names.push(name)
  return names
}

function queueCountOf(topic: Topic | undefined): number {
  return topic ? Math.max(topic.readQueueNums, topic.config.writeQueueNums) : 0
}
