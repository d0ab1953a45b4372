import type { Clock } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { decompressRecordsAsync } from '../../protocol/batch/batch-compression.ts'
import { BatchError } from '../../protocol/batch/batch-error.ts'
import { BatchAt } from '../../protocol/batch/batch-layout.ts'
import { BatchMessages } from '../../protocol/batch/batch-messages.ts'
import {
  batchCompressionOf,
  INFLATED_BYTES_MAX,
  recordBatchOf,
  recordsOf,
  SYNC_UNPACK_BYTES_MAX,
} from '../../protocol/batch/stored-batch.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'

/** Maximum size of the cache: room for two of the largest unpacked batches. */
const CACHE_BYTES_MAX = 40 * 1024 * 1024
const CACHE_COUNT_MAX = 2048

const MESSAGES_PER_SLICE = 4096
const BODY_CRC_AT = 8

interface CachedBatch {
  readonly batch: BatchMessages
  /** Size of the stored record. Distinguishes the batch from its compacted version at the same log offset. */
  readonly bytes: number
  readonly crc: number
}

/**
 * The batches that were unpacked last, because a consumer needs many reads for one. Records that are passed must be
 * valid batches of this store. Unpacking throws BatchError if a codec is missing.
 */
export class BatchCache {
  /** Total size of the cached batches. */
  bytes = 0
  /** Whether the last added batch has evicted another. Readers whose batch was evicted then use `reload`. */
  isFull = false
  /** Time slicer shared by all long work on batches, so that it yields to the event loop. */
  readonly slices: WorkSlices
  /** The unpacked batches by log offset, least recently used first. */
  readonly #cachedBatches = new Map<number, CachedBatch>()
  /** Resolves when all loads so far have ended. */
  #loadsEnded: Promise<unknown> = Promise.resolve()

  constructor(clock: Clock) {
    this.slices = new WorkSlices(clock, MESSAGES_PER_SLICE)
  }

  /** Returns the batch with this place in the log, if it is in memory. */
  find(position: number, bytes: number): BatchMessages | undefined {
    const cached = this.#cachedBatches.get(position)
    if (cached?.bytes !== bytes) return undefined
    this.#cachedBatches.delete(position)
    this.#cachedBatches.set(position, cached)
    return cached.batch
  }

  /** Looks up a record's batch and also compares the body CRC, so that it is safe for records from outside the log. */
  findByRecord({ at, buffer, bytes, physicalOffset }: RecordScan): BatchMessages | undefined {
    const isSame = this.#cachedBatches.get(physicalOffset)?.crc === int32At(buffer, at + BODY_CRC_AT)
    return isSame ? this.find(physicalOffset, bytes) : undefined
  }

  /** Unpacks a batch of any size synchronously. */
  unpack(record: RecordScan): BatchMessages {
    return this.findByRecord(record) ?? this.#add(record)
  }

  /** Unpacks a small batch synchronously. Undefined if the batch needs the asynchronous `load`. */
  unpackQuickly(record: RecordScan): BatchMessages | undefined {
    const batch = recordBatchOf(record)
    try {
      return this.findByRecord(record) ?? this.#add(record, batch && recordsOf(batch, SYNC_UNPACK_BYTES_MAX))
    } catch (error) {
      // Leave a batch that is too large or faulty to the asynchronous `load`, which unpacks it or reports the error.
      if (error instanceof BatchError) return undefined
      throw error
    }
  }

  /**
   * Unpacks one batch at a time, to limit the memory. The pause between two lets the reader of the first one continue.
   * @param stored must not change meanwhile
   */
  load(stored: Buffer): Promise<BatchMessages> {
    return this.#runSerially(() => this.#load(stored))
  }

  /**
   * Like `load`, for a reader whose batch was evicted. Its wait lets other readers finish their batches. Otherwise,
   * with more readers than the cache has room for, every read would unpack a batch.
   * @param read is called only when this load starts, so waiting needs no memory
   */
  reload(read: () => Promise<Buffer | undefined>): Promise<void> {
    return this.#runSerially(async () => {
      const stored = await read()
      if (stored) await this.#load(stored)
      // Mark the cache as not full, so that this reader's next read does not wait again, even for another batch.
      this.isFull = false
    })
  }

  #runSerially<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#loadsEnded.then(() => this.slices.pause()).then(work)
    this.#loadsEnded = Promise.allSettled([result]).then(() => undefined)
    return result
  }

  async #load(stored: Buffer): Promise<BatchMessages> {
    const record = new RecordScan()
    record.readChecked(stored, 0)
    const batch = recordBatchOf(record)
    if (!batch || this.findByRecord(record)) return this.unpack(record)
    const packed = batch.subarray(BatchAt.RECORDS)
    return this.#add(
      record,
      await decompressRecordsAsync(batchCompressionOf(batch), packed, INFLATED_BYTES_MAX),
    )
  }

  #add(record: RecordScan, inflated?: Buffer): BatchMessages {
    const { at, buffer, bytes, physicalOffset } = record
    const batch = new BatchMessages(record, inflated)
    this.#delete(physicalOffset)
    this.isFull = false
    for (const oldest of this.#cachedBatches.keys()) {
      if (this.bytes + batch.bytes <= CACHE_BYTES_MAX && this.#cachedBatches.size < CACHE_COUNT_MAX) break
      this.#delete(oldest)
      this.isFull = true
    }
    this.#cachedBatches.set(physicalOffset, { batch, bytes, crc: int32At(buffer, at + BODY_CRC_AT) })
    this.bytes += batch.bytes
    return batch
  }

  #delete(position: number): void {
    this.bytes -= this.#cachedBatches.get(position)?.batch.bytes ?? 0
    this.#cachedBatches.delete(position)
  }
}
