import { type Pace, placesOf } from '../../../../admin/messages/resend/resend.ts'
import type { QueueProgress } from '../../../../protocol/body/import-bodies.ts'
import { IMPORTED_IDS, type ImportMark, NO_OWN } from '../../../../protocol/message/import-mark.ts'
import { encodeMessage, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PROPERTIES_BYTES_MAX } from '../../../../protocol/message/record-draft.ts'
import { isDlqTopic } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { ImportJob } from './import-job.ts'
import type { NotTaken } from './import-report.ts'
import { propertiesBytesOf, RecordBatch } from './record-batch.ts'
import type { QueueRange, SourceBroker } from './source-broker.ts'
import { readPart } from './source-reader.ts'
import type { TakenDelays } from './taken-delays.ts'
import type { TargetBroker } from './target-broker.ts'

const OTHER_MESSAGES =
  'Its imported messages are not those that the source has now: they are from another cluster, or the source has lost them. Delete the topic at the target to import it again.'

const EXPIRED =
  'Its messages at the target have expired, so it is unknown which ones were imported. Delete the topic at the target to import it again, or use --append.'

const LEFT_OUT =
  'The import has left out this message before, and perhaps later ones of its queue: they had expired, were damaged, or had no room for its mark. If you have sent them again, nothing is missing.'

/** Room for the mark that the target adds. */
const MARK_BYTES = 256

/** What the queues of one round share. */
export interface CopyParts {
  readonly job: ImportJob
  readonly target: TargetBroker
  readonly delays: TakenDelays
  readonly pace: Pace
  /** Called with the number of offsets that were read. */
  readonly onRead: (count: number) => void
}

/** A queue of the source, and how far the target has it. */
export class QueueCopy {
  /** The queue at the source. */
  readonly from: TopicQueue
  /** Its id at the target. */
  readonly queueId: number
  /** What the source has, as far as it can be read. */
  range: QueueRange = { minOffset: 0, maxOffset: 0 }
  /** See `ImportedOffset`. */
  end: number
  firstOwn: number
  /** The offsets of the source that the target has got, by group. */
  groupOffsets: Map<string, number> | undefined
  /** The entry for the messages that earlier runs have left out, if any. */
  readonly leftOutEarlier: NotTaken | undefined
  /** See `ImportMark`. */
  #firstLeftOut: number | undefined
  /** Offset of the next message at the source. Undefined before the first one. */
  #next: number | undefined
  /** The last message that was read. Each copy begins with it, as the source may have lost it meanwhile. */
  #last: Pick<ImportMark, 'queueOffset' | 'storedMs'> | undefined
  /** Whether that message is of an earlier session, and was not compared with the source yet. */
  isUnchecked: boolean
  /** Whether the target may have had its messages, until that was checked. */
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
      this.leftOutEarlier = { what: 'messages', name, reason: LEFT_OUT }
    }
    this.#next = mark && mark.queueOffset + 1
    this.#last = mark
    this.isUnchecked = mark !== undefined
    this.#hasExpired = !mark && (progress?.minOffset ?? 0) > 0
  }

  /** The source's messages before this offset are done. */
  get position(): number {
    return Math.max(this.#next ?? 0, this.range.minOffset)
  }

  /** Number of offsets to copy. Transactions and compaction leave some of them without a message. */
  get behind(): number {
    return Math.max(this.range.maxOffset - this.position, 0)
  }

  /** Whether there are messages to copy, to compare, or to report as expired. */
  get hasWork(): boolean {
    return this.isUnchecked || (this.#next ?? this.range.minOffset) < this.range.maxOffset
  }

  /** Why the queue cannot be continued, as far as its range shows that. */
  get conflict(): string | undefined {
    return this.#last && this.#last.queueOffset >= this.range.maxOffset ? OTHER_MESSAGES : undefined
  }

  /**
   * Copies the messages of `range`. After an error or an interruption, this object is out of date.
   * @returns why the queue cannot be continued, if so
   * @throws ClientError
   */
  async copy(source: SourceBroker, parts: CopyParts): Promise<string | undefined> {
    const { context, options } = parts.job
    this.#next ??= this.range.minOffset
    this.#leaveOut(this.#next, this.range.minOffset, source, parts)
    this.#next = this.position
    this.isUnchecked = false
    let offset = Math.max(this.#last?.queueOffset ?? this.position, this.range.minOffset)
    const batch = new RecordBatch(options.rate, (records) => this.#send(source, records, parts))
    while (offset < this.range.maxOffset && !context.signal.aborted) {
      const before = this.position
      const countMax = batch.countMax + Number(offset < before)
      const { lost, messages, next } = await readPart(source, this.from, { offset, countMax })
      const conflict = messages[0] && this.#conflictOf(messages[0], parts)
      if (conflict) return conflict
      for (const [from, end] of lost) this.#leaveOut(Math.max(from, before), end, source, parts)
      for (const message of messages.filter(({ queueOffset }) => queueOffset >= before)) {
        this.#next = message.queueOffset + 1
        this.#last = { queueOffset: message.queueOffset, storedMs: message.storeTimestamp }
        if (!parts.delays.isDelivered(source.brokerName, message)) await batch.add(recordOf(message))
      }
      this.#next = Math.max(this.position, next)
      parts.onRead(this.position - before)
      if (next <= offset) break
      offset = next
    }
    await batch.flush()
    return undefined
  }

  #conflictOf(first: MessageExt, { job, target }: CopyParts): string | undefined {
    const last = this.#last
    if (last?.queueOffset === first.queueOffset && last.storedMs !== first.storeTimestamp)
      return OTHER_MESSAGES
    // the copy of a later message would still be in the log of the target
    const mayBeImported = this.#hasExpired && first.storeTimestamp < target.logBeginMs
    this.#hasExpired = false
    return mayBeImported && !job.options.append ? EXPIRED : undefined
  }

  /** Reports messages that the source has lost, if the range has any. */
  #leaveOut(from: number, end: number, { brokerName }: SourceBroker, { job }: CopyParts): void {
    if (end <= from) return
    this.#firstLeftOut ??= from
    job.report.pass({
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
    const { end, firstOwn, firstLeftOut, tooLarge } = await target.messages(
      { ...queue, firstLeftOut: this.#firstLeftOut },
      records,
    )
    this.end = end
    this.firstOwn = firstOwn
    this.#firstLeftOut = firstLeftOut
    job.report.counts.messages += records.length - tooLarge
    if (tooLarge > 0)
      job.report.pass({
        what: 'messages',
        name: `${topic} ${brokerName}/${this.from.queueId} (${tooLarge} before offset ${this.position})`,
        reason:
          'Their properties leave no room for the mark of the import. Send them again with fewer properties.',
        isFailure: true,
      })
  }
}

/** A dead letter keeps its offset id, so that the target does not redrive what the source has redriven. */
function recordOf(message: MessageExt): Buffer {
  if (!isDlqTopic(message.topic)) return encodeMessage(message)
  const properties = new Map(message.properties).set(IMPORTED_IDS, placesOf(message).join(' '))
  if (propertiesBytesOf(properties).length > PROPERTIES_BYTES_MAX - MARK_BYTES)
    properties.delete(IMPORTED_IDS)
  return encodeMessage({ ...message, propertiesBytes: propertiesBytesOf(properties) })
}
