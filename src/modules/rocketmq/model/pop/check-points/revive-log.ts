import { MqError } from '../../../../../base/errors.ts'
import { encodePopAck, encodePopCheckPoint, PopTag } from '../../../../../protocol/body/pop-check-point.ts'
import { javaHashCode } from '../../../../../protocol/bytes/java-hash.ts'
import { PropertyName } from '../../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../../protocol/message/property-scan.ts'
import { RecordScan, storedLogOffsetOf } from '../../../../../protocol/message/record-scan.ts'
import { reviveTopicOf } from '../../../../../protocol/model/names.ts'
import { MessageDraft } from '../../../../../store/append/message-draft.ts'
import type { AppendOutcome } from '../../../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../../store/message-store.ts'
import type { PopCheckPoint } from './check-point.ts'

/** Callback with whether a record was stored, and its offset in the revive log. */
export type RecordCallback = (isStored: boolean, reviveOffset: number) => void

/** A record of the revive log. */
export interface ReviveRecord {
  readonly tag: string
  readonly body: Buffer
  readonly reviveOffset: number
  /** Offset in the commit log. */
  readonly physicalOffset: number
  /** Whether the record was delivered by a timer, which means that a RocketMQ broker wrote it. */
  readonly isFromTimer: boolean
}

interface PendingSettlement {
  readonly queueOffset: number
  readonly done: RecordCallback
}

/**
 * Records which client holds which popped message, in the topic and format of RocketMQ's check
 * points and acknowledgements. RocketMQ delays these records by its timer and reads them when they
 * are due. TernMQ writes them to the topic at once, and reads them only after a start.
 */
export class ReviveLog {
  readonly topic: string
  readonly #store: MessageStore
  readonly #storeHost: Buffer
  readonly #brokerName: string
  readonly #addWork: (callback: () => void) => void
  readonly #draft = new MessageDraft()
  /** Messages settled in this turn. */
  #settling = new Map<PopCheckPoint, PendingSettlement[]>()
  /** Check points that recovery rebuilt for lost records, and that are not written to the revive log yet. */
  readonly #unwrittenLost = new Map<PopCheckPoint, RecordCallback>()

  /** @param parts.addWork runs a callback later in the same turn (`Turn.addWork`) */
  constructor(parts: {
    store: MessageStore
    storeHost: Buffer
    brokerName: string
    brokerClusterName: string
    addWork: (callback: () => void) => void
  }) {
    this.topic = reviveTopicOf(parts.brokerClusterName)
    this.#store = parts.store
    this.#storeHost = parts.storeHost
    this.#brokerName = parts.brokerName
    this.#addWork = parts.addWork
  }

  /** The revive log's consume queue. Undefined before the first pop. */
  get existing(): ConsumeQueue | undefined {
    return this.#store.queues.existing(this.topic, 0)
  }

  /**
   * Records the open messages of a check point.
   * @param isUrgent whether the record may use the last space of a full disk, as acks do
   * @throws MqError notWritable, busy
   */
  putPoint(point: PopCheckPoint, done: RecordCallback, isUrgent = false): void {
    if (this.#unwrittenLost.size > 0) this.#putUnwrittenLost()
    this.#putPoint(point, done, isUrgent)
  }

  /** Writes a check point that recovery rebuilt. A failed write is retried before later ones, which would hide it. */
  putLost(point: PopCheckPoint, done: RecordCallback): void {
    this.#unwrittenLost.set(point, done)
    this.#putUnwrittenLost()
  }

  #putUnwrittenLost(): void {
    for (const [point, done] of this.#unwrittenLost) {
      if (point.openCount > 0)
        this.#putPoint(point, (isStored, reviveOffset) => {
          if (!isStored) this.#unwrittenLost.set(point, done)
          done(isStored, reviveOffset)
        })
      this.#unwrittenLost.delete(point)
    }
  }

  #putPoint(point: PopCheckPoint, done: RecordCallback, isUrgent = false): void {
    const { invisibleMs, openOffsets: queueOffsets } = point
    const body = encodePopCheckPoint({ ...popFieldsOf(point), queueOffsets, invisibleMs }, this.#brokerName)
    this.#append({ tag: PopTag.CHECK_POINT, body, dueMs: point.dueMs }, done, isUrgent)
  }

  /** Records that a message is settled. All such messages of a check point in one turn share a record. */
  settle(point: PopCheckPoint, queueOffset: number, done: RecordCallback): void {
    if (this.#settling.size === 0) this.#addWork(this.#putSettled)
    const settling = this.#settling.get(point)
    if (settling) settling.push({ queueOffset, done })
    else this.#settling.set(point, [{ queueOffset, done }])
  }

  /** Cancels a `settle` whose record is not appended yet. Its callback is then never called. */
  withdraw(point: PopCheckPoint, queueOffset: number): void {
    const others = this.#settling.get(point)?.filter((each) => each.queueOffset !== queueOffset) ?? []
    if (others.length > 0) this.#settling.set(point, others)
    else this.#settling.delete(point)
  }

  /** Returns a queue of the revive topic. Only RocketMQ uses queues other than 0. */
  queue(queueId: number): ConsumeQueue {
    return this.#store.queues.queue(this.#store.topic(this.topic), queueId)
  }

  /** Reads all records of a queue from an offset on. Blocks the event loop. */
  *records(from: number, queueId = 0): Generator<ReviveRecord> {
    const queue = this.#store.queues.existing(this.topic, queueId)
    const scan = new RecordScan()
    const properties = new PropertyScan()
    for (let offset = Math.max(from, queue?.localStart ?? 0); queue && offset < queue.maxOffset; offset++) {
      const record = this.#store.recordOf(queue, offset)
      if (!record || scan.read(record, 0, record.length, storedLogOffsetOf(record)) !== 'message') continue
      properties.read(record, scan.propertiesAt, scan.propertiesEnd)
      yield {
        tag: properties.optionalText(PropertyName.TAGS) ?? '',
        body: record.subarray(scan.bodyAt, scan.bodyEnd),
        reviveOffset: offset,
        physicalOffset: scan.physicalOffset,
        isFromTimer: properties.find(PropertyName.REAL_TOPIC) >= 0,
      }
    }
  }

  readonly #putSettled = (): void => {
    const settling = this.#settling
    this.#settling = new Map()
    for (const [point, settled] of settling) {
      const onRecorded: RecordCallback = (isStored, reviveOffset) => {
        for (const { done } of settled) done(isStored, reviveOffset)
      }
      const queueOffsets = settled.map(({ queueOffset }) => queueOffset)
      const body = encodePopAck({ ...popFieldsOf(point), queueOffsets }, this.#brokerName)
      const tag = queueOffsets.length > 1 ? PopTag.BATCH_ACK : PopTag.ACK
      try {
        this.#append({ tag, body, dueMs: point.dueMs }, onRecorded, true)
      } catch (error) {
        if (!(error instanceof MqError)) throw error
        onRecorded(false, -1)
      }
    }
  }

  #append(
    record: { tag: string; body: Buffer; dueMs: number },
    done: RecordCallback,
    isUrgent: boolean,
  ): void {
    const { tag, body, dueMs } = record
    const draft = this.#draft
    draft.queue = this.queue(0)
    draft.topic = this.#store.topic(this.topic).topicBytes
    draft.bornTimestampMs = this.#store.nextStoreTimestampMs
    draft.bornHost = this.#storeHost
    draft.storeHost = this.#storeHost
    draft.body = body
    draft.bodyEnd = body.length
    // Include the delivery time, which a RocketMQ broker needs if it takes over this store.
    draft.properties = Buffer.from(
      `${PropertyName.TAGS}\u0001${tag}\u0002${PropertyName.TIMER_DELIVER_MS}\u0001${dueMs}\u0002`,
    )
    draft.propertiesEnd = draft.properties.length
    draft.tagsCode = javaHashCode(tag)
    this.#store.append(draft, new RecordWaiter(done), 0, isUrgent ? 'ending' : 'consuming')
  }
}

class RecordWaiter {
  readonly #done: RecordCallback

  constructor(done: RecordCallback) {
    this.#done = done
  }

  appended(outcome: AppendOutcome, _token: number, _queueId: number, queueOffset: number): void {
    this.#done(outcome !== 'notWritable', queueOffset)
  }
}

function popFieldsOf(point: PopCheckPoint) {
  const { group, popTimeMs, queueId, startOffset, topic } = point
  return { group, topic, queueId, startOffset, popTimeMs }
}
