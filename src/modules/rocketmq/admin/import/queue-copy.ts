import { offsetIdsOf, type StepRateLimiter } from '../../../../admin/messages/resend/resend.ts'
import type { QueueProgress } from '../../../../protocol/body/import-bodies.ts'
import { IMPORTED_IDS, type ImportMark, NO_OWN } from '../../../../protocol/message/import-mark.ts'
import { encodeMessage, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PROPERTIES_BYTES_MAX } from '../../../../protocol/message/record-draft.ts'
import { isDlqTopic } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { ImportJob } from './import-job.ts'
import type { SkippedItem } from './import-report.ts'
import type { ImportedDelays } from './imported-delays.ts'
import { propertiesBytesOf, RecordBatch } from './record-batch.ts'
import type { QueueRange, SourceBroker } from './source-broker.ts'
import { readBatch } from './source-reader.ts'
import type { TargetBroker } from './target-broker.ts'

const MISMATCH_REASON =
  'Its imported messages are not those that the source has now: they are from another cluster, or the source has lost them. Delete the topic at the target to import it again.'

const EXPIRED_REASON =
  'Its messages at the target have expired, so it is unknown which ones were imported. Delete the topic at the target to import it again, or use --append.'

const LEFT_OUT_REASON =
  'The import has left out this message before, and perhaps later ones of its queue: they had expired, were damaged, or had no room for its mark. If you have sent them again, nothing is missing.'

/** Bytes reserved for the import mark, a property in which the target records a message's origin. */
const MARK_BYTES = 256

/** Dependencies shared by all queue copies of one round. */
export interface CopyParts {
  readonly job: ImportJob
  readonly target: TargetBroker
  readonly delays: ImportedDelays
  readonly pace: StepRateLimiter
  /** Called with the number of offsets that were read. */
  readonly onRead: (count: number) => void
}

/** Copies one source queue to the target, and tracks the progress. */
export class QueueCopy {
  /** The queue at the source. */
  readonly from: TopicQueue
  /** The queue's id at the target. */
  readonly queueId: number
  /** The readable offset range of the source queue. */
  range: QueueRange = { minOffset: 0, maxOffset: 0 }
  /** The target offset after the last imported message. */
  end: number
  firstOwn: number
  /** The source's consumer offsets that were already sent to the target, by group. */
  groupOffsets: Map<string, number> | undefined
  /** The report entry for messages that earlier imports left out, if any. */
  readonly leftOutEarlier: SkippedItem | undefined
  /** Source offset of the first message that the import left out, if any. */
  #firstLeftOut: number | undefined
  /** Offset of the next message at the source. Undefined before the first one. */
  #nextOffset: number | undefined
  /** The last message read. Each round reads it again, to detect whether the source has lost it since. */
  #lastMessage: Pick<ImportMark, 'queueOffset' | 'storedMs'> | undefined
  /** Whether an earlier attempt's last imported message must still be compared with the source. */
  isUnchecked: boolean
  /** Whether imported messages may have expired at the target. Cleared once this is checked. */
  #hasExpired: boolean

  /** @param progress undefined for a new queue */
  constructor(from: TopicQueue, queueId: number, progress: QueueProgress | undefined) {
    const mark = progress?.mark
    this.from = from
    this.queueId = queueId
    this.end = progress?.end ?? 0
    this.firstOwn = mark?.firstOwn ?? NO_OWN
    this.#firstLeftOut = mark?.firstLeftOut
    if (mark?.firstLeftOut !== undefined) {
      const name = `${from.topic} ${mark.brokerName}/${from.queueId}@${mark.firstLeftOut}`
      this.leftOutEarlier = { what: 'messages', name, reason: LEFT_OUT_REASON }
    }
    this.#nextOffset = mark && mark.queueOffset + 1
    this.#lastMessage = mark
    this.isUnchecked = mark !== undefined
    this.#hasExpired = !mark && (progress?.minOffset ?? 0) > 0
  }

  /** The source offset before which all messages are handled. */
  get position(): number {
    return Math.max(this.#nextOffset ?? 0, this.range.minOffset)
  }

  /** Number of offsets to copy. Transactions and compaction leave some of them without a message. */
  get remainingCount(): number {
    return Math.max(this.range.maxOffset - this.position, 0)
  }

  /** Whether there are messages to copy, to compare, or to report as expired. */
  get hasWork(): boolean {
    return this.isUnchecked || (this.#nextOffset ?? this.range.minOffset) < this.range.maxOffset
  }

  /** Why the queue's import cannot continue, as far as the source queue's offset range shows. Undefined if it can. */
  get conflict(): string | undefined {
    return this.#lastMessage && this.#lastMessage.queueOffset >= this.range.maxOffset
      ? MISMATCH_REASON
      : undefined
  }

  /**
   * Copies the messages of `range`. After an error or an interruption, this object is out of date.
   * @returns the reason if the queue's import cannot continue
   * @throws ClientError
   */
  async copy(source: SourceBroker, parts: CopyParts): Promise<string | undefined> {
    const { context, options } = parts.job
    this.#nextOffset ??= this.range.minOffset
    this.#reportLost(this.#nextOffset, this.range.minOffset, source, parts)
    this.#nextOffset = this.position
    this.isUnchecked = false
    let offset = Math.max(this.#lastMessage?.queueOffset ?? this.position, this.range.minOffset)
    const batch = new RecordBatch(options.rate, (records) => this.#send(source, records, parts))
    while (offset < this.range.maxOffset && !context.signal.aborted) {
      const before = this.position
      const countMax = batch.countMax + Number(offset < before)
      const { lost, messages, next } = await readBatch(source, this.from, { offset, countMax })
      const conflict = messages[0] && this.#conflictOf(messages[0], parts)
      if (conflict) return conflict
      for (const [from, end] of lost) this.#reportLost(Math.max(from, before), end, source, parts)
      for (const message of messages.filter(({ queueOffset }) => queueOffset >= before)) {
        this.#nextOffset = message.queueOffset + 1
        this.#lastMessage = { queueOffset: message.queueOffset, storedMs: message.storeTimestamp }
        if (!parts.delays.isDelivered(source.brokerName, message)) await batch.add(recordOf(message))
      }
      this.#nextOffset = Math.max(this.position, next)
      parts.onRead(this.position - before)
      if (next <= offset) break
      offset = next
    }
    await batch.flush()
    return undefined
  }

  #conflictOf(first: MessageExt, { job, target }: CopyParts): string | undefined {
    const last = this.#lastMessage
    if (last?.queueOffset === first.queueOffset && last.storedMs !== first.storeTimestamp)
      return MISMATCH_REASON
    // Only a message older than the target's log can have been imported earlier and expired there since.
    const mayBeImported = this.#hasExpired && first.storeTimestamp < target.logBeginMs
    this.#hasExpired = false
    return mayBeImported && !job.options.append ? EXPIRED_REASON : undefined
  }

  /** Reports the offsets from `from` to `end` as lost at the source, unless the range is empty. */
  #reportLost(from: number, end: number, { brokerName }: SourceBroker, { job }: CopyParts): void {
    if (end <= from) return
    this.#firstLeftOut ??= from
    job.report.addSkippedForGood({
      what: 'messages',
      name: `${this.from.topic} ${brokerName}/${this.from.queueId}@${from}-${end - 1}`,
      reason: 'The source no longer has them: they have expired, or are damaged.',
    })
  }

  async #send(
    { brokerName }: SourceBroker,
    records: readonly Buffer[],
    { job, pace, target }: CopyParts,
  ): Promise<void> {
    const { topic } = this.from
    await pace.step(records.length)
    if (job.context.signal.aborted) return
    const queue = { topic, queueId: this.queueId, source: brokerName, end: this.end, firstOwn: this.firstOwn }
    const { end, firstOwn, firstLeftOut, tooLarge } = await target.importMessages(
      { ...queue, firstLeftOut: this.#firstLeftOut },
      records,
    )
    this.end = end
    this.firstOwn = firstOwn
    this.#firstLeftOut = firstLeftOut
    job.report.counts.messages += records.length - tooLarge
    if (tooLarge > 0)
      job.report.addSkippedForGood({
        what: 'messages',
        name: `${topic} ${brokerName}/${this.from.queueId} (${tooLarge} before offset ${this.position})`,
        reason:
          'Their properties leave no room for the mark of the import. Send them again with fewer properties.',
        isFailure: true,
      })
  }
}

/** Encodes a message. A dead letter keeps its offset id, so the target does not repeat the source's redrives. */
function recordOf(message: MessageExt): Buffer {
  if (!isDlqTopic(message.topic)) return encodeMessage(message)
  const properties = new Map(message.properties).set(IMPORTED_IDS, offsetIdsOf(message).join(' '))
  if (propertiesBytesOf(properties).length > PROPERTIES_BYTES_MAX - MARK_BYTES)
    properties.delete(IMPORTED_IDS)
  return encodeMessage({ ...message, propertiesBytes: propertiesBytesOf(properties) })
}
