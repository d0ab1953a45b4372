import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { MessageReader } from '../../store/read/message-reader.ts'
import type { Topic } from '../metadata/topic-table.ts'
import type { KeptRecords } from '../retention/kept-records.ts'

// re-exported so that gateways do not import the store
export type { ConsumeQueue }

/** Maximum size of one read, unless its first message is larger. It fits into the caches of a CPU. */
const READ_BYTES_MAX = 256 * 1024

/** Maximum number of messages of one read. */
const READ_COUNT_MAX = 1024

const NONE = Buffer.alloc(0)

/** Offsets of a queue, and the size of their messages in the log. The first one may exceed it. */
export interface WantedRange {
  readonly from: number
  readonly end: number
  readonly bytesMax: number
  /** Default: as many as one read can have. */
  readonly countMax?: number | undefined
}

/**
 * Reads ranges of queues for clients that name no group and no filter. Damaged records are skipped. The
 * result is valid until the next read, which may be in the same turn.
 */
export class RangeReader {
  /** Has the messages from 0 to `bytes`, as consecutive records in the format of the log. */
  buffer: Buffer = NONE
  bytes = 0
  /** Offset of the next read. Offsets before it that were not returned have no message. */
  next = 0
  readonly #store: MessageStore
  readonly #kept: KeptRecords
  #reader: MessageReader | undefined
  #memory: Buffer | undefined

  constructor(store: MessageStore, kept: KeptRecords) {
    this.#store = store
    this.#kept = kept
  }

  /**
   * Returns a queue of a topic.
   * @throws MqError if its files cannot be read
   */
  queueOf(topic: Topic, queueId: number): ConsumeQueue {
    return this.#store.queues.queue(topic.queues, queueId)
  }

  /** Returns the first offset that can be read. */
  startOf(queue: ConsumeQueue): number {
    return this.#kept.startOf(queue)
  }

  /**
   * Reads the first messages of a range that is not empty, and not before `startOf`.
   * @returns a promise if they are not in memory: read again after it. It rejects with the disk's error
   */
  read(queue: ConsumeQueue, { bytesMax, countMax, end, from }: WantedRange): Promise<void> | undefined {
    if (from < queue.minOffset) return this.#readKept(queue, from, end)
    this.#reader ??= this.#store.makeReader(READ_COUNT_MAX, true)
    const reader = this.#reader
    const request = {
      queueOffset: from,
      countMax: countMax ?? READ_COUNT_MAX,
      bytesMax: Math.min(bytesMax, READ_BYTES_MAX),
      filter: undefined,
    }
    const status = reader.read(queue, request, end)
    this.next = reader.nextBeginOffset
    this.bytes = reader.slices.bytes
    this.#memory ??= Buffer.allocUnsafeSlow(READ_BYTES_MAX)
    this.buffer = this.bytes <= READ_BYTES_MAX ? this.#memory : Buffer.allocUnsafeSlow(this.bytes)
    reader.slices.copyTo(this.buffer, 0)
    reader.slices.clear()
    return status === 'loading' ? reader.load() : undefined
  }

  #readKept(queue: ConsumeQueue, from: number, end: number): Promise<void> | undefined {
    const found = this.#kept.read(queue, from, end)
    const isLoading = found instanceof Promise
    this.buffer = isLoading ? NONE : found.records
    this.bytes = this.buffer.length
    this.next = isLoading ? from : found.next
    return isLoading ? found : undefined
  }
}
