import { STEPS_PER_READING, WorkSlices } from '../../../../base/work-slices.ts'
import { Inflater, inflatedLater } from '../../../../protocol/batch/batch-compression.ts'
import { BatchFault } from '../../../../protocol/batch/batch-fault.ts'
import { BatchAt } from '../../../../protocol/batch/batch-layout.ts'
import { BATCH_COUNT_MAX, INFLATED_BYTES_MAX } from '../../../../protocol/batch/stored-batch.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { BatchAppender, stepsOf } from './batch-appender.ts'
import { newCompressionOf, recompressed, recompressedLater } from './recompression.ts'
import type { AdmittedBatch } from './sent-batch.ts'

/** A batch with more records, or more bytes of them, is large. */
const SMALL_COUNT_MAX = 1024
const SMALL_BYTES_MAX = 1024 * 1024

/** The records of a whole batch are only checked, so it may have more. Recompression lowers its limit of bytes. */
const SMALL_WHOLE_COUNT_MAX = 16 * 1024
const SMALL_RECOMPRESSED_BYTES_MAX = 64 * 1024

/** Steps of a large batch between two readings of the clock, and in one slice. */
const STEPS_AT_ONCE = 128
const READINGS_PER_SLICE = 64

/** Records that are only checked count as this share of their steps. */
const CHECK_SHARE = 1 / 4

const ALL = Number.POSITIVE_INFINITY

/**
 * Stores a batch completely or not at all, after all its records are checked. A small one goes straight into the
 * log. A large one is prepared in slices while other clients are served, and only one at a time, to limit the memory.
 */
export class BatchStore {
  readonly #parts: GatewayParts
  readonly #slices: WorkSlices
  readonly #inflater = new Inflater()
  readonly #small: BatchAppender
  #large: BatchAppender | undefined
  /** Resolves when all large batches so far have ended. */
  #ended: Promise<unknown> = Promise.resolve()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.#slices = new WorkSlices(parts.broker.host.clock, READINGS_PER_SLICE * STEPS_PER_READING)
    this.#small = new BatchAppender(parts)
  }

  /**
   * Appends a batch if that is quick. The store then gives it its result.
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
    const appender = this.#small
    try {
      appender.begin(batch, records, isWhole ? bytes : undefined)
      if (!appender.isKnown) return undefined
      appender.check(ALL)
      if (!appender.judge()) return records.length
      if (appender.isWhole) appender.appendWhole()
      else {
        appender.open(false)
        appender.write(ALL)
        appender.commit()
      }
      return records.length
    } finally {
      appender.release()
    }
  }

  /** The work of `storeSmall` for records of this size. */
  stepsOf(batch: AdmittedBatch, bytes: number): number {
    const { header, policy } = batch
    const isSlow = header.compression === 'gzip' || policy.configs.has('compression.type')
    return stepsOf(header.count, bytes) * (this.#isWhole(batch) && !isSlow ? CHECK_SHARE : 1)
  }

  /** Like `storeSmall`, for any batch. Its bytes must not change meanwhile. */
  async storeLarge(batch: AdmittedBatch): Promise<number> {
    const { count } = batch.header
    if (count > BATCH_COUNT_MAX)
      throw new Refusal(
        ErrorCode.MESSAGE_TOO_LARGE,
        `the batch has ${count} records, more than ${BATCH_COUNT_MAX}: send it in parts`,
      )
    // wait outside the queue of large batches, so that this batch does not block the others
    await this.#whenKnown(batch)
    const stored = this.#ended.then(() => this.#store(batch))
    this.#ended = Promise.allSettled([stored])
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
    const records = await inflatedLater(batch.header.compression, sentRecordsOf(batch), INFLATED_BYTES_MAX)
    const isWhole = this.#isWhole(batch)
    const compression = isWhole && newCompressionOf(batch, records)
    const bytes = compression ? await recompressedLater(batch, records, compression) : batch.sent.bytes
    this.#large ??= new BatchAppender(this.#parts)
    const appender = this.#large
    try {
      appender.begin(batch, records, isWhole ? bytes : undefined)
      while (!appender.check(STEPS_AT_ONCE))
        if (this.#slices.isDue(STEPS_PER_READING)) await this.#pause(appender)
      if (!appender.judge()) return records.length
      if (appender.isWhole) appender.appendWhole()
      else await this.#stage(appender)
      return records.length
    } finally {
      appender.release()
    }
  }

  async #stage(appender: BatchAppender): Promise<void> {
    appender.open(true)
    while (!appender.write(STEPS_AT_ONCE))
      if (this.#slices.isDue(STEPS_PER_READING)) await this.#pause(appender)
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

/** Undefined if they are too large. */
function smallRecordsOf(batch: AdmittedBatch, inflater: Inflater): Buffer | undefined {
  const bytes = sentRecordsOf(batch)
  if (bytes.length > SMALL_BYTES_MAX) return undefined
  try {
    return inflater.inflate(batch.header.compression, bytes, SMALL_BYTES_MAX)
  } catch (error) {
    if (error instanceof BatchFault && error.fault === 'tooLarge') return undefined
    throw error
  }
}
