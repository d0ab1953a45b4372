import type { Clock } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { inflatedLater } from '../../protocol/batch/batch-compression.ts'
import { BatchFault } from '../../protocol/batch/batch-fault.ts'
import { BatchAt } from '../../protocol/batch/batch-layout.ts'
import { BatchMessages } from '../../protocol/batch/batch-messages.ts'
import {
  batchCompressionOf,
  INFLATED_BYTES_MAX,
  QUICK_BYTES_MAX,
  recordBatchOf,
  recordsOf,
} from '../../protocol/batch/stored-batch.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'

/** Room for two of the largest batches. */
const CACHE_BYTES_MAX = 40 * 1024 * 1024
const CACHE_COUNT_MAX = 2048

const MESSAGES_PER_SLICE = 4096
const BODY_CRC_AT = 8

interface Cached {
  readonly batch: BatchMessages
  /** Of the stored record. Compaction puts another one at the same position. */
  readonly bytes: number
  readonly crc: number
}

/**
 * The batches that were unpacked last, because a consumer needs many reads for one. Records that are passed must be
 * valid batches of this store. Unpacking throws BatchFault if a codec is missing.
 */
export class BatchCache {
  /** Memory in use. */
  bytes = 0
  /** Whether the last batch has displaced another. Readers that have lost theirs then use `reload`. */
  isFull = false
  /** For all long work on batches. */
  readonly slices: WorkSlices
  /** By log position, least recently used first. */
  readonly #cached = new Map<number, Cached>()
  /** Resolves when all loads so far have ended. */
  #ended: Promise<unknown> = Promise.resolve()

  constructor(clock: Clock) {
    this.slices = new WorkSlices(clock, MESSAGES_PER_SLICE)
  }

  /** Returns the batch with this place in the log, if it is in memory. */
  find(position: number, bytes: number): BatchMessages | undefined {
    const cached = this.#cached.get(position)
    if (cached?.bytes !== bytes) return undefined
    this.#cached.delete(position)
    this.#cached.set(position, cached)
    return cached.batch
  }

  /** Like `find`, also for a record from outside the log. */
  known({ at, buffer, bytes, physicalOffset }: RecordScan): BatchMessages | undefined {
    const isSame = this.#cached.get(physicalOffset)?.crc === int32At(buffer, at + BODY_CRC_AT)
    return isSame ? this.find(physicalOffset, bytes) : undefined
  }

  /** Unpacks a batch of any size now. */
  unpack(record: RecordScan): BatchMessages {
    return this.known(record) ?? this.#add(record)
  }

  /** @returns undefined if the batch needs `load` */
  unpackQuickly(record: RecordScan): BatchMessages | undefined {
    const batch = recordBatchOf(record)
    try {
      return this.known(record) ?? this.#add(record, batch && recordsOf(batch, QUICK_BYTES_MAX))
    } catch (error) {
      // `load` reports the faults other than the size
      if (error instanceof BatchFault) return undefined
      throw error
    }
  }

  /**
   * Unpacks one batch at a time, to limit the memory. The pause between two lets the reader of the first one continue.
   * @param stored must not change meanwhile
   */
  load(stored: Buffer): Promise<BatchMessages> {
    return this.#inTurn(() => this.#load(stored))
  }

  /**
   * Like `load`, for a reader whose batch was displaced. While it waits, others finish their batches. Otherwise
   * more readers than there is room for would unpack a batch for each read.
   * @param read is called in its turn, so waiting needs no memory
   */
  reload(read: () => Promise<Buffer | undefined>): Promise<void> {
    return this.#inTurn(async () => {
      const stored = await read()
      if (stored) await this.#load(stored)
      // its next read must not wait again, also if that needs another batch
      this.isFull = false
    })
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#ended.then(() => this.slices.pause()).then(work)
    this.#ended = Promise.allSettled([result]).then(() => undefined)
    return result
  }

  async #load(stored: Buffer): Promise<BatchMessages> {
    const record = new RecordScan()
    record.readChecked(stored, 0)
    const batch = recordBatchOf(record)
    if (!batch || this.known(record)) return this.unpack(record)
    const packed = batch.subarray(BatchAt.RECORDS)
    return this.#add(record, await inflatedLater(batchCompressionOf(batch), packed, INFLATED_BYTES_MAX))
  }

  #add(record: RecordScan, inflated?: Buffer): BatchMessages {
    const { at, buffer, bytes, physicalOffset } = record
    const batch = new BatchMessages(record, inflated)
    this.#delete(physicalOffset)
    this.isFull = false
    for (const oldest of this.#cached.keys()) {
      if (this.bytes + batch.bytes <= CACHE_BYTES_MAX && this.#cached.size < CACHE_COUNT_MAX) break
      this.#delete(oldest)
      this.isFull = true
    }
    this.#cached.set(physicalOffset, { batch, bytes, crc: int32At(buffer, at + BODY_CRC_AT) })
    this.bytes += batch.bytes
    return batch
  }

  #delete(position: number): void {
    this.bytes -= this.#cached.get(position)?.batch.bytes ?? 0
    this.#cached.delete(position)
  }
}
