import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { decompressRecordsAsync, Inflater } from '../../../../protocol/batch/batch-compression.ts'
import { BatchError } from '../../../../protocol/batch/batch-error.ts'
import { BatchAt } from '../../../../protocol/batch/batch-layout.ts'
import { BATCH_COUNT_MAX, INFLATED_BYTES_MAX } from '../../../../protocol/batch/stored-batch.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { BatchAppender, stepsOf } from './batch-appender.ts'
import { newCompressionOf, recompressed, recompressedAsync } from './recompression.ts'
import type { AdmittedBatch } from './sent-batch.ts'

/** A batch with more records, or more than `SMALL_BYTES_MAX`, is large, and is stored over several turns. */
const SMALL_COUNT_MAX = 1024
const SMALL_BYTES_MAX = 1024 * 1024

/** The record limit for a small batch that is stored whole. It is higher, because the records are only checked. */
const SMALL_WHOLE_COUNT_MAX = 16 * 1024
const SMALL_RECOMPRESSED_BYTES_MAX = 64 * 1024

/** Work steps of a large batch between two clock checks. `CLOCK_READS_PER_SLICE` limits the checks per turn. */
const STEPS_AT_ONCE = 128
const CLOCK_READS_PER_SLICE = 64

/** Checking a record without writing it counts as this fraction of its work steps. */
const CHECK_SHARE = 1 / 4

const UNLIMITED_STEPS = Number.POSITIVE_INFINITY

/**
 * Stores a batch completely or not at all, after all its records are checked. A small one goes straight into the
 * log. A large one is prepared in slices while other clients are served, and only one at a time, to limit the memory.
 */
export class BatchStore {
  readonly #parts: GatewayParts
  readonly #slices: WorkSlices
  readonly #inflater = new Inflater()
  readonly #smallAppender: BatchAppender
  #largeAppender: BatchAppender | undefined
  /** Resolves when all large batches queued so far have ended. */
  #largeBatchesDone: Promise<unknown> = Promise.resolve()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.#slices = new WorkSlices(parts.broker.host.clock, CLOCK_READS_PER_SLICE * STEPS_PER_CLOCK_READ)
    this.#smallAppender = new BatchAppender(parts)
  }

  /**
   * Appends a batch synchronously if it is small. The store reports the result to the batch later.
   * @returns the size of its records; undefined if it needs `storeLarge`
   * @throws Refusal, MqError
   */
  storeSmall(batch: AdmittedBatch): number | undefined {
    const isWhole = this.#isWhole(batch)
    if (batch.header.count > (isWhole ? SMALL_WHOLE_COUNT_MAX : SMALL_COUNT_MAX)) return undefined
    const records = smallRecordsOf(batch, this.#inflater)
    if (!records) return undefined
    const compression = isWhole && newCompressionOf(batch, records)
    if (compression && records.length > SMALL_RECOMPRESSED_BYTES_MAX) return undefined
    const bytes = compression ? recompressed(batch, records, compression) : batch.sent.bytes
    const appender = this.#smallAppender
    try {
      appender.begin(batch, records, isWhole ? bytes : undefined)
      if (!appender.areProducersLoaded) return undefined
      appender.check(UNLIMITED_STEPS)
      if (!appender.checkSequence()) return records.length
      if (appender.isWhole) appender.appendWhole()
      else {
        appender.open(false)
        appender.write(UNLIMITED_STEPS)
        appender.commit()
      }
      return records.length
    } finally {
      appender.release()
    }
  }

  /** Estimates the work steps that `storeSmall` takes for records of this size. */
  stepsOf(batch: AdmittedBatch, bytes: number): number {
    const { header, policy } = batch
    const isSlow = header.compression === 'gzip' || policy.configs.has('compression.type')
    return stepsOf(header.count, bytes) * (this.#isWhole(batch) && !isSlow ? CHECK_SHARE : 1)
  }

  /** Appends a batch of any size over several turns. Its bytes must not change meanwhile. */
  async storeLarge(batch: AdmittedBatch): Promise<number> {
    const { count } = batch.header
    if (count > BATCH_COUNT_MAX)
      throw new Refusal(
        ErrorCode.MESSAGE_TOO_LARGE,
        `the batch has ${count} records, more than ${BATCH_COUNT_MAX}: send it in parts`,
      )
    // Wait for the producer state before queueing, so that this batch does not block the other large ones.
    await this.#whenKnown(batch)
    const stored = this.#largeBatchesDone.then(() => this.#store(batch))
    this.#largeBatchesDone = Promise.allSettled([stored])
    return stored
  }

  #isWhole({ topic }: AdmittedBatch): boolean {
    return this.#parts.state.topicForms.isWhole(topic.name, this.#parts.settings)
  }

  #whenKnown({ header, queueId, topic }: AdmittedBatch): Promise<void> | undefined {
    const { producers, store } = this.#parts.broker
    const queue = header.producerId < 0 ? undefined : store.queues.existing(topic.name, queueId)
    return queue && !producers.isKnown(queue) ? producers.whenKnown(queue) : undefined
  }

  async #store(batch: AdmittedBatch): Promise<number> {
    await this.#slices.pause()
    const records = await decompressRecordsAsync(
      batch.header.compression,
      sentRecordsOf(batch),
      INFLATED_BYTES_MAX,
    )
    const isWhole = this.#isWhole(batch)
    const compression = isWhole && newCompressionOf(batch, records)
    const bytes = compression ? await recompressedAsync(batch, records, compression) : batch.sent.bytes
    this.#largeAppender ??= new BatchAppender(this.#parts)
    const appender = this.#largeAppender
    try {
      appender.begin(batch, records, isWhole ? bytes : undefined)
      while (!appender.check(STEPS_AT_ONCE))
        if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#pause(appender)
      if (!appender.checkSequence()) return records.length
      if (appender.isWhole) appender.appendWhole()
      else await this.#writeInSlices(appender)
      return records.length
    } finally {
      appender.release()
    }
  }

  async #writeInSlices(appender: BatchAppender): Promise<void> {
    appender.open(true)
    while (!appender.write(STEPS_AT_ONCE))
      if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#pause(appender)
    await this.#slices.pause()
    appender.resume()
    appender.commit()
  }

  async #pause(appender: BatchAppender): Promise<void> {
    await this.#slices.pause()
    appender.resume()
  }
}

function sentRecordsOf({ sent }: AdmittedBatch): Buffer {
  return sent.bytes.subarray(BatchAt.RECORDS)
}

/** Returns a batch's uncompressed records. Undefined if they exceed `SMALL_BYTES_MAX`. */
function smallRecordsOf(batch: AdmittedBatch, inflater: Inflater): Buffer | undefined {
  const bytes = sentRecordsOf(batch)
  if (bytes.length > SMALL_BYTES_MAX) return undefined
  try {
    return inflater.inflate(batch.header.compression, bytes, SMALL_BYTES_MAX)
  } catch (error) {
    if (error instanceof BatchError && error.fault === 'tooLarge') return undefined
    throw error
  }
}
