import type { BatchMessages } from '../../protocol/batch/batch-messages.ts'
import type { RecordDraft } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { LogReader } from '../commit-log/log-reader.ts'
import type { QueueEntry } from '../consume-queue/queue-entry.ts'
import type { SliceList } from '../files/slice-list.ts'
import type { BatchCache } from './batch-cache.ts'

/** Maximum bytes that one read unpacks and builds from batches, including messages that its filter rejects. */
const WORK_BYTES_MAX = 2 * 1024 * 1024

/** Fixed cost of building one message, in bytes counted toward `WORK_BYTES_MAX`. */
const MESSAGE_WORK_BYTES = 512

const MEMORY_BYTES = 256 * 1024

/** The part of a `MessageReader` that turns stored batches into messages, and limits that work for each read. */
export class BatchReading {
  /** Set if this read must end early. The reader awaits this function and then continues. */
  load: (() => Promise<void>) | undefined
  readonly #cache: BatchCache
  readonly #log: LogReader
  readonly #scan = new RecordScan()
  #workBytes = 0
  /** Buffer for the messages that this read has built. The next read reuses it. */
  #messageBuffer: Buffer | undefined
  #memoryEnd = 0

  constructor(cache: BatchCache, log: LogReader) {
    this.#log = log
    this.#cache = cache
  }

  begin(): void {
    this.load = undefined
    this.#workBytes = 0
    this.#memoryEnd = 0
  }

  /** Whether this read is still within its work limit. If not, sets `load`, which the reader must await. */
  mayContinue(): boolean {
    if (this.#workBytes >= WORK_BYTES_MAX) this.load ??= () => this.#cache.slices.pause()
    return this.load === undefined
  }

  /** Returns the batch of an entry if it is in memory. The log need not be read then. */
  find(queue: TopicQueue, entry: QueueEntry): BatchMessages | undefined {
    const batch = this.#cache.find(entry.physicalOffset, entry.bytes)
    return batch && isOfEntry(batch, queue, entry) ? batch : undefined
  }

  /** Whether a read from this offset must wait for a batch that is not cached. If so, sets `load` to await it. */
  mustWait(queue: TopicQueue, entry: QueueEntry, from: number): boolean {
    if (from === entry.queueOffset || !this.#cache.isFull) return false
    const kept = { ...entry }
    this.load = () => this.#cache.reload(() => this.#readStoredBatch(queue, kept))
    return true
  }

  async #readStoredBatch(queue: TopicQueue, entry: QueueEntry): Promise<Buffer | undefined> {
    const { bytes, physicalOffset } = entry
    try {
      const inTail = this.#log.inTail(physicalOffset, bytes)
      const stored = inTail ? Buffer.from(inTail) : await this.#log.read(physicalOffset, bytes)
      return this.#validBatchAt(stored, 0, queue, entry) && stored
    } catch {
      // Ignore the error: the next read hits it again and reports it, unless the record has left the log.
      return undefined
    }
  }

  /** Returns the last record of `slices` if that is the valid batch of an entry. */
  lastBatchOf(slices: SliceList, queue: TopicQueue, entry: QueueEntry): RecordScan | undefined {
    const { at, buffer } = slices.lastRange(entry.bytes)
    return this.#validBatchAt(buffer, at, queue, entry)
  }

  #validBatchAt(buffer: Buffer, at: number, queue: TopicQueue, entry: QueueEntry): RecordScan | undefined {
    const scan = this.#scan
    const isValid = scan.read(buffer, at, at + entry.bytes, entry.physicalOffset) === 'message'
    return isValid && scan.isBatch && isOfEntry(scan, queue, entry) ? scan : undefined
  }

  /** Unpacks a batch within this read's work limit. Undefined if the reader must await `load` first. */
  unpack(record: RecordScan): BatchMessages | undefined {
    const known = this.#cache.findByRecord(record)
    if (known || !this.mayContinue()) return known
    const batch = this.#cache.unpackQuickly(record)
    if (batch) this.#workBytes += batch.bytes
    else this.load = this.#loadOf(Buffer.from(record.buffer.subarray(record.at, record.at + record.bytes)))
    return batch
  }

  /** Returns one message of a batch as a record draft, and counts the work for it. */
  draftOf(batch: BatchMessages, index: number): RecordDraft | undefined {
    const draft = batch.draftOf(index)
    if (draft) this.#workBytes += MESSAGE_WORK_BYTES + draft.propertiesEnd
    return draft
  }

  /** Builds the record of a message, and adds it to `slices`. */
  add(draft: RecordDraft, position: number, slices: SliceList): void {
    const { bytes } = draft
    this.#workBytes += bytes
    if (bytes > MEMORY_BYTES) {
      const own = Buffer.allocUnsafeSlow(bytes)
      slices.add(own, 0, draft.put(own, 0, position))
      return
    }
    if (!this.#messageBuffer || this.#memoryEnd + bytes > MEMORY_BYTES) {
      this.#messageBuffer = Buffer.allocUnsafeSlow(MEMORY_BYTES)
      this.#memoryEnd = 0
    }
    const at = this.#memoryEnd
    this.#memoryEnd = draft.put(this.#messageBuffer, at, position)
    slices.add(this.#messageBuffer, at, this.#memoryEnd)
  }

  #loadOf(stored: Buffer): () => Promise<void> {
    return async () => {
      await this.#cache.load(stored)
    }
  }
}

/** Whether a batch belongs to this queue entry. A damaged entry can point to another entry's batch. */
function isOfEntry(
  batch: BatchMessages | RecordScan,
  { queueId, topic }: TopicQueue,
  entry: QueueEntry,
): boolean {
  return (
    batch.queueOffset === entry.queueOffset &&
    batch.count === entry.count &&
    batch.queueId === queueId &&
    batch.topic === topic
  )
}
