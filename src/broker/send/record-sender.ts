import { MqError } from '../../base/errors.ts'
import type { KafkaRecordCursor } from '../../protocol/batch/kafka-record-cursor.ts'
import { INDEXED_PROPERTY, padBatch, WHOLE_BATCHES } from '../../protocol/batch/stored-batch.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import {
  PRODUCER_MARK_BYTES_MAX,
  type ProducerBatch,
  ProducerMarkWriter,
} from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { BLANK_BYTES, CRC_PROPERTY_BYTES, RECORD_BYTES_MIN } from '../../protocol/message/record-draft.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import type { StagedRecords } from '../../store/append/staged-records.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { Topic } from '../tables/metadata/topic-table.ts'
import type { BrokerStats } from '../topics/stats/broker-stats.ts'
import { type MessageSender, tagHashOf } from './message-sender.ts'

/** The extra bytes of a record whose two addresses are IPv6. */
const V6_BYTES = 24

/** Maximum size of the properties of a batch stored as one record: its count, index flag and producer mark. */
export const BATCH_PROPERTIES_BYTES_MAX = 32 + PRODUCER_MARK_BYTES_MAX

/** The body and all properties of a message. */
export interface MessageContent {
  readonly body: Buffer
  readonly bodyAt: number
  readonly bodyEnd: number
  /** The encoded properties, from the buffer's start to `propertiesEnd`. */
  readonly properties: Buffer
  readonly propertiesEnd: number
  /** Whether the properties may include KEYS or TAGS. */
  readonly mayHaveKeys: boolean
}

interface RecordSenderParts {
  readonly store: MessageStore
  readonly stats: BrokerStats
  readonly sender: MessageSender
}

/**
 * Stores a batch in one queue, completely or not at all. Unlike `MessageSender`, it adds no property, and no feature
 * sees the messages, so the caller must not pass a property that requests a feature.
 *
 * Call `begin`, then `reserve` or `stage`, then `add` for each message, then `commit`. To store a batch as one record,
 * call `begin`, then `addKeys` for each message if it is indexed, then `sendWhole`.
 */
export class RecordSender {
  readonly #parts: RecordSenderParts
  readonly #draft = new MessageDraft()
  readonly #scan = new PropertyScan()
  readonly #marks = new ProducerMarkWriter()
  readonly #batchProperties = Buffer.alloc(BATCH_PROPERTIES_BYTES_MAX)
  #topic: Topic | undefined
  #staged: StagedRecords | undefined
  #waiter: AppendWaiter | undefined
  #count = 0
  #remainingCount = 0
  #firstAt = 0

  constructor(parts: RecordSenderParts) {
    this.#parts = parts
  }

  /** The queue of the batch. */
  get queue(): ConsumeQueue {
    return this.#draft.queue as ConsumeQueue
  }

  /** Upper limit for the size of a record without its body and properties. */
  get overheadBytes(): number {
    return RECORD_BYTES_MIN + V6_BYTES + CRC_PROPERTY_BYTES + this.#draft.topic.length
  }

  /** Largest size of a batch in the log. It must fit into one file. */
  get bytesMax(): number {
    return this.#parts.store.log.files.fileBytes - BLANK_BYTES
  }

  /** Begins a batch for a queue. @throws MqError as `checkOpen` */
  begin(topic: Topic, queueId: number, bornHost: Buffer): void {
    const { sender, store } = this.#parts
    const draft = this.#draft
    this.#topic = topic
    this.checkOpen()
    draft.queue = store.queues.queue(topic.queues, queueId)
    draft.topic = topic.queues.topicBytes
    draft.keyHash = topic.queues.keyHash
    draft.bornHost = bornHost
    draft.storeHost = sender.storeHost
    draft.sysFlag = 0
    draft.keys.count = 0
  }

  /**
   * Checks that store and topic still accept the batch. Missing replicas pass, so that duplicates are still recognized.
   * @throws MqError notWritable, topicNotExist
   */
  checkOpen(): void {
    const { copyRule, refusal } = this.#parts.store
    const { isDeleted, name } = this.#topic as Topic
    // Check the refusal first, because a closed store must not be accessed.
    if (refusal !== undefined && refusal !== copyRule?.uncopiedRefusal)
      throw this.#countRefusal(new MqError('notWritable', refusal))
    if (isDeleted) throw new MqError('topicNotExist', `topic ${name} was deleted`)
  }

  /**
   * Lets `add` write into the log. Nothing else may be appended before `commit`.
   * @param waiter is called for the last message
   * @throws MqError notMaster, notWritable, busy
   */
  reserve(count: number, bytesMax: number, waiter: AppendWaiter): void {
    const { store } = this.#parts
    try {
      store.reserve(bytesMax)
    } catch (error) {
      throw this.#countRefusal(error)
    }
    this.#firstAt = store.log.end
    this.#waiter = waiter
    this.#count = count
    this.#remainingCount = count
  }

  /** Lets `add` write to a buffer outside the log, over several turns. `release` must follow. */
  stage(count: number, bytesMax: number, waiter: AppendWaiter): void {
    this.#staged = this.#parts.store.stage({ queue: this.queue, count, bytesMax })
    this.#waiter = waiter
  }

  add(content: MessageContent, bornTimestampMs: number): void {
    const draft = this.#buildDraft(content, bornTimestampMs)
    const { stats, store } = this.#parts
    if (this.#staged) this.#staged.add(draft)
    else
      store.append(
        draft,
        --this.#remainingCount > 0 ? undefined : stats.timed(this.#waiter, this.#topic as Topic),
        0,
      )
  }

  /** Completes the batch. @throws MqError if the messages are staged: notMaster, notWritable, busy, topicNotExist */
  commit(): void {
    const { sender, stats, store } = this.#parts
    const topic = this.#topic as Topic
    if (this.#staged) sender.sendStaged(topic, this.#staged, this.#waiter, 'normal')
    else stats.put(topic, this.queue.queueId, store.log.end - this.#firstAt, 'normal', this.#count)
    this.release()
  }

  /** Stores one message after `begin`, and never refuses it as `busy`. @returns its log position */
  sendAccepted(content: MessageContent, bornTimestampMs: number, waiter: AppendWaiter): number {
    const { stats, store } = this.#parts
    const topic = this.#topic as Topic
    const at = store.appendAccepted(this.#buildDraft(content, bornTimestampMs), waiter)
    stats.put(topic, this.queue.queueId, store.log.end - at, 'normal')
    return at
  }

  addKeys(record: KafkaRecordCursor): void {
    this.#draft.keys.addRecord(this.#draft.keyHash, record)
  }

  /**
   * Stores a validated batch as one record, with the producer mark of its first message.
   * @param header a negative `producerId` means that the batch gets no producer mark
   * @throws as `reserve`
   */
  sendWhole(batch: Buffer, header: ProducerBatch, latestMs: number, waiter: AppendWaiter): void {
    const { stats, store } = this.#parts
    const draft = this.#draft
    draft.sysFlag = MessageSysFlag.INNER_BATCH
    draft.bornTimestampMs = latestMs
    draft.body = padBatch(batch, header.count)
    draft.bodyAt = 0
    draft.bodyEnd = draft.body.length
    draft.properties = this.#batchProperties
    draft.propertiesEnd = this.#putBatchProperties(header)
    store.features.use(WHOLE_BATCHES)
    this.reserve(header.count, this.overheadBytes + draft.bodyEnd + draft.propertiesEnd, waiter)
    store.append(draft, stats.timed(waiter, this.#topic as Topic), 0)
    this.commit()
  }

  release(): void {
    this.#staged?.release()
    this.#staged = undefined
    this.#waiter = undefined
  }

  #buildDraft(content: MessageContent, bornTimestampMs: number): MessageDraft {
    const draft = this.#draft
    draft.bornTimestampMs = bornTimestampMs
    draft.body = content.body
    draft.bodyAt = content.bodyAt
    draft.bodyEnd = content.bodyEnd
    draft.properties = content.properties
    draft.propertiesEnd = content.propertiesEnd
    draft.keys.count = 0
    draft.tagsCode = 0
    if (content.mayHaveKeys) {
      this.#scan.read(content.properties, 0, content.propertiesEnd)
      draft.keys.collect(draft.keyHash, this.#scan)
      draft.tagsCode = tagHashOf(this.#scan)
    }
    return draft
  }

  /** Writes the properties of a batch that is stored as one record. @returns their size */
  #putBatchProperties(header: ProducerBatch): number {
    const target = this.#batchProperties
    let end = target.write(`${PropertyName.INNER_NUM}\u0001${header.count}\u0002`, 'latin1')
    if (this.#draft.keys.count > 0) end += INDEXED_PROPERTY.copy(target, end)
    if (header.producerId < 0) return end
    this.#marks.begin(header)
    return this.#marks.put(target, end, 0)
  }

  #countRefusal(error: unknown): unknown {
    this.#parts.stats.refused(undefined)
    return error
  }
}
