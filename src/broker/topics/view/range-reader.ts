import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { MessageFilter, ReadRequest } from '../../../store/read/read-request.ts'
import type { QueueView } from './queue-view.ts'
import { RecordCursor } from './record-cursor.ts'

/** Maximum size of one read, unless its first message is larger. It fits into the caches of a CPU. */
const READ_BYTES_MAX = 256 * 1024

/** Maximum number of messages of one read. */
const READ_COUNT_MAX = 1024

/** The offsets to read from a queue, and a limit for their size in the log. The first message may exceed the limit. */
export interface QueueRangeRequest {
  readonly from: number
  /** Offset before which the read ends. Default: the view's end. */
  readonly end?: number
  readonly bytesMax: number
  /** Maximum number of messages. Default: `READ_COUNT_MAX`. */
  readonly countMax?: number | undefined
  readonly filter?: MessageFilter | undefined
  /** Whether batches are returned unsplit, as stored. The first may then begin before `from`. Default: false. */
  readonly isWhole?: boolean
  readonly sharedRange?: ReadRequest['sharedRange']
}

/**
 * Reads ranges of queues for clients that name no group. Damaged records are skipped. The
 * result is valid until the next read, which may be in the same turn.
 */
export class RangeReader {
  /** The messages that were read, from position 0 to `bytes`, as consecutive records in the log's format. */
  buffer: Buffer = Buffer.alloc(0)
  bytes = 0
  /** Queue offset for the next read. Earlier offsets that were not returned have no message. */
  next = 0
  readonly #store: MessageStore
  #reader: MessageReader | undefined
  #cursor: RecordCursor | undefined
  #reusedBuffer: Buffer | undefined

  constructor(store: MessageStore) {
    this.#store = store
  }

  /**
   * Reads the first messages of a range, which must be non-empty and inside the view.
   * @returns a promise if they are not in memory: read again after it. It rejects if the disk or a source fails
   */
  read(view: QueueView, range: QueueRangeRequest): Promise<void> | undefined {
    const loading = this.locate(view, range)
    const { slices } = this.#messageReader()
    this.#reusedBuffer ??= Buffer.allocUnsafeSlow(READ_BYTES_MAX)
    this.buffer = this.bytes <= READ_BYTES_MAX ? this.#reusedBuffer : Buffer.allocUnsafeSlow(this.bytes)
    slices.copyTo(this.buffer, 0)
    slices.clear()
    return loading
  }

  /** Finds a range's first messages without copying them. Call `scanNext` before anything else reads from the store. */
  locate(view: QueueView, range: QueueRangeRequest): Promise<void> | undefined {
    const { bytesMax, countMax, end, filter, from, isWhole = false, sharedRange } = range
    const reader = this.#messageReader()
    const request = {
      queueOffset: from,
      countMax: countMax ?? READ_COUNT_MAX,
      bytesMax: Math.min(bytesMax, READ_BYTES_MAX),
      filter,
      isWhole,
      sharedRange,
    }
    const status = view.read(request, reader, end)
    this.next = reader.nextBeginOffset
    this.bytes = reader.slices.bytes
    this.#cursor ??= new RecordCursor(reader.slices)
    this.#cursor.rewind()
    return status === 'loading' ? reader.load() : undefined
  }

  /** Reads the next of the records that `locate` has found. Their sizes add up to `bytes`. */
  scanNext(record: RecordScan): void {
    this.#cursor?.next(record)
  }

  /** See `MessageReader.smallRecordAt`. */
  smallRecordAt({ queue }: QueueView, offset: number): number {
    return this.#messageReader().smallRecordAt(queue, offset)
  }

  #messageReader(): MessageReader {
    this.#reader ??= this.#store.makeReader(READ_COUNT_MAX, true)
    return this.#reader
  }
}
