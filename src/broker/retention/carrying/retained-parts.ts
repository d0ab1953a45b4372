import type { Logger } from '../../../base/host.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { type CarriedPart, decodeSeal, RetainedQueue } from './retained-format.ts'

const NO_PARTS: readonly CarriedPart[] = []

/**
 * The carried records of all queues, in ranges (parts) that are read from their commit records (seals) in the log.
 * Unlike a table entry, a seal follows its data, so it cannot refer to data that a slave or a power loss has missed.
 */
export class RetainedParts {
  readonly blockQueue: TopicQueue = { topic: RETAINED_TOPIC, queueId: RetainedQueue.BLOCKS }
  readonly #store: MessageStore
  readonly #log: Logger
  readonly #record = new RecordScan()
  /** The carried parts by topic and queue id, each list in offset order. */
  readonly #byTopic = new Map<string, Map<number, readonly CarriedPart[]>>()
  #seals: ConsumeQueue | undefined
  #nextSealOffset = 0
  /** Log offset of the last seal record that was read. */
  #lastSealAt = -1

  constructor(parts: { store: MessageStore; log: Logger }) {
    this.#store = parts.store
    this.#log = parts.log
  }

  /** Returns the carried parts of a queue. @throws the disk's error */
  of({ queueId, topic }: TopicQueue): readonly CarriedPart[] {
    const seals = this.#sealQueue
    if (this.#nextSealOffset !== seals.maxOffset || seals.lastRecordAt > this.#lastSealAt)
      runToEnd(this.#readingSeals())
    const parts = this.#byTopic.get(topic)?.get(queueId) ?? NO_PARTS
    const validFrom = parts.length === 0 ? 0 : this.#validFrom(topic)
    return parts.some(({ sealAt }) => sealAt < validFrom)
      ? parts.filter(({ sealAt }) => sealAt >= validFrom)
      : parts
  }

  /** Reads new seal records, and forgets the carried parts of deleted log files and topics. */
  *updating(): Steps {
    yield* this.#readingSeals()
    for (const [topic, queues] of this.#byTopic) {
      for (const queueId of queues.keys()) {
        const parts = this.of({ topic, queueId })
        if (parts.length === 0) queues.delete(queueId)
        else queues.set(queueId, parts)
        yield
      }
      if (queues.size === 0) this.#byTopic.delete(topic)
    }
  }

  /** The ids of a topic's queues that had carried records when the log was last read for them. */
  queueIdsOf(topic: string): Iterable<number> {
    return this.#byTopic.get(topic)?.keys() ?? []
  }

  get topics(): Iterable<string> {
    return this.#byTopic.keys()
  }

  get #sealQueue(): ConsumeQueue {
    this.#seals ??= this.#store.queues.queue(this.#store.topic(RETAINED_TOPIC), RetainedQueue.SEALS)
    return this.#seals
  }

  /** The first log offset with valid seals for a topic. Seals from before its deletion do not apply to a new one. */
  #validFrom(topic: string): number {
    return Math.max(this.#store.log.minOffset, this.#store.deletions.all.get(topic) ?? 0)
  }

  *#readingSeals(): Steps {
    const queue = this.#sealQueue
    const recordAt = (offset: number): number => queue.entrySync(offset)?.physicalOffset ?? this.#lastSealAt
    // Read all commit records again if their queue has restarted at offset 0, as after a master has lost that queue.
    if (this.#nextSealOffset > queue.maxOffset || recordAt(this.#nextSealOffset - 1) > this.#lastSealAt)
      this.#nextSealOffset = 0
    for (; Math.max(this.#nextSealOffset, queue.localStart) < queue.maxOffset; yield) {
      const offset = Math.max(this.#nextSealOffset, queue.localStart)
      const bytes = this.#store.recordOf(queue, offset)
      this.#nextSealOffset = offset + 1
      this.#lastSealAt = recordAt(offset)
      if (bytes) {
        this.#record.readChecked(bytes, 0)
        this.#add(decodeSeal(this.#record))
      } else
        this.#log.error(
          { offset },
          'a seal of retained records is damaged; the records that it names are lost',
        )
    }
    this.#nextSealOffset = queue.maxOffset
    this.#lastSealAt = Math.max(this.#lastSealAt, queue.lastRecordAt)
  }

  #add(part: CarriedPart): void {
    const queues = this.#byTopic.get(part.topic) ?? new Map<number, readonly CarriedPart[]>()
    const before = queues.get(part.queueId) ?? NO_PARTS
    const [lower, higher] = [
      before.filter(({ end }) => end <= part.from),
      before.filter(({ from }) => from >= part.end),
    ]
    this.#byTopic.set(part.topic, queues.set(part.queueId, [...lower, part, ...higher]))
  }
}
