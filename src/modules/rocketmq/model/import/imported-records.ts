import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { CopyChanges } from '../../../../broker/send/message-copier.ts'
import { timerOutMsAt } from '../../../../broker/send/timer/timer-message.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { IMPORT_ENTRIES_MAX } from '../../../../protocol/body/import-bodies.ts'
import { IMPORTED, importMarkText, NO_OWN } from '../../../../protocol/message/import-mark.ts'
import { COPIED_FROM } from '../../../../protocol/message/message-copy.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { ResponseRecordCursor } from '../../../../protocol/message/response-record-cursor.ts'
import { PUBLIC_STREAM_PREFIX, SystemTopic } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'

/** The target queue of an import request, with its import progress so far. */
interface ImportQueue extends TopicQueue {
  /** Name of the source broker. */
  readonly source: string
  /** Offset after the last imported message. */
  readonly end: number
  /** Offset of the queue's first message that did not come from the import, or `NO_OWN`. */
  readonly firstOwn: number
  /** Source offset of the first message that the import skipped. May be higher than offsets in this request. */
  readonly firstLeftOut: number | undefined
}

/** `tooLarge` counts the records that were left out because their properties leave no room for the import mark. */
interface StoreResult {
  readonly tooLarge: number
}

/** Clears a record's references to other records, because they are valid only at the source. */
const WITHOUT_REFERENCES = { preparedTransactionOffset: 0, transaction: 0, waitsForDisk: true } as const

/**
 * Stores records imported from another cluster (docs/migration/import.md#continuation). Only the most recently begun
 * import may write, so that no two imports copy the same message.
 */
export class ImportedRecords {
  readonly #broker: Broker
  readonly #properties = new PropertyScan()
  #token: string | undefined
  /** Log offset of the last imported record. */
  #lastRecordAt = -1

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Begins an import, and invalidates the running one.
   * @returns the token for the new import's requests
   * @throws MqError busy until the earlier import's records can be read
   */
  begin(): string {
    const { host, store } = this.#broker
    this.#token = host.random.bytes(12).toString('hex')
    if (this.#lastRecordAt >= store.confirmedEnd && this.#lastRecordAt < store.log.end)
      throw new MqError('busy', 'imported messages are not confirmed by the disk or the replicas yet')
    return this.#token
  }

  /** @throws MqError tooLate if another import has begun; busy if this import must begin again */
  check(token: string): void {
    if (this.#token === undefined) throw new MqError('busy', 'the broker has restarted, or has a new leader')
    if (token !== this.#token) throw new MqError('tooLate', 'another import has begun')
  }

  /**
   * Appends records to a queue, each with an import mark that names its origin.
   * @throws MqError topicNotExist, invalidParameter, badRecord, messageIllegal, busy, notWritable
   */
  async storeMessages(
    into: ImportQueue,
    records: Buffer,
  ): Promise<StoreResult & Pick<ImportQueue, 'end' | 'firstOwn' | 'firstLeftOut'>> {
    const { sender, stats, store } = this.#broker
    const { queueId } = into
    const topic = this.#destination(into)
    const queue = store.queues.queue(topic.queues, queueId)
    const begin = queue.nextOffset
    if (begin < into.end) throw new MqError('busy', `queue ${queueId} of ${topic.name} has lost messages`)
    const firstOwn = into.firstOwn === NO_OWN && begin > into.end ? into.end : into.firstOwn
    // A stream takes a record with a unique key for a producer's, and would ignore its original exchange and properties.
    const place = { topic: topic.queues, queueId, addsNoKey: topic.name.startsWith(PUBLIC_STREAM_PREFIX) }
    let { firstLeftOut } = into
    const changesOf = ({
      queueId: from,
      queueOffset,
      storeTimestampMs: storedMs,
    }: RecordScan): CopyChanges => {
      // Put a skipped offset into the mark only if it precedes this message; the next import run finds later ones.
      const leftOut = firstLeftOut !== undefined && firstLeftOut < queueOffset ? { firstLeftOut } : {}
      const mark = { brokerName: into.source, queueId: from, queueOffset, storedMs, firstOwn, ...leftOut }
      const text = importMarkText(mark, { topic: topic.name, queueId, queueOffset: queue.nextOffset })
      return { ...WITHOUT_REFERENCES, ...place, set: new Map([[IMPORTED, text]]) }
    }
    const stored = this.#store(records, changesOf, ({ bytes, queueOffset }, isCopied) => {
      if (isCopied) stats.put(topic, queueId, bytes, 'normal')
      else firstLeftOut = Math.min(firstLeftOut ?? queueOffset, queueOffset)
    })
    const end = queue.nextOffset
    const { tooLarge } = await stored
    // Search the raw bytes for the property name. A false match in a body only causes a needless lookup later.
    if (records.includes(COPIED_FROM)) sender.onImportedCopies()
    return {
      tooLarge,
      firstLeftOut,
      ...(end > begin ? { end, firstOwn } : { end: into.end, firstOwn: into.firstOwn }),
    }
  }

  /**
   * Stores records as timer messages. Their properties name the destination queue and the delivery time.
   * @throws MqError as `storeMessages`
   */
  async storeDelays(records: Buffer): Promise<StoreResult> {
    const { store, topics } = this.#broker
    const timers = topics.require(SystemTopic.TIMER)
    return this.#store(records, (record) => {
      const properties = this.#properties
      properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
      const numberOf = (name: string): number => Number(properties.optionalText(name) ?? Number.NaN)
      const topic = properties.optionalText(PropertyName.REAL_TOPIC) ?? ''
      this.#destination({ topic, queueId: numberOf(PropertyName.REAL_QID) })
      const nowMs = store.time.wallMs(store.nextStoreTimestampMs)
      const dueMs = Math.max(numberOf(PropertyName.TIMER_DELIVER_MS), nowMs + 1)
      if (!Number.isSafeInteger(dueMs))
        throw new MqError('messageIllegal', `${PropertyName.TIMER_DELIVER_MS} must be an integer`)
      const set = new Map([
        [PropertyName.TIMER_DELIVER_MS, String(dueMs)],
        [PropertyName.TIMER_OUT_MS, String(timerOutMsAt(dueMs))],
      ])
      return { ...WITHOUT_REFERENCES, topic: timers.queues, queueId: 0, set }
    })
  }

  /** Returns the target topic. Ignores its permission, which was copied from the source and may be read-only. */
  #destination({ queueId, topic: name }: TopicQueue): Topic {
    const { mappings, topics } = this.#broker
    topics.checkName(name)
    const topic = topics.require(name)
    if (mappings.get(name)) throw new MqError('invalidParameter', `${name} is a static topic`)
    if (Number.isInteger(queueId) && queueId >= 0 && queueId < topic.readQueueNums) return topic
    throw new MqError('invalidParameter', `topic ${name} has no queue ${queueId}`)
  }

  /** Appends all records before its first `await`, so that no other message comes between them. */
  async #store(
    records: Buffer,
    changesOf: (record: RecordScan) => CopyChanges,
    onRecord?: (record: RecordScan, isCopied: boolean) => void,
  ): Promise<StoreResult> {
    const { copier, store } = this.#broker
    checkRecords(records)
    const waiter = new ImportAppendWaiter()
    let tooLarge = 0
    for (const run = new ResponseRecordCursor(records); run.next(); ) {
      const changes = changesOf(run.record)
      const fits = copier.fits(run.record, changes)
      if (fits) {
        this.#lastRecordAt = copier.copy(run.record, changes, waiter, 0)
        waiter.openCount++
      } else tooLarge++
      onRecord?.(run.record, fits)
    }
    const failed = await waiter.failure()
    if (failed === undefined) return { tooLarge }
    throw new MqError('notWritable', store.refusal ?? `the messages were not confirmed (${failed})`)
  }
}

/** Waits until all records of one import request are appended. */
class ImportAppendWaiter implements AppendWaiter {
  openCount = 0
  #failure: AppendOutcome | undefined
  #onDone: (() => void) | undefined

  appended(outcome: AppendOutcome): void {
    if (outcome !== 'stored') this.#failure ??= outcome
    if (--this.openCount === 0) this.#onDone?.()
  }

  /** Waits for all outcomes, and returns the first one other than `stored`. */
  async failure(): Promise<AppendOutcome | undefined> {
    if (this.openCount > 0)
      await new Promise<void>((resolve) => {
        this.#onDone = resolve
      })
    return this.#failure
  }
}

/** @throws MqError badRecord, invalidParameter */
function checkRecords(records: Buffer): void {
  const run = new ResponseRecordCursor(records)
  for (let count = 1; run.next(); count++)
    if (count > IMPORT_ENTRIES_MAX)
      throw new MqError('invalidParameter', `a request may have ${IMPORT_ENTRIES_MAX} messages at most`)
  if (run.damagedCount > 0) throw new MqError('badRecord', `a message is damaged: ${run.reason}`)
}
