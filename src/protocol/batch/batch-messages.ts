import { encodeBatch } from '../message/message-batch.ts'
import { PropertyScan } from '../message/property-scan.ts'
import { RecordDraft } from '../message/record-draft.ts'
import type { RecordScan } from '../message/record-scan.ts'
import { copyHeaderToDraft } from '../message/rewrite-record.ts'
import { MessageSysFlag } from '../message/sys-flag.ts'
import type { BatchContent } from './batch-content.ts'
import { KafkaContent } from './kafka-content.ts'
import { RocketmqContent } from './rocketmq-content.ts'
import {
  batchCompressionOf,
  INFLATED_BYTES_MAX,
  recordBatchOf,
  recordsOf,
  rocketmqBatchOf,
} from './stored-batch.ts'

const properties = new PropertyScan()

/**
 * An unpacked batch. It builds the record of a message only on demand, because the records of all messages
 * can take many times its size. It does not refer to the memory of the stored batch.
 */
export class BatchMessages {
  readonly topic: string
  readonly queueId: number
  readonly physicalOffset: number
  /** The batch's first offset in the queue. */
  readonly queueOffset: number
  readonly count: number
  readonly #content: BatchContent
  readonly #draft = new RecordDraft()

  /**
   * @param record a valid record that `isBatch`
   * @param inflated the records of its Kafka batch, if the caller has decompressed them
   * @throws BatchError
   */
  constructor(record: RecordScan, inflated?: Buffer) {
    this.topic = record.topic
    this.queueId = record.queueId
    this.physicalOffset = record.physicalOffset
    this.queueOffset = record.queueOffset
    this.count = record.count
    this.#content = contentOf(record, inflated)
    const draft = this.#draft
    copyHeaderToDraft(draft, record)
    draft.sysFlag &= ~(MessageSysFlag.INNER_BATCH | MessageSysFlag.NEED_UNWRAP)
    draft.bornHost = Buffer.from(draft.bornHost)
    draft.storeHost = Buffer.from(draft.storeHost)
    draft.topic = Buffer.from(record.buffer.subarray(record.topicAt, record.topicEnd))
  }

  /** Bytes of memory that this object retains. */
  get bytes(): number {
    return this.#content.bytes
  }

  /**
   * Returns the message with the offset `queueOffset + index`, valid until the next call for any batch.
   * @returns undefined if compaction has removed it
   */
  draftOf(index: number): RecordDraft | undefined {
    if (!this.#content.has(index)) return undefined
    this.#content.fill(this.#draft, index)
    this.#draft.queueOffset = this.queueOffset + index
    return this.#draft
  }

  /** Like `draftOf`, as a record in memory of its own. */
  recordOf(index: number): Buffer | undefined {
    const draft = this.draftOf(index)
    if (!draft) return undefined
    const record = Buffer.allocUnsafe(draft.bytes)
    draft.put(record, 0, this.physicalOffset + index)
    return record
  }
}

/**
 * Yields each message of a valid stored record as a record of its own. The input need not be a batch.
 * @throws BatchError
 */
export function* messagesOf(record: RecordScan): Generator<Buffer, void, void> {
  if (!record.isBatch) {
    yield record.buffer.subarray(record.at, record.at + record.bytes)
    return
  }
  const batch = new BatchMessages(record)
  for (let index = 0; index < batch.count; index++) {
    const message = batch.recordOf(index)
    if (message) yield message
  }
}

function contentOf(record: RecordScan, inflated: Buffer | undefined): BatchContent {
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  const batch = recordBatchOf(record)
  if (batch) {
    const records = inflated ?? recordsOf(batch, INFLATED_BYTES_MAX)
    return new KafkaContent(
      batch,
      properties,
      batchCompressionOf(batch) === 'none' ? Buffer.from(records) : records,
    )
  }
  const entries = rocketmqBatchOf(record)
  if (entries) return new RocketmqContent(Buffer.from(entries), properties)
  // A RocketMQ master also stores batches in application formats. They are delivered as one message.
  const body = record.buffer.subarray(record.bodyAt, record.bodyEnd)
  return new RocketmqContent(
    encodeBatch([{ flag: record.flag, body, propertiesBytes: Buffer.alloc(0) }]),
    properties,
  )
}
