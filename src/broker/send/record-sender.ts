import { MqError } from '../../base/errors.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { BLANK_BYTES, CRC_PROPERTY_BYTES, RECORD_BYTES_MIN } from '../../protocol/message/record-draft.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import type { StagedRecords } from '../../store/append/staged-records.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { Topic } from '../metadata/topic-table.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { type MessageSender, tagHashOf } from './message-sender.ts'

/** What two IPv6 addresses add to a record. */
const V6_BYTES = 24

/** The body and all properties of a message. */
export interface MessageContent {
  readonly body: Buffer
  readonly bodyAt: number
  readonly bodyEnd: number
  /** Has them up to `propertiesEnd`. */
  readonly properties: Buffer
  readonly propertiesEnd: number
  /** Whether they may include KEYS or TAGS. */
  readonly mayHaveKeys: boolean
}

interface Parts {
  readonly store: MessageStore
  readonly stats: BrokerStats
  readonly sender: MessageSender
}

/**
 * Stores a batch in one queue, completely or not at all. Unlike `MessageSender` it adds no property, and no
 * feature sees the messages, so the caller must not pass a property that requests one.
 *
 * Call `begin`, then `reserve` or `stage`, then `add` for each message, then `commit`.
 */
export class RecordSender {
  readonly #parts: Parts
  readonly #draft = new MessageDraft()
  readonly #scan = new PropertyScan()
  #topic: Topic | undefined
  #staged: StagedRecords | undefined
  #waiter: AppendWaiter | undefined
  #count = 0
  #left = 0
  #firstAt = 0

  constructor(parts: Parts) {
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

  /** @throws MqError as `checkOpen` */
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
  }

  /**
   * Must be called after each pause. Missing copies refuse only the append, so a repeated batch is still recognized.
   * @throws MqError notWritable, topicNotExist
   */
  checkOpen(): void {
    const { copyRule, refusal } = this.#parts.store
    const { isDeleted, name } = this.#topic as Topic
    // a closed store must not be touched
    if (refusal !== undefined && refusal !== copyRule?.uncopiedRefusal)
      throw this.#counted(new MqError('notWritable', refusal))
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
      throw this.#counted(error)
    }
    this.#firstAt = store.log.end
    this.#waiter = waiter
    this.#count = count
    this.#left = count
  }

  /** Lets `add` write outside the log, over several turns. `release` must follow. */
  stage(count: number, bytesMax: number, waiter: AppendWaiter): void {
    this.#staged = this.#parts.store.stage({ queue: this.queue, count, bytesMax })
    this.#waiter = waiter
  }

  add(content: MessageContent, bornTimestampMs: number): void {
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
    const { stats, store } = this.#parts
    if (this.#staged) this.#staged.add(draft)
    else
      store.append(draft, --this.#left > 0 ? undefined : stats.timed(this.#waiter, this.#topic as Topic), 0)
  }

  /** @throws MqError if the messages are staged: notMaster, notWritable, busy, topicNotExist */
  commit(): void {
    const { sender, stats, store } = this.#parts
    const topic = this.#topic as Topic
    if (this.#staged) sender.sendStaged(topic, this.#staged, this.#waiter, 'normal')
    else stats.put(topic, this.queue.queueId, store.log.end - this.#firstAt, 'normal', this.#count)
    this.release()
  }

  release(): void {
    this.#staged?.release()
    this.#staged = undefined
    this.#waiter = undefined
  }

  #counted(error: unknown): unknown {
    this.#parts.stats.refused(undefined)
    return error
  }
}
