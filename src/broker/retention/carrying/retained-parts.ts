import type { Logger } from '../../../base/host.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { decodeSeal, type Part, RetainedQueue } from './retained-format.ts'

const NONE: readonly Part[] = []

/**
 * The parts of all queues, read from the seals in the log. A table could name blocks that a slave does not
 * have yet, or that a power loss has taken. A seal cannot: it follows them.
 */
export class RetainedParts {
  readonly blockQueue: TopicQueue = { topic: RETAINED_TOPIC, queueId: RetainedQueue.BLOCKS }
  readonly #store: MessageStore
  readonly #log: Logger
  readonly #record = new RecordScan()
  /** By topic and queue id, each list by offset. */
  readonly #byTopic = new Map<string, Map<number, readonly Part[]>>()
  #seals: ConsumeQueue | undefined
  #next = 0
  /** Log offset of the last seal that was read. */
  #lastAt = -1

  constructor(parts: { store: MessageStore; log: Logger }) {
    this.#store = parts.store
    this.#log = parts.log
  }

  /** @throws the disk's error */
  of({ queueId, topic }: TopicQueue): readonly Part[] {
    const seals = this.#queue
    if (this.#next !== seals.maxOffset || seals.lastRecordAt > this.#lastAt) runToEnd(this.#readingSeals())
    const parts = this.#byTopic.get(topic)?.get(queueId) ?? NONE
    const validFrom = parts.length === 0 ? 0 : this.#validFrom(topic)
    return parts.some(({ sealAt }) => sealAt < validFrom)
      ? parts.filter(({ sealAt }) => sealAt >= validFrom)
      : parts
  }

  /** Reads new seals, and forgets the parts of deleted files and topics. */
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

  /** The queues of a topic that had parts at the last `updating`. */
  queueIdsOf(topic: string): Iterable<number> {
    return this.#byTopic.get(topic)?.keys() ?? []
  }

  get topics(): Iterable<string> {
    return this.#byTopic.keys()
  }

  get #queue(): ConsumeQueue {
    this.#seals ??= this.#store.queues.queue(this.#store.topic(RETAINED_TOPIC), RetainedQueue.SEALS)
    return this.#seals
  }

  /** A seal from before the deletion of its topic does not belong to a new topic of that name. */
  #validFrom(topic: string): number {
    return Math.max(this.#store.log.minOffset, this.#store.deletions.all.get(topic) ?? 0)
  }

  *#readingSeals(): Steps {
    const queue = this.#queue
    const recordAt = (offset: number): number => queue.entrySync(offset)?.physicalOffset ?? this.#lastAt
    // a master or leader that has lost this queue begins it at 0 again if its log has no seal
    if (this.#next > queue.maxOffset || recordAt(this.#next - 1) > this.#lastAt) this.#next = 0
    for (; Math.max(this.#next, queue.localStart) < queue.maxOffset; yield) {
      const offset = Math.max(this.#next, queue.localStart)
      const bytes = this.#store.recordOf(queue, offset)
      this.#next = offset + 1
      this.#lastAt = recordAt(offset)
      if (bytes) {
        this.#record.readChecked(bytes, 0)
        this.#add(decodeSeal(this.#record))
      } else
        this.#log.error(
          { offset },
          'a seal of retained records is damaged; the records that it names are lost',
        )
    }
    this.#next = queue.maxOffset
    this.#lastAt = Math.max(this.#lastAt, queue.lastRecordAt)
  }

  #add(part: Part): void {
    const queues = this.#byTopic.get(part.topic) ?? new Map<number, readonly Part[]>()
    const before = queues.get(part.queueId) ?? NONE
    const [lower, higher] = [
      before.filter(({ end }) => end <= part.from),
      before.filter(({ from }) => from >= part.end),
    ]
    this.#byTopic.set(part.topic, queues.set(part.queueId, [...lower, part, ...higher]))
  }
}
