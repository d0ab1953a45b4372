import { hasAppendTimeAt, type TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { RangeReader } from '../../../../broker/topics/view/range-reader.ts'
import { BATCH_MAGIC, BatchAt, BatchFlag } from '../../../../protocol/batch/batch-layout.ts'
import { crc32c } from '../../../../protocol/batch/crc32c.ts'
import { RecordContent } from '../../../../protocol/batch/record-content.ts'
import { batchCompressionOf, recordBatchOf } from '../../../../protocol/batch/stored-batch.ts'
import { int64At } from '../../../../protocol/bytes/big-endian.ts'
import { ByteView, setInt64, viewOf } from '../../../../protocol/bytes/byte-view.ts'
import { putVarint, varintBytes } from '../../../../protocol/bytes/varint.ts'
import { ProducerMark } from '../../../../protocol/message/producer-mark.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { UNCOPIED_BYTES_MIN } from '../../../../transport/output.ts'
import { timeOf } from '../records/record-time.ts'
import type { BatchMemory } from './batch-memory.ts'

/** Maximum offset or time delta within a batch, so that deltas fit 32 bits. A larger one starts a new batch. */
const DELTA_MAX = 2 ** 30

/**
 * Key, value and headers of a control record, with their lengths:
 *
 *     key  version:int16  type:int16 (0 abort, 1 commit)      value  version:int16  coordinatorEpoch:int32
 */
const ABORT_CONTENT = Buffer.from([8, 0, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 0])
const COMMIT_CONTENT = Buffer.from([8, 0, 0, 0, 1, 12, 0, 0, 0, 0, 0, 0, 0])

/** Collects the record batches of one partition for a response. */
export interface BatchTarget {
  readonly policy: TopicPolicy
  readonly pieces: Buffer[]
  /** Total size of the batch buffers collected so far. */
  bytes: number
  /** The partition offset after the last record written. */
  writtenEnd: number
  /** Whether a record with this offset may be written next. */
  canContinueAt(offset: number): boolean
  leaderEpochOf(offset: number, logOffset: number): number
  /** Called for each written batch of a transaction, including its commit or abort marker. */
  onTransactionalBatch?(producerId: number, offset: number): void
}

/** Limits of one call of `write`. */
export interface BatchLimits {
  readonly bytesMax: number
  /** The byte limit that applies instead of `bytesMax` until the first record is written. */
  readonly firstBytesMax: number
  /** Whether the client can read zstd-compressed batches. */
  readonly allowsZstd: boolean
}

/** The header fields of a record batch, except the length and CRC, which are computed from its bytes. */
class BatchHeader {
  baseOffset = 0
  leaderEpoch = -1
  lastOffsetDelta = 0
  attributes = 0
  baseMs = -1
  maxMs = -1
  producerId = -1
  producerEpoch = -1
  baseSequence = -1
  count = 0

  /** Writes the header, with length and CRC, for the batch in `[at, end)`. */
  put(buffer: Buffer, view: DataView, at: number, end: number): void {
    setInt64(view, at + BatchAt.BASE_OFFSET, this.baseOffset)
    view.setInt32(at + BatchAt.LENGTH, end - at - BatchAt.LEADER_EPOCH)
    view.setInt32(at + BatchAt.LEADER_EPOCH, this.leaderEpoch)
    view.setInt8(at + BatchAt.MAGIC, BATCH_MAGIC)
    view.setInt16(at + BatchAt.ATTRIBUTES, this.attributes)
    view.setInt32(at + BatchAt.LAST_OFFSET_DELTA, this.lastOffsetDelta)
    setInt64(view, at + BatchAt.BASE_TIME, this.baseMs)
    setInt64(view, at + BatchAt.MAX_TIME, this.maxMs)
    setInt64(view, at + BatchAt.PRODUCER_ID, this.producerId)
    view.setInt16(at + BatchAt.PRODUCER_EPOCH, this.producerEpoch)
    view.setInt32(at + BatchAt.BASE_SEQUENCE, this.baseSequence)
    view.setInt32(at + BatchAt.COUNT, this.count)
    view.setUint32(at + BatchAt.CRC, crc32c(buffer, at + BatchAt.ATTRIBUTES, end))
  }
}

/** Returns an empty batch that moves a consumer to this offset. Kafka's compaction leaves such batches too. */
export function emptyBatchBefore(offset: number, leaderEpoch: number): Buffer {
  const batch = Buffer.allocUnsafe(BatchAt.RECORDS)
  const header = new BatchHeader()
  header.baseOffset = offset - 1
  header.leaderEpoch = leaderEpoch
  header.put(batch, viewOf(batch), 0, batch.length)
  return batch
}

/**
 * Writes stored records as Kafka batches. A batch that was stored whole is copied. Consecutive single messages of one
 * producer become an uncompressed batch. One instance is reused, and allocates nothing per message.
 */
export class BatchWriter {
  /** Number of records that the last `write` added, without transaction markers. */
  count = 0
  /** Stored size of the messages that the last `write` consumed. */
  consumedBytes = 0
  /** Size of the last batch written if it was copied as stored; 0 if it was built from single messages. */
  wholeBytes = 0
  /** Whether `write` stopped at a stored batch that must be unpacked into single messages for this client. */
  needsSingles = false
  readonly #scan = new RecordScan()
  readonly #mark = new ProducerMark()
  readonly #content = new RecordContent()
  readonly #view = new ByteView()
  /** The header of the batch being written. Its `count` is 0 if no batch is open. */
  readonly #header = new BatchHeader()
  /** The header that a new batch would get if it began with the current record. */
  readonly #recordHeader = new BatchHeader()
  /** The content of the control record, if the current record is a transaction marker. */
  #controlContent: Buffer | undefined
  #batchAt = 0
  #pieceAt = 0
  /** The size limit for the next record. `#expectedBytes` is the estimated size of all remaining records. */
  #allowedBytes = 0
  #expectedBytes = 0

  /** Adds messages to `target`, until one exceeds the limits or `target.canContinueAt` refuses its offset. */
  write(records: RangeReader, target: BatchTarget, memory: BatchMemory, limits: BatchLimits): void {
    const scan = this.#scan
    const { policy } = target
    let leftBytes = limits.bytesMax
    this.count = 0
    this.wholeBytes = 0
    this.needsSingles = false
    this.#header.count = 0
    this.#pieceAt = memory.at
    for (this.consumedBytes = 0; this.consumedBytes < records.bytes; this.consumedBytes += scan.bytes) {
      records.scanNext(scan)
      if (!target.canContinueAt(scan.queueOffset)) break
      this.#allowedBytes = this.consumedBytes === 0 ? limits.firstBytesMax : leftBytes
      // The stored size is a safe estimate, because most Kafka records are smaller than their stored messages.
      this.#expectedBytes = Math.min(records.bytes - this.consumedBytes, limits.bytesMax)
      const bytes = scan.isBatch
        ? this.#addWholeBatch(target, memory, limits)
        : this.#addMessage(target, memory, policy)
      if (bytes === 0) break
      leftBytes -= bytes
      this.wholeBytes = scan.isBatch ? bytes : 0
      target.writtenEnd = scan.queueOffset + scan.count
    }
    this.#endBatch(memory)
    this.#endPiece(target, memory)
  }

  /**
   * Copies a stored batch whole, and sets its base offset and leader epoch, which the CRC does not cover.
   * @returns the written size; 0 if the batch is left out
   */
  #addWholeBatch(target: BatchTarget, memory: BatchMemory, { allowsZstd }: BatchLimits): number {
    const scan = this.#scan
    const { count, queueOffset } = scan
    const batch = recordBatchOf(scan)
    if (!batch || (!allowsZstd && batchCompressionOf(batch) === 'zstd')) {
      this.needsSingles = true
      return 0
    }
    const bytes = batch.length
    if (bytes > this.#allowedBytes) return 0
    this.#endBatch(memory)
    // Keep a large read in one buffer, so that it is sent without another copy.
    const isLarge = this.consumedBytes === 0 && this.#expectedBytes >= UNCOPIED_BYTES_MIN
    this.#makeRoom(target, memory, isLarge ? Math.max(bytes, this.#expectedBytes) : bytes)
    const { at, buffer } = memory
    const view = this.#view.of(buffer)
    buffer.set(batch, at)
    memory.at += bytes
    setInt64(view, at + BatchAt.BASE_OFFSET, queueOffset)
    view.setInt32(
      at + BatchAt.LEADER_EPOCH,
      target.leaderEpochOf(queueOffset + count - 1, scan.physicalOffset),
    )
    if ((view.getInt16(at + BatchAt.ATTRIBUTES) & BatchFlag.TRANSACTIONAL) !== 0)
      target.onTransactionalBatch?.(int64At(buffer, at + BatchAt.PRODUCER_ID), queueOffset)
    this.count += Math.min(view.getInt32(at + BatchAt.COUNT), queueOffset + count - target.writtenEnd)
    return bytes
  }

  /** Writes a single message as a record. @returns the written size; 0 if it exceeds the limit */
  #addMessage(target: BatchTarget, memory: BatchMemory, policy: TopicPolicy): number {
    const contentBytes = this.#readMessage(policy)
    this.#recordHeader.leaderEpoch = target.leaderEpochOf(this.#scan.queueOffset, this.#scan.physicalOffset)
    const joinedBytes = this.#bytesInOpenBatch(contentBytes)
    const isJoining = joinedBytes > 0 && memory.hasRoomFor(joinedBytes)
    const bytes = isJoining ? joinedBytes : BatchAt.RECORDS + recordBytes(contentBytes, 0, 0)
    if (bytes > this.#allowedBytes) return 0
    if (!isJoining) {
      this.#endBatch(memory)
      this.#makeRoom(target, memory, bytes)
      this.#beginBatch(target, memory)
    }
    this.#putRecord(memory, contentBytes)
    return bytes
  }

  /** Reads the current message. @returns the size of its key, value and headers */
  #readMessage(policy: TopicPolicy): number {
    const own = this.#recordHeader
    const scan = this.#scan
    const mark = this.#mark
    const contentBytes = this.#content.read(scan)
    own.baseOffset = scan.queueOffset
    own.baseMs = timeOf(scan, policy)
    own.attributes = hasAppendTimeAt(policy, scan.queueId, scan.queueOffset) ? BatchFlag.APPEND_TIME : 0
    const isMarked = mark.read(this.#content.properties)
    own.producerId = isMarked ? mark.producerId : -1
    own.producerEpoch = isMarked ? mark.epoch : -1
    own.baseSequence = isMarked && !mark.isMarker ? mark.sequence : -1
    if (isMarked && mark.kind !== 'plain') own.attributes |= BatchFlag.TRANSACTIONAL
    this.#controlContent = undefined
    if (!isMarked || !mark.isMarker) return contentBytes
    own.attributes |= BatchFlag.CONTROL
    this.#controlContent = mark.kind === 'commit' ? COMMIT_CONTENT : ABORT_CONTENT
    return this.#controlContent.length
  }

  /** Returns the size that the current record would have in the open batch; 0 if it needs a new batch. */
  #bytesInOpenBatch(contentBytes: number): number {
    const header = this.#header
    const own = this.#recordHeader
    if (header.count === 0 || this.#controlContent || own.attributes !== header.attributes) return 0
    if (own.producerId !== header.producerId || own.producerEpoch !== header.producerEpoch) return 0
    if (own.leaderEpoch !== header.leaderEpoch) return 0
    const offsetDelta = own.baseOffset - header.baseOffset
    const timeDelta = own.baseMs - header.baseMs
    // Start a new batch if the sequence or the append time does not fit, because clients derive both from the batch.
    if (own.producerId >= 0 && own.baseSequence !== header.baseSequence + offsetDelta) return 0
    const timeDeltaMax = (own.attributes & BatchFlag.APPEND_TIME) === 0 ? DELTA_MAX : 0
    if (offsetDelta > DELTA_MAX || Math.abs(timeDelta) > timeDeltaMax) return 0
    return recordBytes(contentBytes, timeDelta, offsetDelta)
  }

  #beginBatch(target: BatchTarget, memory: BatchMemory): void {
    const header = this.#header
    const own = this.#recordHeader
    header.baseOffset = own.baseOffset
    header.leaderEpoch = own.leaderEpoch
    header.attributes = own.attributes
    header.baseMs = own.baseMs
    header.maxMs = own.baseMs
    header.producerId = own.producerId
    header.producerEpoch = own.producerEpoch
    header.baseSequence = own.baseSequence
    if ((own.attributes & BatchFlag.TRANSACTIONAL) !== 0)
      target.onTransactionalBatch?.(own.producerId, own.baseOffset)
    this.#batchAt = memory.at
    memory.at += BatchAt.RECORDS
  }

  #putRecord(memory: BatchMemory, contentBytes: number): void {
    const header = this.#header
    const { baseMs: timeMs, baseOffset: offset } = this.#recordHeader
    const { buffer } = memory
    const timeDelta = timeMs - header.baseMs
    const offsetDelta = offset - header.baseOffset
    let at = putVarint(buffer, memory.at, recordLengthOf(contentBytes, timeDelta, offsetDelta))
    buffer[at++] = 0
    at = putVarint(buffer, putVarint(buffer, at, timeDelta), offsetDelta)
    if (this.#controlContent) memory.at = at + this.#controlContent.copy(buffer, at)
    else {
      memory.at = this.#content.put(buffer, at)
      this.count++
    }
    header.count++
    header.lastOffsetDelta = offsetDelta
    if (timeMs > header.maxMs) header.maxMs = timeMs
  }

  #endBatch({ at, buffer }: BatchMemory): void {
    if (this.#header.count === 0) return
    this.#header.put(buffer, this.#view.of(buffer), this.#batchAt, at)
    this.#header.count = 0
  }

  /** Switches to a new buffer if the current one has no room for `bytes`. */
  #makeRoom(target: BatchTarget, memory: BatchMemory, bytes: number): void {
    if (memory.hasRoomFor(bytes)) return
    this.#endPiece(target, memory)
    memory.renew(Math.max(bytes, this.#expectedBytes))
    this.#pieceAt = 0
  }

  #endPiece(target: BatchTarget, { at, buffer }: BatchMemory): void {
    if (at === this.#pieceAt) return
    target.pieces.push(buffer.subarray(this.#pieceAt, at))
    target.bytes += at - this.#pieceAt
  }
}

/** Computes the `length` field of a Kafka record. */
function recordLengthOf(contentBytes: number, timeDelta: number, offsetDelta: number): number {
  return 1 + varintBytes(timeDelta) + varintBytes(offsetDelta) + contentBytes
}

function recordBytes(contentBytes: number, timeDelta: number, offsetDelta: number): number {
  const length = recordLengthOf(contentBytes, timeDelta, offsetDelta)
  return varintBytes(length) + length
}
