import { firstIndex } from '../../base/first-index.ts'
import { MqError } from '../../base/errors.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { type CommittedRange, IMPORT_ENTRIES_MAX } from '../../protocol/body/import-bodies.ts'
import { isReadable } from '../../protocol/model/permission.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { type ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { Broker } from '../broker.ts'
import { lowestOffset } from '../offsets/unread.ts'
import { recordsIn } from '../retention/block-reader.ts'
import { shuttingDown } from '../shutting-down.ts'

/** The result of one read. */
interface CommittedPart {
  /** In the format of the log. */
  readonly records: Buffer
  /** The messages from the wanted offset to this one have expired, or are damaged. */
  readonly first: number
  /** Offset of the next read. From `first` on, offsets without a record have none that a consumer gets. */
  readonly next: number
}

const NONE = Buffer.alloc(0)

/**
 * What the source of an import has: each record that a RocketMQ consumer, or a Kafka consumer with
 * `read_committed`, can get. Unlike a pull, a read has kept records too, and tells losses from other gaps.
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
    const groups = this.#broker.kafkaOffsets.table.all.size > 0 ? offsets.groupsOf(topic) : []
    const ranges: CommittedRange[] = []
    for (let queueId = 0; queueId < Math.max(readQueueNums, config.writeQueueNums); queueId++) {
      if (slices.isDue()) await slices.pause()
      const queue = await this.#knownQueue({ topic, queueId })
      const range = queue ? this.#rangeOf(queue) : { minOffset: 0, maxOffset: 0 }
      ranges.push({ ...range, metadata: this.#metadataOf({ topic, queueId }, groups) })
    }
    return ranges
  }

  /**
   * Reads the next records of a queue, up to its first open transaction.
   * @throws MqError topicNotExist, noPermission, invalidParameter, busy; the disk's error
   */
  async read(place: TopicQueue, offset: number, countMax: number): Promise<CommittedPart> {
    const { producers, ranges } = this.#broker
    this.#check(place, offset)
    const queue = await this.#knownQueue(place)
    for (let from = queue ? await this.#afterDamagedBlocks(queue, offset) : offset; ; ) {
      if (!queue || queue.isDeleted) return { records: NONE, first: offset, next: offset }
      const [start, end] = [lowestOffset(this.#broker, queue), producers.stableEnd(queue)]
      from = Math.max(from, start)
      if (from >= end) return { records: NONE, first: from, next: from }
      const count = Math.min(Math.max(countMax, 1), IMPORT_ENTRIES_MAX)
      const loading = ranges.read(queue, { from, end, countMax: count, bytesMax: Number.POSITIVE_INFINITY })
      if (!loading) return this.#partOf(queue, from)
      // the read may have skipped damaged records
      from = ranges.next
      await loading
    }
  }

  async #afterDamagedBlocks(queue: ConsumeQueue, offset: number): Promise<number> {
    const { kept } = this.#broker
    for (const part of offset < queue.minOffset ? kept.partsOf(queue) : []) {
      if (part.end <= offset || part.from >= queue.minOffset) continue
      const after = await kept.blocks.afterDamage(part, offset)
      // the part was replaced meanwhile, and its files may be gone
      if (!kept.partsOf(queue).includes(part)) return this.#afterDamagedBlocks(queue, offset)
      if (after !== undefined) return Math.min(after, queue.minOffset)
    }
    return offset
  }

  /** Takes what the last read has found, up to the first loss after a record. */
  #partOf(queue: ConsumeQueue, from: number): CommittedPart {
    const { producers, ranges } = this.#broker
    const found = ranges.buffer.subarray(0, ranges.bytes)
    if (from < queue.minOffset) return { records: Buffer.from(found), first: from, next: ranges.next }
    const shown: Buffer[] = []
    let first: number | undefined
    let next = ranges.next
    for (const { at, bytes, queueOffset } of recordsIn(found)) {
      if (first !== undefined && queueOffset !== next) break
      first ??= queueOffset
      next = queueOffset + 1
      if (producers.visibilityOf(found, at) === 'shown') shown.push(found.subarray(at, at + bytes))
    }
    return { records: Buffer.concat(shown), first: first ?? next, next }
  }

  #rangeOf(queue: ConsumeQueue): CommittedRange {
    const { kept, producers } = this.#broker
    const [minOffset, kafkaStart] = [lowestOffset(this.#broker, queue), kept.startOf(queue)]
    const end = Math.max(producers.stableEnd(queue), queue.minOffset)
    return {
      minOffset,
      maxOffset: firstIndex(queue.minOffset, end, (offset) => producers.afterSkipped(queue, offset) >= end),
      openOffset: end < queue.maxOffset ? end : undefined,
      kafkaStart: kafkaStart > minOffset ? kafkaStart : undefined,
    }
  }

  #metadataOf(queue: TopicQueue, groups: readonly string[]): ReadonlyMap<string, string> | undefined {
    const texts = groups.flatMap((group) => {
      const text = this.#broker.kafkaOffsets.committed(group, queue)?.metadata
      return text ? [[group, text] as const] : []
    })
    return texts.length > 0 ? new Map(texts) : undefined
  }

  /** Waits until the results of its transactions are known. Undefined if it has never had a message. */
  async #knownQueue({ queueId, topic }: TopicQueue): Promise<ConsumeQueue | undefined> {
    const { producers, store } = this.#broker
    if (!store.isOpen) throw shuttingDown()
    const queue = store.queues.existing(topic, queueId)
    if (!queue || producers.isKnown(queue)) return queue
    await producers.whenKnown(queue)
    if (store.isOpen && producers.isKnown(queue)) return queue
    throw new MqError('busy', `the transactions of topic ${topic} are not known yet`)
  }

  #check({ queueId, topic }: TopicQueue, offset: number): void {
    const { settings, topics } = this.#broker
    const { config, readQueueNums } = topics.require(topic)
    if (!isReadable(settings.brokerPermission))
      throw new MqError('noPermission', 'brokerPermission of the broker forbids reading')
    if (!isReadable(config.perm)) throw new MqError('noPermission', `topic ${topic} is not readable`)
    if (queueId < 0 || queueId >= readQueueNums)
      throw new MqError('invalidParameter', `topic ${topic} has no queue ${queueId}`)
    if (offset < 0) throw new MqError('invalidParameter', `the offset must be 0 or more, got ${offset}`)
  }
}
