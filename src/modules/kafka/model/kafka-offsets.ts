import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Feature } from '../../../base/release.ts'
import type { Deletions } from '../../../broker/admin/deletions.ts'
import type { Broker } from '../../../broker/broker.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import type { SubscriptionGroupTable } from '../../../broker/tables/metadata/subscription-group-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { TopicTable } from '../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets } from '../../../broker/topics/offsets/consumer-offsets.ts'
import type { OffsetMetadata } from '../../../broker/topics/offsets/offset-metadata.ts'
import type { OffsetQueries } from '../../../broker/topics/offsets/offset-queries.ts'
import type { QueueViews } from '../../../broker/topics/view/queue-views.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { KafkaGroups } from './kafka-groups.ts'

/** Older programs return such an offset as the largest safe integer. */
const WIDE_OFFSETS: Feature = { name: 'wide-offsets', level: 12 }

/** What a Kafka client has committed. */
export interface KafkaCommit {
  readonly offset: number
  /** The digits of the offset if it has more than 53 bits. It is only returned; `offset` is then the largest safe integer. */
  readonly wideOffset?: string | undefined
  readonly metadata: string
  /** That of the last record that it has read. Default: -1, for none. */
  readonly leaderEpoch?: number
}

type GivenCommit = Omit<KafkaCommit, 'offset'> & { readonly offset: number | bigint }

/** The offset as its client has committed it. */
export function exactOffsetOf({ offset, wideOffset }: GivenCommit): number | bigint {
  return wideOffset === undefined ? offset : BigInt(wideOffset)
}

/** Kafka's name for the start of a queue. The admin of kafkajs commits it to reset a group. */
const EARLIEST = -2

/** Metadata up to this length, such as that of Kafka Streams, is stored also when memory is scarce. */
const SHORT_METADATA_LENGTH = 64

/** A note is valid only while the group is at `stored`, so a reset or a RocketMQ consumer outdates it. */
interface Note extends KafkaCommit {
  readonly stored: number
}

interface Parts {
  readonly memory: HeapBudget
  readonly store: Pick<Broker['store'], 'features'>
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
  readonly kafkaGroups: KafkaGroups
  readonly offsets: ConsumerOffsets
  readonly queries: OffsetQueries
  readonly views: QueueViews
  readonly deletions: Deletions
  readonly history: { readonly epoch: number }
}

/**
 * The offsets of groups as Kafka clients see them. They are those of `ConsumerOffsets`. A table has what these
 * cannot hold: a text of the client, a leader epoch, `EARLIEST`, or an offset beyond the end of its queue, which Kafka allows.
 */
export class KafkaOffsets implements OffsetMetadata {
  readonly table = new KeyedTable<Note>({
    fileName: 'kafkaOffsets.json',
    about: 'metadata of the offsets of Kafka groups',
    journalKind: 'O',
    syncsAtOnce: false,
    topicOf: (key) => key.slice(0, key.indexOf('@')),
    bytesOf: ({ metadata }, key) => 192 + key.length + 2 * metadata.length,
    codec: jsonEntries({
      read: (fields) => ({
        offset: fields.integer('offset'),
        ...(fields.has('wideOffset') && { wideOffset: fields.text('wideOffset') }),
        metadata: fields.text('metadata'),
        leaderEpoch: fields.integer('leaderEpoch', -1),
        stored: fields.integer('stored'),
      }),
      write: (note) => ({ ...note }),
    }),
  })
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isEmpty(): boolean {
    return this.table.all.size === 0
  }

  /** Undefined if the group has no offset in the queue. */
  committed(group: string, queue: TopicQueue): KafkaCommit | undefined {
    const { offsets, views } = this.#parts
    const offset = offsets.find(group, queue.topic)?.get(queue.queueId)
    if (offset === undefined) return undefined
    // before the start of the partition, a consumer would apply `auto.offset.reset` instead of the operator's reset
    if (offsets.hasReset(group, queue.topic, queue.queueId))
      return { offset: Math.max(offset, views.at(queue, 'topic')?.start ?? 0), metadata: '' }
    const note = this.table.get(keyOf(group, queue))
    return note?.stored === offset ? note : { offset, metadata: '' }
  }

  /** @throws MqError outOfMemory unless there is room for metadata that is longer than the stored one */
  admit(group: string, queue: TopicQueue, { length }: string): void {
    if (length <= SHORT_METADATA_LENGTH) return
    const addedLength = length - (this.table.get(keyOf(group, queue))?.metadata.length ?? 0)
    if (addedLength > 0) this.#parts.memory.admit('groups', 2 * addedLength)
  }

  /**
   * A client's offset as it is stored.
   * @throws MqError notWritable
   */
  storedFormOf(offset: number | bigint): Pick<KafkaCommit, 'offset' | 'wideOffset'> {
    if (typeof offset === 'number' || offset < 0) return { offset: Number(offset) }
    const { features } = this.#parts.store
    if (!features.allows(WIDE_OFFSETS)) return { offset: Number.MAX_SAFE_INTEGER }
    features.use(WIDE_OFFSETS)
    return { offset: Number.MAX_SAFE_INTEGER, wideOffset: String(offset) }
  }

  /**
   * Commits without a check of the group's members. A negative offset other than `EARLIEST` means none. Does
   * nothing if the topic was deleted.
   */
  commit(group: string, queue: TopicQueue, commit: GivenCommit): void {
    const { groups, kafkaGroups, offsets, queries, topics, views } = this.#parts
    const { queueId, topic } = queue
    if (!topics.get(topic)) return
    const { leaderEpoch: epoch = -1, metadata } = commit
    const { offset, wideOffset } = this.storedFormOf(exactOffsetOf(commit))
    if (offset < 0 && offset !== EARLIEST) {
      this.forget(group, queue)
      return
    }
    // a transaction can end after its group was deleted
    if (groups.get(group)) kafkaGroups.adopt(group)
    const stored =
      offset === EARLIEST
        ? (views.at(queue, views.lagScopeOf(group))?.start ?? 0)
        : Math.min(offset, queries.consumableEnd(queue))
    // no pull will come that takes it
    offsets.takeReset(group, topic, queueId)
    offsets.of(group, topic).commit(queueId, stored)
    const key = keyOf(group, queue)
    const note = this.table.get(key)
    // the next Java consumer would wait for a leader with a later epoch
    const leaderEpoch = epoch > this.#parts.history.epoch ? -1 : epoch
    if (metadata === '' && offset === stored && leaderEpoch < 0) this.table.delete(key)
    else if (
      note?.offset !== offset ||
      note.wideOffset !== wideOffset ||
      note.stored !== stored ||
      note.metadata !== metadata ||
      note.leaderEpoch !== leaderEpoch
    )
      this.table.set(key, { offset, ...(wideOffset && { wideOffset }), metadata, leaderEpoch, stored })
  }

  /** Deletes an offset. With its last one, the group has no lag in the topic any more. */
  forget(group: string, queue: TopicQueue): void {
    const { offsets } = this.#parts
    const state = offsets.find(group, queue.topic)
    if (state?.get(queue.queueId) === undefined) return
    this.table.delete(keyOf(group, queue))
    offsets.forget(group, queue.topic, queue.queueId)
    if (state.offsets.findLastIndex((offset) => offset >= 0) >= 0) return
    this.#parts.deletions.endPopRecords(group, [queue.topic])
    offsets.delete(state)
  }

  /** Called when the offsets of a group are deleted. */
  groupDeleted(group: string): void {
    const part = `@${group} `
    for (const key of this.table.all.keys()) if (key.includes(part)) this.table.delete(key)
  }
}

function keyOf(group: string, { queueId, topic }: TopicQueue): string {
  return `${topic}@${group} ${queueId}`
}
