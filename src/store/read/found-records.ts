import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { SliceList } from '../files/slice-list.ts'

const EMPTY = Buffer.alloc(0)

/**
 * Iterates over the records found by a read of a queue. Works on a copy, because the reader's
 * result is only valid until its next read.
 */
export class FoundRecords {
  /** The current record, valid until `next`. Its fields are undefined for a damaged record. */
  readonly record = new RecordScan()
  #bytes = EMPTY
  #at = 0
  #queue: ConsumeQueue | undefined
  /** Lowest queue offset that the next record can have. */
  #nextQueueOffset = 0
  #isSealed = false

  /**
   * Copies the result of a read, and positions the iterator before its first record.
   * @param from queue offset from which on the records were read
   */
  copy(slices: SliceList, queue: ConsumeQueue, from: number): void {
    this.#queue = queue
    this.#nextQueueOffset = from
    this.#isSealed = from < queue.sealedEnd
    this.#bytes = Buffer.allocUnsafe(slices.bytes)
    slices.copyTo(this.#bytes, 0)
    this.#at = 0
  }

  /** Moves to the next record. After a damaged or misplaced record, no further record can be found. */
  next(): 'message' | 'damaged' | 'end' {
    const { record } = this
    if (this.#at === this.#bytes.length) {
      this.#bytes = EMPTY
      this.#at = 0
      return 'end'
    }
    const offset = Number(this.#bytes.readBigInt64BE(this.#at + 28))
    if (record.read(this.#bytes, this.#at, this.#bytes.length, offset) !== 'message') return 'damaged'
    if (record.queueId !== this.#queue?.queueId || !this.#isInPlace(record)) return 'damaged'
    this.#nextQueueOffset = record.queueOffset + record.count
    this.#at += record.bytes
    return 'message'
  }

  /**
   * Whether the record's queue offset is credible: it is the expected one, or the queue's entry confirms it. A damaged
   * offset could be that of another message.
   */
  #isInPlace({ count, physicalOffset, queueOffset }: RecordScan): boolean {
    // Records from segments need no check, because the segment's checksum covers their offsets too.
    if (queueOffset === this.#nextQueueOffset || this.#isSealed) return true
    const entry =
      queueOffset + count > this.#nextQueueOffset ? this.#queue?.entrySync(queueOffset) : undefined
    // The messages of a batch have consecutive log offsets.
    return entry !== undefined && entry.physicalOffset + queueOffset - entry.queueOffset === physicalOffset
  }
}
