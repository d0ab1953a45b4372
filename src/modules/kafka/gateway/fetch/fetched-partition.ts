import type { Broker } from '../../../../broker/broker.ts'
import type { TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { AbortedRange } from '../../../../broker/topics/producers/aborted-ranges.ts'
import type { ConsumeQueue, QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { type BatchTarget, emptyBatchBefore } from './batch-writer.ts'
import type { PartitionResponse } from './fetch-api.ts'
import { epochAt } from './leader-epochs.ts'
import { READ_COMMITTED } from './readable.ts'

type Aborted = NonNullable<PartitionResponse['abortedTransactions']>[number]

/** A resolved topic of a Fetch request. */
export interface FetchedTopic {
  readonly topic: Topic
  readonly partitions: KafkaTopic
  /** The offsets of the client's consumer group in this topic, if the group is known. */
  readonly offsets: GroupTopicState | undefined
}

/** What a fetch requests from one partition, and what it has read so far. */
export class FetchedPartition implements BatchTarget {
  readonly of: FetchedTopic
  readonly view: QueueView
  readonly queue: ConsumeQueue
  readonly from: number
  readonly bytesMax: number
  readonly pieces: Buffer[] = []
  bytes = 0
  /** Offset after the last record written to the response. */
  writtenEnd: number
  /** Offset of the next read. It is beyond `writtenEnd` if the offsets between them have no record. */
  next: number
  /** Whether this response can take no more records of the partition. */
  isFull = false
  errorCode: number = ErrorCode.NONE
  /** Offset of each producer's first transactional record in the response, by producer id. */
  #firstOffsets: Map<number, number> | undefined
  /** The aborted transactions to report, by marker offset. Collected at each read, before retention can drop them. */
  #abortedRanges: Map<number, AbortedRange> | undefined
  readonly #broker: Broker
  /** The leader epoch of the offset before `next`, if that offset has no record. */
  #skippedEpoch = -1

  constructor(
    broker: Broker,
    of: FetchedTopic,
    view: QueueView,
    wanted: { fetchOffset: number; partitionMaxBytes: number },
  ) {
    this.#broker = broker
    this.of = of
    this.view = view
    this.queue = view.queue
    this.from = wanted.fetchOffset
    this.writtenEnd = wanted.fetchOffset
    this.next = wanted.fetchOffset
    this.bytesMax = wanted.partitionMaxBytes
  }

  /** The topic's current policy. Not cached, because it can change while the fetch waits. */
  get policy(): TopicPolicy {
    return this.#broker.policies.of(this.of.topic.name)
  }

  /** Whether the response may continue at an offset. Not across a gap in a transaction: it may hide an abort marker. */
  canContinueAt(offset: number): boolean {
    // Only the first batch may overlap earlier offsets. Compaction can change batch bounds between two reads.
    if (offset < this.writtenEnd) return this.writtenEnd === this.from
    return offset === this.writtenEnd || this.#firstOffsets === undefined
  }

  leaderEpochOf(offset: number, logOffset: number): number {
    return epochAt(this.#broker, this.view, offset, logOffset)
  }

  /** Sets the offset of the next read, and collects the aborted transactions so far. @throws the disk's error */
  continueAt(next: number): void {
    if (next > this.writtenEnd) this.#skippedEpoch = epochAt(this.#broker, this.view, next - 1)
    if (this.#firstOffsets)
      for (const range of this.#broker.producers.abortedIn(this.queue, this.next, this.writtenEnd)) {
        this.#abortedRanges ??= new Map()
        this.#abortedRanges.set(range.markerOffset, range)
      }
    this.next = next
  }

  onTransactionalBatch(producerId: number, offset: number): void {
    // Ignore offsets that hold only committed records. Their markers are removed, which leaves harmless gaps.
    if (offset < this.queue.decidedEnd) return
    this.#firstOffsets ??= new Map()
    if (!this.#firstOffsets.has(producerId)) this.#firstOffsets.set(producerId, offset)
  }

  /** Sets `errorCode` if the partition or the offset is gone. Records that were already read are still sent. */
  check(): void {
    const { next, queue } = this
    if (this.of.topic.isDeleted) this.errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    // Offsets up to `nextOffset` are in range, because a new leader may not have confirmed these records yet.
    else if (next >= this.view.start && next <= queue.nextOffset) return
    else if (this.bytes > 0) this.isFull = true
    else this.errorCode = ErrorCode.OFFSET_OUT_OF_RANGE
  }

  response(isolationLevel: number): Draft<PartitionResponse> {
    const { errorCode, from, next, pieces, queue } = this
    const partition = this.of.partitions.partitionOf(queue.queueId)
    if (errorCode !== ErrorCode.NONE) return { partition, errorCode }
    const isCommitted = isolationLevel === READ_COMMITTED
    return {
      partition,
      highWatermark: queue.maxOffset,
      lastStableOffset: this.view.stableEnd,
      logStartOffset: this.view.start,
      abortedTransactions: isCommitted ? this.#abortedTransactions() : null,
      // Append an empty batch, or the client would request the trailing offsets without records forever.
      records:
        next > Math.max(from, this.writtenEnd)
          ? [...pieces, emptyBatchBefore(next, this.#skippedEpoch)]
          : pieces,
    }
  }

  #abortedTransactions(): Aborted[] {
    const firstOffsets = this.#firstOffsets
    if (!firstOffsets) return []
    const firstOf = (producerId: number): number => firstOffsets.get(producerId) ?? Number.POSITIVE_INFINITY
    // Sort the aborted transactions in record order, because kafkajs consumes only one list entry per record.
    const placeOf = ({ firstOffset, producerId }: Aborted): number =>
      Math.max(firstOffset, firstOf(producerId))
    const all = [...(this.#abortedRanges?.values() ?? [])]
    // Omit aborts whose marker is deleted or damaged, or clients would discard the producer's next transaction.
    const present = all.filter(({ markerOffset, producerId }) => markerOffset >= firstOf(producerId))
    return present.sort((a, b) => placeOf(a) - placeOf(b))
  }
}
