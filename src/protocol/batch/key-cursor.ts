import { int32At } from '../bytes/big-endian.ts'
import { PropertyScan } from '../message/property-scan.ts'
import { RecordExtras } from '../message/record-extras.ts'
import { RecordScan } from '../message/record-scan.ts'
import { decompressRecordsAsync } from './batch-compression.ts'
import { BatchError } from './batch-error.ts'
import { BatchAt } from './batch-layout.ts'
import { messagesOf } from './batch-messages.ts'
import { KafkaRecordCursor } from './kafka-record-cursor.ts'
import {
  batchCompressionOf,
  INFLATED_BYTES_MAX,
  recordBatchOf,
  recordsOf,
  SYNC_UNPACK_BYTES_MAX,
} from './stored-batch.ts'

/** Iterates over the message keys in a stored record, which may be a batch or a single message. */
export class KeyCursor {
  offset = 0
  /** The current message's key. Valid until the next message. */
  key: Buffer | undefined
  isTombstone = false
  /** The stored record's size divided by its number of messages. */
  bytes = 0
  readonly #properties = new PropertyScan()
  readonly #extras = new RecordExtras()
  readonly #message = new RecordScan()
  readonly #recordCursor = new KafkaRecordCursor(true)
  #iterationState: 'single' | 'ended' | 'walk' | Iterator<Buffer, void> = 'ended'
  #firstOffset = 0

  /** Sets the fields from a record that is no batch. */
  read({ bodyAt, bodyEnd, buffer, propertiesAt, propertiesEnd, queueOffset }: RecordScan): this {
    this.#properties.read(buffer, propertiesAt, propertiesEnd)
    this.#extras.read(this.#properties, buffer, bodyAt, bodyEnd)
    const { isKeyNull, isValueNull, key, keyAt, keyEnd } = this.#extras
    this.offset = queueOffset
    this.key = isKeyNull ? undefined : key.subarray(keyAt, keyEnd)
    this.isTombstone = isValueNull && !isKeyNull
    return this
  }

  /**
   * Starts on a record, which must not change during the iteration.
   * @returns for a large batch, a promise that must be awaited before `next`. It rejects with BatchError
   */
  begin(record: RecordScan): Promise<void> | undefined {
    const batch = record.isBatch ? recordBatchOf(record) : undefined
    this.#firstOffset = record.queueOffset
    this.bytes = record.bytes / (batch ? int32At(batch, BatchAt.COUNT) : record.count)
    if (batch) return this.#inflate(batch)
    this.#iterationState = record.isBatch ? messagesOf(record) : 'single'
    if (!record.isBatch) this.read(record)
    return undefined
  }

  /** Moves to the next message; false at the end. @throws BatchError */
  next(): boolean {
    const form = this.#iterationState
    if (form === 'walk') return this.#nextKafkaRecord()
    if (typeof form === 'string') {
      this.#iterationState = 'ended'
      return form === 'single'
    }
    const { done, value } = form.next()
    if (done) return false
    this.#message.readChecked(value, 0)
    this.read(this.#message)
    return true
  }

  #inflate(batch: Buffer): Promise<void> | undefined {
    const begin = (records: Buffer): undefined =>
      void this.#recordCursor.begin(records, 0, records.length, int32At(batch, BatchAt.COUNT))
    this.#iterationState = 'walk'
    try {
      return begin(recordsOf(batch, SYNC_UNPACK_BYTES_MAX))
    } catch (error) {
      if (!(error instanceof BatchError)) throw error
      return decompressRecordsAsync(
        batchCompressionOf(batch),
        batch.subarray(BatchAt.RECORDS),
        INFLATED_BYTES_MAX,
      ).then(begin)
    }
  }

  #nextKafkaRecord(): boolean {
    if (!this.#recordCursor.next()) return false
    const { buffer, keyAt, keyBytes, offsetDelta, valueBytes } = this.#recordCursor
    this.offset = this.#firstOffset + offsetDelta
    this.key = keyBytes < 0 ? undefined : buffer.subarray(keyAt, keyAt + keyBytes)
    this.isTombstone = keyBytes >= 0 && valueBytes < 0
    return true
  }
}
