import { MqError } from '../../../../base/errors.ts'
import { firstIndex } from '../../../../base/first-index.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { hasAppendTimeAt } from '../../../../broker/retention/topic-policies.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { type CommittedRange, IMPORT_ENTRIES_MAX } from '../../../../protocol/body/import-bodies.ts'
import { decodeMessages, encodeMessage } from '../../../../protocol/message/message-codec.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { liveRecordsOf } from './live-records.ts'

/** The result of one read of committed records. */
interface CommittedReadResult {
  /** The records, in the commit log's format. */
  readonly records: Buffer
  /** First available offset. Messages between the requested offset and this one have expired or are damaged. */
  readonly first: number
  /** Offset of the next read. Offsets between `first` and `next` without a record hold no message for consumers. */
  readonly next: number
}

const NO_RECORDS = Buffer.alloc(0)

/**
 * Serves the source side of an import: all records that a RocketMQ consumer, or a Kafka consumer with `read_committed`,
 * can get. Unlike a pull, a read includes retained records, and distinguishes losses from other gaps.
 */
export class CommittedRecords {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Returns the range of each queue of a topic.
   * @throws MqError topicNotExist, busy
   */
  async ranges(topic: string): Promise<CommittedRange[]> {
    const { host, offsets, topics } = this.#broker
    const { config, readQueueNums } = topics.require(topic)
    const slices = new WorkSlices(host.clock)
    const groups = offsets.metadata?.isEmpty === false ? offsets.groupsOf(topic) : []
    const ranges: CommittedRange[] = []
    for (let queueId = 0; queueId < Math.max(readQueueNums, config.writeQueueNums); queueId++) {
      if (slices.isDue()) await slices.pause()
      const view = await this.#readyView({ topic, queueId })
      const range = view ? this.#rangeOf(view) : { minOffset: 0, maxOffset: 0 }
      ranges.push({ ...range, metadata: this.#metadataOf({ topic, queueId }, groups) })
    }
    return ranges
  }

  /**
   * Reads the next records of a queue, up to its first open transaction.
   * @throws MqError topicNotExist, noPermission, invalidParameter, busy; the disk's error
   */
  async read(place: TopicQueue, offset: number, countMax: number): Promise<CommittedReadResult> {
    const { deletedLetters, ranges } = this.#broker.views
    this.#check(place, offset)
    const view = await this.#readyView(place)
    for (let from = view ? await view.afterDamage(offset) : offset; ; ) {
      if (!view || view.queue.isDeleted) return { records: NO_RECORDS, first: offset, next: offset }
      from = Math.max(from, view.start)
      if (from >= view.end) return { records: NO_RECORDS, first: from, next: from }
      const deleted = deletedLetters.rangeFrom(place, from)
      if (deleted && deleted.from <= from) return { records: NO_RECORDS, first: from, next: deleted.end }
      const count = Math.min(Math.max(countMax, 1), IMPORT_ENTRIES_MAX)
      const loading = ranges.read(view, { from, countMax: count, bytesMax: Number.POSITIVE_INFINITY })
      if (!loading) {
        const part = this.#withAppendTimes(place, this.#lastReadResult(view, from))
        return { ...part, records: await liveRecordsOf(this.#broker, place.topic, part.records) }
      }
      // Continue at the reader's position, because the read may have skipped damaged records.
      from = ranges.next
      await loading
    }
  }

  /** Returns the records of the last read. Stops at the first gap of lost records, unless the gap is at the start. */
  #lastReadResult(view: QueueView, from: number): CommittedReadResult {
    const { ranges } = this.#broker.views
    const found = ranges.buffer.subarray(0, ranges.bytes)
    const isIntact = this.#isSealedIntact(view, from, ranges.next)
    if (!view.isLocal(from) || (isIntact && ranges.next <= view.queue.decidedEnd))
      return { records: Buffer.from(found), first: from, next: ranges.next }
    const shown: Buffer[] = []
    let first = isIntact ? from : undefined
    let next = ranges.next
    for (const record of recordsIn(found)) {
      const { at, bytes, queueOffset } = record
      if (!isIntact) {
        if (first !== undefined && queueOffset !== next) break
        first ??= queueOffset
        next = queueOffset + 1
      }
      if (!view.isSkipped(record)) shown.push(found.subarray(at, at + bytes))
    }
    return { records: Buffer.concat(shown), first: first ?? next, next }
  }

  /** Whether a range lies in undamaged segments. Its gaps then come from compaction or transactions, not losses. */
  #isSealedIntact({ queue: { queueId, sealedEnd, topic } }: QueueView, from: number, end: number): boolean {
    return end <= sealedEnd && !this.#broker.store.segments.damage.overlaps({ topic, queueId, from, end })
  }

  /** Copies the store time to the born time for records written while the topic still used LogAppendTime. */
  #withAppendTimes({ queueId, topic }: TopicQueue, part: CommittedReadResult): CommittedReadResult {
    const policy = this.#broker.policies.of(topic)
    if (policy.hasAppendTime || part.first >= (policy.timeSwitches.get(queueId)?.at(-1) ?? 0)) return part
    const records = decodeMessages(part.records).map((message) => {
      const isAppend = hasAppendTimeAt(policy, queueId, message.queueOffset)
      return encodeMessage(isAppend ? { ...message, bornTimestamp: message.storeTimestamp } : message)
    })
    return { ...part, records: Buffer.concat(records) }
  }

  #rangeOf(view: QueueView): CommittedRange {
    const { end, queue, start } = view
    const topicStart = this.#broker.views.of(queue, 'topic').start
    return {
      minOffset: start,
      maxOffset: firstIndex(start, end, (offset) => view.isLocal(offset) && view.available(offset) === 0),
      openOffset: end < queue.maxOffset ? end : undefined,
      topicStart: topicStart > start ? topicStart : undefined,
    }
  }

  #metadataOf(queue: TopicQueue, groups: readonly string[]): ReadonlyMap<string, string> | undefined {
    const texts = groups.flatMap((group) => {
      const text = this.#broker.offsets.metadata?.committed(group, queue)?.metadata
      return text ? [[group, text] as const] : []
    })
    return texts.length > 0 ? new Map(texts) : undefined
  }

  /** Returns a queue's view once its transaction results are known. Undefined if it has never had a message. */
  async #readyView(place: TopicQueue): Promise<QueueView | undefined> {
    const { store, views } = this.#broker
    if (!store.isOpen) throw shuttingDown()
    // Include markers and aborted records, so that every gap in the log is a loss.
    const view = views.at(place, 'all', 'stable')
    if (!view || view.isReady) return view
    await view.whenReady()
    if (store.isOpen && view.isReady) return view
    throw new MqError('busy', `the transactions of topic ${place.topic} are not known yet`)
  }

  #check({ queueId, topic }: TopicQueue, offset: number): void {
    const { settings, topics } = this.#broker
    const { config, readQueueNums } = topics.require(topic)
    if (!isReadable(settings.brokerPermission))
      throw new MqError('noPermission', 'brokerPermission of the broker forbids reading')
    topics.checkUnlocked(topic)
    if (!isReadable(config.perm)) throw new MqError('noPermission', `topic ${topic} is not readable`)
    if (queueId < 0 || queueId >= readQueueNums)
      throw new MqError('invalidParameter', `topic ${topic} has no queue ${queueId}`)
    if (offset < 0) throw new MqError('invalidParameter', `the offset must be 0 or more, got ${offset}`)
  }
}
