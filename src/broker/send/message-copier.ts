import { hostAt } from '../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PRODUCER_MARK } from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import type { TopicQueues } from '../../store/consume-queue/consume-queue-table.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { DROPPABLE_IN_DEAD_LETTER } from '../topics/message/added-properties.ts'
import { propertiesRoomOf, StoredProperties } from '../topics/message/stored-properties.ts'

/** How a copy differs from the original record. */
export interface CopyChanges {
  readonly topic: TopicQueues
  readonly queueId: number
  /** Names of properties that are not copied. */
  readonly drop?: ReadonlySet<string>
  /** Properties that are set in the copy. They replace those of the record. */
  readonly set?: ReadonlyMap<string, string>
  /** Whether a record without a unique key stays without one. */
  readonly addsNoKey?: boolean
  /** Whether properties added by brokers and clients may be dropped if the record has no room for them. */
  readonly mayShrink?: boolean
  /** Whether the copy is made for a pop, and so may use the spare space of a full disk (priority `consuming`). */
  readonly isForPop?: boolean
  readonly reconsumeTimes?: number
  readonly preparedTransactionOffset?: number
  /** Transaction state of the copy (bits of `MessageSysFlag`). */
  readonly transaction?: number
  /**
   * Whether the waiter is called only after the flush that `flushDiskType` requires. Default: the
   * WAIT property of the message.
   */
  readonly waitsForDisk?: boolean
}

/** Maximum size of a UNIQ_KEY property that holds an offset message id, with its separators. */
const ID_BYTES_MAX = 67

const HOST_BITS = MessageSysFlag.BORN_HOST_V6 | MessageSysFlag.STORE_HOST_V6

/** Batch flags to clear in a copy. A non-batch record can have them if it is forged or from an older release. */
const BATCH_BITS = MessageSysFlag.INNER_BATCH | MessageSysFlag.NEED_UNWRAP

/**
 * Copies stored messages to another topic. Used for delays, retries, dead letters and transactions.
 * Body, sender and born time stay the same.
 */
export class MessageCopier {
  readonly #store: MessageStore
  readonly #storeHost: Buffer
  readonly #draft = new MessageDraft()
  readonly #properties = new StoredProperties([])
  readonly #scan = new PropertyScan()

  constructor(store: MessageStore, storeHost: Buffer) {
    this.#store = store
    this.#storeHost = storeHost
  }

  /**
   * Stores a copy.
   * @param waiter is called when the copy is stored; see `AppendWaiter`
   * @returns the offset of the copy in the commit log
   * @throws MqError notWritable, busy, messageIllegal
   */
  copy(record: RecordScan, changes: CopyChanges, waiter: AppendWaiter | undefined, token: number): number {
    this.#copyProperties(record, changes)
    if (changes.mayShrink)
      this.#properties.makeRoom(DROPPABLE_IN_DEAD_LETTER, propertiesRoomOf(this.#store.settings))
    const draft = this.#draft
    const { buffer } = record
    draft.queue = this.#store.queues.queue(changes.topic, changes.queueId)
    draft.topic = changes.topic.topicBytes
    const transaction = changes.transaction ?? record.sysFlag & MessageSysFlag.TRANSACTION_MASK
    draft.sysFlag =
      (record.sysFlag & ~(HOST_BITS | BATCH_BITS | MessageSysFlag.TRANSACTION_MASK)) | transaction
    draft.flag = record.flag
    draft.bornTimestampMs = record.bornTimestampMs
    const bornHostBytes = (record.sysFlag & MessageSysFlag.BORN_HOST_V6) !== 0 ? 20 : 8
    draft.bornHost = buffer.subarray(record.bornHostAt, record.bornHostAt + bornHostBytes)
    draft.storeHost = this.#storeHost
    draft.reconsumeTimes = changes.reconsumeTimes ?? record.reconsumeTimes
    draft.preparedTransactionOffset = changes.preparedTransactionOffset ?? record.preparedTransactionOffset
    draft.body = buffer
    draft.bodyAt = record.bodyAt
    draft.bodyEnd = record.bodyEnd
    draft.properties = this.#properties.buffer
    draft.propertiesAt = 0
    draft.propertiesEnd = this.#properties.end
    this.#scan.read(this.#properties.buffer, 0, this.#properties.end)
    draft.tagsCode = this.#store.tagsCode.of(
      changes.topic.topic,
      this.#scan,
      this.#store.nextStoreTimestampMs,
    )
    draft.keys.collect(changes.topic.keyHash, this.#scan)
    const mayNotWait = this.#scan.optionalText(PropertyName.WAIT)?.toLowerCase() === 'false'
    draft.waitsForDisk = changes.waitsForDisk ?? !mayNotWait
    if (changes.isForPop) return this.#store.append(draft, waiter, token, 'consuming')
    return this.#store.append(draft, waiter, token)
  }

  /** Whether a record has room for the properties of the copy. */
  fits(record: RecordScan, changes: CopyChanges): boolean {
    this.#copyProperties(record, changes)
    return this.#properties.end <= propertiesRoomOf(this.#store.settings)
  }

  #copyProperties(record: RecordScan, { addsNoKey, drop, set }: CopyChanges): void {
    const scan = this.#scan
    const properties = this.#properties
    scan.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    properties.begin()
    for (let index = 0; index < scan.count; index++) {
      const name = scan.name(index)
      // Drop the original's CRC and producer mark, because they are not valid for the copy.
      if (name === PropertyName.CRC32 || name === PRODUCER_MARK || drop?.has(name) || set?.has(name)) continue
      properties.add(record.buffer, scan.pairAt(index), scan.valueEnd(index))
    }
    for (const [name, value] of set ?? []) properties.addPair(name, value)
    if (!addsNoKey && scan.find(PropertyName.UNIQ_KEY) < 0 && !set?.has(PropertyName.UNIQ_KEY))
      this.#addOffsetIdAsKey(record)
    properties.ensureSeparator()
  }

  /**
   * Gives the copy of a message without a unique key, such as a Kafka record, the original's offset id as its key.
   * Consumers know the message by that id, and can then find the copy by it.
   */
  #addOffsetIdAsKey({ buffer, physicalOffset: offset, storeHostAt, sysFlag }: RecordScan): void {
    const host = hostAt(buffer, storeHostAt, (sysFlag & MessageSysFlag.STORE_HOST_V6) !== 0)
    if (this.#properties.end + ID_BYTES_MAX <= propertiesRoomOf(this.#store.settings))
      this.#properties.addPair(PropertyName.UNIQ_KEY, offsetMessageIdText({ host, offset }))
  }
}
