import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { javaHashCode } from '../../../../protocol/bytes/java-hash.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { RESUMED, resumedMark, resumedOffsetOf } from '../../../../protocol/message/resumed-mark.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { MessageDraft } from '../../../../store/append/message-draft.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { QueueEntry } from '../../../../store/consume-queue/queue-entry.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { HalfMessages } from './half-messages.ts'

const MARKER_TAGS_CODE = javaHashCode(RESUMED)

/** Whether an entry in the queue of parked messages is a resume marker, judged by its tag. */
export function isMarkerEntry({ tagsCode }: QueueEntry): boolean {
  return tagsCode === MARKER_TAGS_CODE
}

/**
 * Stores which parked messages were resumed. For each one, a marker message is written to the queue
 * of parked messages, and exists as long as the log keeps it.
 */
export class ResumedMessages implements AppendWaiter {
  readonly #store: MessageStore
  readonly #clock: Clock
  readonly #halves: HalfMessages
  readonly #storeHost: Buffer
  readonly #properties = new PropertyScan()
  /** Log offsets of the resumed messages; undefined before the first use. */
  #resumedOffsets: Set<number> | undefined
  /** Resumed messages whose marker is not in the log yet. */
  readonly #unmarked = new Set<number>()

  constructor(parts: { store: MessageStore; clock: Clock; halves: HalfMessages; storeHost: Buffer }) {
    this.#store = parts.store
    this.#clock = parts.clock
    this.#halves = parts.halves
    this.#storeHost = parts.storeHost
  }

  /** Whether the parked message at this log offset was resumed. */
  has(physicalOffset: number): boolean {
    this.#resumedOffsets ??= this.#read()
    return this.#resumedOffsets.has(physicalOffset)
  }

  /** Records that a message was resumed. If the log refuses the marker, `writeMissing` writes it later. */
  add(physicalOffset: number): void {
    this.#resumedOffsets ??= this.#read()
    this.#resumedOffsets.add(physicalOffset)
    this.#unmarked.add(physicalOffset)
    this.#write(physicalOffset)
  }

  /** Undoes `add`. Called when the log has refused the resumed message's copy. */
  forget(physicalOffset: number): void {
    this.#resumedOffsets?.delete(physicalOffset)
    this.#unmarked.delete(physicalOffset)
  }

  /** Writes the markers that the log has refused before. */
  writeMissing(): void {
    for (const physicalOffset of this.#unmarked) this.#write(physicalOffset)
  }

  appended(outcome: AppendOutcome, token: number): void {
    if (outcome !== 'notWritable') this.#unmarked.delete(token)
  }

  /** Whether a record in the topic of parked messages is a resume marker. */
  isMarker(record: RecordScan): boolean {
    return this.#resumedOffsetOf(record) !== undefined
  }

  #write(physicalOffset: number): void {
    const topic = this.#store.topic(SystemTopic.TRANS_CHECK_MAX_TIME)
    const draft = new MessageDraft()
    draft.queue = this.#store.queues.queue(topic, 0)
    draft.topic = topic.topicBytes
    draft.bornTimestampMs = this.#clock.nowMs()
    draft.bornHost = this.#storeHost
    draft.storeHost = this.#storeHost
    draft.body = Buffer.from(`the message at log offset ${physicalOffset} was resumed`)
    draft.bodyEnd = draft.body.length
    draft.properties = Buffer.from(resumedMark(physicalOffset))
    draft.propertiesEnd = draft.properties.length
    draft.tagsCode = MARKER_TAGS_CODE
    try {
      this.#store.append(draft, this, physicalOffset)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
    }
  }

  #read(): Set<number> {
    const known = new Set<number>()
    const queue = this.#store.queues.existing(SystemTopic.TRANS_CHECK_MAX_TIME, 0)
    for (let offset = queue?.localStart ?? 0; queue && offset < queue.maxOffset; offset++) {
      const isMark = this.#store.entryAudit.entry(queue, offset)?.tagsCode === MARKER_TAGS_CODE
      const record = isMark ? this.#halves.recordOf(queue, offset) : undefined
      const resumed = record && this.#resumedOffsetOf(record)
      if (resumed !== undefined) known.add(resumed)
    }
    return known
  }

  #resumedOffsetOf({ buffer, propertiesAt, propertiesEnd }: RecordScan): number | undefined {
    this.#properties.read(buffer, propertiesAt, propertiesEnd)
    return resumedOffsetOf(this.#properties.optionalText(RESUMED))
  }
}
