import type { MessageStore } from '../../store/message-store.ts'
import type { MessageFilter, MessageReader } from '../../store/read/message-reader.ts'
import type { QueueView } from './queue-view.ts'

/** Maximum size of one read, unless its first message is larger. It fits into the caches of a CPU. */
const READ_BYTES_MAX = 256 * 1024

/** Maximum number of messages of one read. */
const READ_COUNT_MAX = 1024

/** Offsets of a queue, and the size of their messages in the log. The first one may exceed it. */
export interface WantedRange {
  readonly from: number
  /** Default: that of the view. */
  readonly end?: number
  readonly bytesMax: number
  /** Default: as many as one read can have. */
  readonly countMax?: number | undefined
  /** Default: none. */
  readonly filter?: MessageFilter | undefined
}

/**
 * Reads ranges of queues for clients that name no group. Damaged records are skipped. The
 * result is valid until the next read, which may be in the same turn.
 */
export class RangeReader {
  /** Has the messages from 0 to `bytes`, as consecutive records in the format of the log. */
  buffer: Buffer = Buffer.alloc(0)
  bytes = 0
  /** Offset of the next read. Offsets before it that were not returned have no message. */
  next = 0
  readonly #store: MessageStore
  #reader: MessageReader | undefined
  #memory: Buffer | undefined

  constructor(store: MessageStore) {
    this.#store = store
  }

  /**
   * Reads the first messages of a range that is not empty, and inside the view.
   * @returns a promise if they are not in memory: read again after it. It rejects if the disk or a source fails
   */
  read(view: QueueView, { bytesMax, countMax, end, filter, from }: WantedRange): Promise<void> | undefined {
    this.#reader ??= this.#store.makeReader(READ_COUNT_MAX, true)
    const reader = this.#reader
    const request = {
      queueOffset: from,
      countMax: countMax ?? READ_COUNT_MAX,
      bytesMax: Math.min(bytesMax, READ_BYTES_MAX),
      filter,
    }
    const status = view.read(request, reader, end)
    this.next = reader.nextBeginOffset
    this.bytes = reader.slices.bytes
    this.#memory ??= Buffer.allocUnsafeSlow(READ_BYTES_MAX)
    this.buffer = this.bytes <= READ_BYTES_MAX ? this.#memory : Buffer.allocUnsafeSlow(this.bytes)
    reader.slices.copyTo(this.buffer, 0)
    reader.slices.clear()
    return status === 'loading' ? reader.load() : undefined
  }
}
