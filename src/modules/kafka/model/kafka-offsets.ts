import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { FormatFeature } from '../../../base/release.ts'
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

/** The format feature for offsets beyond 53 bits. Older releases return them as the largest safe integer. */
const WIDE_OFFSETS: FormatFeature = { name: 'wide-offsets', level: 12 }

/** An offset that a Kafka client has committed, with its metadata. */
export interface KafkaCommit {
  readonly offset: number
  /** The exact decimal digits of an offset beyond 53 bits. `offset` is then the largest safe integer. */
  readonly wideOffset?: string | undefined
  readonly metadata: string
  /** The leader epoch of the last record that the client read. Default: -1, for none. */
  readonly leaderEpoch?: number
}

type GivenCommit = Omit<KafkaCommit, 'offset'> & { readonly offset: number | bigint }

/** The offset exactly as the client committed it, even beyond 53 bits. */
export function exactOffsetOf({ offset, wideOffset }: GivenCommit): number | bigint {
  return wideOffset === undefined ? offset : BigInt(wideOffset)
}

/** Kafka's special offset for the start of a partition. The kafkajs admin commits it to reset a group. */
const EARLIEST = -2

/** Metadata up to this length, such as that of Kafka Streams, is stored also when memory is scarce. */
const SHORT_METADATA_LENGTH = 64

/** The metadata of a Kafka offset commit. It applies only while the group's offset still equals `stored`. */
interface CommitExtras extends KafkaCommit {
  readonly stored: number
}

interface KafkaOffsetsParts {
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
 * Consumer group offsets as Kafka clients see them. `ConsumerOffsets` holds the numbers. An extra table has the rest:
 * the client's metadata, a leader epoch, `EARLIEST`, or an offset beyond the queue's end, which Kafka allows.
 */
export class KafkaOffsets implements OffsetMetadata {
  readonly table = new KeyedTable<CommitExtras>({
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
  readonly #parts: KafkaOffsetsParts

  constructor(parts: KafkaOffsetsParts) {
    this.#parts = parts
  }

  get isEmpty(): boolean {
    return this.table.all.size === 0
  }

  /** Returns a group's committed offset in a queue; undefined if it has none. */
  committed(group: string, queue: TopicQueue): KafkaCommit | undefined {
    const { offsets, views } = this.#parts
    const offset = offsets.find(group, queue.topic)?.get(queue.queueId)
    if (offset === undefined) return undefined
    // Clamp a reset to the partition's start, or the consumer would apply `auto.offset.reset` instead.
    if (offsets.hasReset(group, queue.topic, queue.queueId))
      return { offset: Math.max(offset, views.at(queue, 'topic')?.start ?? 0), metadata: '' }
    const note = this.table.get(keyOf(group, queue))
    return note?.stored === offset ? note : { offset, metadata: '' }
  }

  /** Checks that a commit's metadata fits into memory. @throws MqError outOfMemory if it grows and does not fit */
  admit(group: string, queue: TopicQueue, { length }: string): void {
    if (length <= SHORT_METADATA_LENGTH) return
    const addedLength = length - (this.table.get(keyOf(group, queue))?.metadata.length ?? 0)
    if (addedLength > 0) this.#parts.memory.admit('groups', 2 * addedLength)
  }

  /**
   * Converts a client's offset to its stored form.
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
   * Commits without checking membership. A negative offset other than `EARLIEST` deletes the offset. Does nothing if
   * the topic was deleted.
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
    // Do not recreate the entry of a deleted group: a transaction can end after its group was deleted.
    if (groups.get(group)) kafkaGroups.adopt(group)
    const stored =
      offset === EARLIEST
        ? (views.at(queue, views.lagScopeOf(group))?.start ?? 0)
        : Math.min(offset, queries.consumableEnd(queue))
    // Clear a pending offset reset here, because no RocketMQ pull will come to consume it.
    offsets.takeReset(group, topic, queueId)
    offsets.of(group, topic).commit(queueId, stored)
    const key = keyOf(group, queue)
    const note = this.table.get(key)
    // Drop an epoch above the current one, or the next Java consumer would wait for a leader with that epoch.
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

  /** Deletes an offset. After its last offset in a topic, the group no longer has a lag there. */
  forget(group: string, queue: TopicQueue): void {
    const { offsets } = this.#parts
    const state = offsets.find(group, queue.topic)
    if (state?.get(queue.queueId) === undefined) return
    this.table.delete(keyOf(group, queue))
    offsets.forget(group, queue.topic, queue.queueId)
    if (state.offsets.findLastIndex((offset) => offset >= 0) >= 0) return
    this.#parts.deletions.invalidatePopRecords(group, [queue.topic])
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
