import { MqError } from '../../../../base/errors.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import { DeletionMarks } from '../../../../broker/tables/metadata/deletion-marks.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import { RecordScan, storedLogOffsetOf } from '../../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import type { AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import { type HalfMessage, halfMessageOf } from './half-message.ts'

const DESTINATION_PROPERTIES = [PropertyName.REAL_TOPIC, PropertyName.REAL_QID]
const DESTINATION_AND_WAIT = [...DESTINATION_PROPERTIES, PropertyName.WAIT]

/** Request of a producer to end a transaction (END_TRANSACTION). */
export interface EndRequest {
  readonly group: string
  /** Log offset of the half message. */
  readonly physicalOffset: number
  /** The half message's offset in the half queue. */
  readonly queueOffset: number
  readonly ending: 'COMMITTED' | 'ROLLED_BACK'
  /** Whether the request is the response to a transaction check. */
  readonly isFromCheck: boolean
}

/** Finds half messages in the log, and sends them to their topic when they are committed. */
export class HalfMessages {
  readonly #store: MessageStore
  readonly #deletionMarks: DeletionMarks
  readonly #sender: MessageSender
  readonly #topics: TopicTable
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()
  readonly #message = new IncomingMessage()
  readonly #hostV4 = Buffer.alloc(8)
  readonly #hostV6 = Buffer.alloc(20)

  constructor(parts: { store: MessageStore; sender: MessageSender; topics: TopicTable }) {
    this.#store = parts.store
    this.#deletionMarks = new DeletionMarks(parts.store)
    this.#sender = parts.sender
    this.#topics = parts.topics
    this.#message.isCommitted = true
  }

  /** Returns the record at a log offset, valid until the next call; undefined if no record begins there. */
  recordAt(physicalOffset: number): RecordScan | undefined {
    const bytes = this.#store.localRecordAt(physicalOffset)
    if (!bytes) return undefined
    this.#record.readChecked(bytes, 0)
    return this.#record
  }

  /** Like `recordAt`, for an offset at which a record is known to begin. A record in memory is not validated. */
  #knownRecordAt(physicalOffset: number): RecordScan | undefined {
    const chunk = this.#store.log.tail.find(physicalOffset)
    if (!chunk) return this.recordAt(physicalOffset)
    const record = this.#record
    record.readChecked(chunk.buffer, physicalOffset - chunk.base)
    return record.hasValidLayout && record.physicalOffset === physicalOffset ? record : undefined
  }

  /** Returns the half message that has just been stored at a log offset. Skips validation for speed. */
  arrivedAt(physicalOffset: number): HalfMessage | undefined {
    const record = this.#knownRecordAt(physicalOffset)
    return record && halfMessageOf(record, this.#store.time)
  }

  /** Returns the record at an offset of a queue, valid until the next call. A damaged record is counted and logged. */
  recordOf(queue: ConsumeQueue, queueOffset: number): RecordScan | undefined {
    const bytes = this.#store.recordOf(queue, queueOffset)
    if (!bytes) return undefined
    const kind = this.#record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes))
    return kind === 'message' ? this.#record : undefined
  }

  /** Whether a half message's destination topic was deleted after the message was stored. */
  isObsolete({ physicalOffset, topic }: Pick<HalfMessage, 'physicalOffset' | 'topic'>): boolean {
    return physicalOffset < this.#deletionMarks.ofDestination(topic)
  }

  /** Returns the destination topic of a half or parked message. */
  destinationOf({ buffer, propertiesAt, propertiesEnd }: RecordScan): string {
    this.#properties.read(buffer, propertiesAt, propertiesEnd)
    return this.#properties.optionalText(PropertyName.REAL_TOPIC) ?? ''
  }

  /** Returns the half message at a log offset. */
  at(physicalOffset: number): HalfMessage | undefined {
    const record = this.recordAt(physicalOffset)
    return record && halfMessageOf(record, this.#store.time)
  }

  /**
   * Finds the half message of a request. The order of the checks is that of RocketMQ's
   * EndTransactionProcessor.
   * @param known returns the newest copy of an open transaction
   * @throws MqError transactionRefused, tooLate
   */
  find(request: EndRequest, nowMs: number, known: (origin: number) => HalfMessage | undefined): HalfMessage {
    const open = known(request.physicalOffset)
    const half = open?.physicalOffset === request.physicalOffset ? open : this.at(request.physicalOffset)
    if (!half)
      throw new MqError(
        'transactionRefused',
        `there is no half message at log offset ${request.physicalOffset}`,
      )
    const { group, immunityMs, queueOffset } = half
    const { isTimeOver, storedMs } = known(half.origin) ?? half
    const isLate = isTimeOver || nowMs - storedMs > (immunityMs ?? Number.POSITIVE_INFINITY)
    if (!request.isFromCheck && immunityMs !== undefined && isLate)
      throw new MqError(
        'tooLate',
        `the producer had ${immunityMs} ms to end the transaction; wait for the broker's check`,
      )
    if (group !== request.group)
      throw new MqError(
        'transactionRefused',
        `the half message belongs to producer group ${group}, not to ${request.group}`,
      )
    if (queueOffset !== request.queueOffset)
      throw new MqError(
        'transactionRefused',
        `the half message has queue offset ${queueOffset}, not ${request.queueOffset}`,
      )
    return half
  }

  /**
   * Sends a half message to its destination topic. A delay that it requests begins now.
   * @param token passed to the waiter with the outcome
   * @throws MqError transactionRefused, topicNotExist, and the errors of `MessageSender.send`
   */
  commit(physicalOffset: number, waiter: AppendWaiter, token: number): void {
    const record = this.#knownRecordAt(physicalOffset)
    if (!record)
      throw new MqError('transactionRefused', `there is no half message at log offset ${physicalOffset}`)
    const { buffer, bornHostAt, propertiesAt, propertiesEnd, sysFlag } = record
    this.#properties.read(buffer, propertiesAt, propertiesEnd)
    const message = this.#message
    message.topic = this.#topics.require(this.#properties.optionalText(PropertyName.REAL_TOPIC) ?? '')
    if (physicalOffset < this.#deletionMarks.ofDestination(message.topicName))
      throw topicWasDeleted(message.topicName)
    message.queueId = Number(this.#properties.optionalText(PropertyName.REAL_QID) ?? 0)
    message.sysFlag = sysFlag | MessageSysFlag.TRANSACTION_COMMIT
    message.flag = record.flag
    message.bornTimestampMs = record.bornTimestampMs
    const bornHost = (sysFlag & MessageSysFlag.BORN_HOST_V6) !== 0 ? this.#hostV6 : this.#hostV4
    for (let i = 0; i < bornHost.length; i++) bornHost[i] = buffer[bornHostAt + i] as number
    message.bornHost = bornHost
    message.reconsumeTimes = record.reconsumeTimes
    message.preparedTransactionOffset = physicalOffset
    message.body = buffer
    message.bodyAt = record.bodyAt
    message.bodyEnd = record.bodyEnd
    const sender = this.#sender
    sender.properties.begin()
    // A copy made for a check does not wait for the disk, but the committed message must.
    const isCopy = record.preparedTransactionOffset > 0
    sender.properties.addStored(this.#properties, isCopy ? DESTINATION_AND_WAIT : DESTINATION_PROPERTIES)
    if (isCopy) sender.properties.addPair(PropertyName.WAIT, 'true')
    sender.prepare(message, true)
    sender.send(message, waiter, token)
  }
}

export function topicWasDeleted(topic: string): MqError {
  return new MqError(
    'transactionRefused',
    `the transaction is rolled back: topic ${topic} was deleted after it began`,
  )
}
