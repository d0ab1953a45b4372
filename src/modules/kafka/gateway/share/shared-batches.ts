import type { Broker } from '../../../../broker/broker.ts'
import { type IdRanges, pushRange } from '../../../../broker/queues/model/id-ranges.ts'
import type { TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { decompressRecords } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt, BatchFlag } from '../../../../protocol/batch/batch-layout.ts'
import { batchCompressionOf, INFLATED_BYTES_MAX } from '../../../../protocol/batch/stored-batch.ts'
import { int64At } from '../../../../protocol/bytes/big-endian.ts'
import { VarintReader } from '../../../../protocol/bytes/varint.ts'
import type { BatchTarget } from '../fetch/batch-writer.ts'
import { epochAt } from '../fetch/leader-epochs.ts'

export interface SharedBatch {
  readonly bytes: Buffer
  readonly end: number
  /** The offsets of the batch's records that consumers may get. */
  readonly offsets: IdRanges
}

/** The batches of one read for a share group. */
export class SharedBatches implements BatchTarget {
  readonly policy: TopicPolicy
  readonly pieces: Buffer[] = []
  bytes = 0
  writtenEnd: number
  readonly #broker: Broker
  readonly #view: QueueView

  constructor(broker: Broker, view: QueueView, from: number) {
    this.#broker = broker
    this.#view = view
    this.policy = broker.policies.of(view.queue.topic)
    this.writtenEnd = from
  }

  canContinueAt(): boolean {
    return true
  }

  leaderEpochOf(offset: number, logOffset: number): number {
    return epochAt(this.#broker, this.#view, offset, logOffset)
  }

  /** Splits the written bytes into batches with their deliverable offsets. @throws the error of a codec */
  split(readsCommitted: boolean): SharedBatch[] {
    const batches: SharedBatch[] = []
    for (const piece of this.pieces)
      for (let at = 0; at < piece.length; ) {
        const bytes = piece.subarray(at, at + BatchAt.LEADER_EPOCH + piece.readInt32BE(at + BatchAt.LENGTH))
        const from = int64At(bytes, BatchAt.BASE_OFFSET)
        const end = from + bytes.readInt32BE(BatchAt.LAST_OFFSET_DELTA) + 1
        const isHidden = this.#isHidden(bytes, end - 1, readsCommitted)
        batches.push({ bytes, end, offsets: isHidden ? [] : offsetsIn(bytes, from, end) })
        at += bytes.length
      }
    return batches
  }

  /** Whether to withhold a marker or an aborted batch, because share consumers do not drop those themselves. */
  #isHidden(batch: Buffer, offset: number, readsCommitted: boolean): boolean {
    const { queue } = this.#view
    const attributes = batch.readInt16BE(BatchAt.ATTRIBUTES)
    if ((attributes & BatchFlag.CONTROL) !== 0) return true
    if (!readsCommitted || (attributes & BatchFlag.TRANSACTIONAL) === 0) return false
    return this.#broker.producers.isAborted(queue, int64At(batch, BatchAt.PRODUCER_ID), offset)
  }
}

/** Returns the offsets of a batch's records. Only a batch with gaps from compaction must be decoded. */
function offsetsIn(batch: Buffer, from: number, end: number): IdRanges {
  const count = batch.readInt32BE(BatchAt.COUNT)
  if (count === end - from) return [from, end]
  const records = decompressRecords(
    batchCompressionOf(batch),
    batch.subarray(BatchAt.RECORDS),
    INFLATED_BYTES_MAX,
  )
  const reader = new VarintReader().begin(records, 0, records.length)
  const offsets: IdRanges = []
  for (let index = 0; index < count; index++) {
    const next = reader.varint() + reader.at
    // Skip the record's attributes and time, which come before its offset.
    reader.at++
    reader.varlong()
    const offset = from + reader.varint()
    pushRange(offsets, offset, offset + 1)
    reader.at = next
  }
  return offsets
}
