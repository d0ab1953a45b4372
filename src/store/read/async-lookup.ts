import { firstIndexAsync } from '../../base/first-index.ts'
import { whenLoaded } from '../../base/not-loaded.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import type { PropertyScan } from '../../protocol/message/property-scan.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import type { LogReader } from '../commit-log/log-reader.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { CQ_ENTRY_BYTES, FILLER_SIZE, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { SyncReadPolicy } from '../files/sync-read-policy.ts'
import type { MessageLookup } from './message-lookup.ts'
import { HEAD_BYTES, type RecordLookup, storedMsIn } from './record-lookup.ts'
import type { SealedRecords } from './sealed-records.ts'

/** Selects the offset before or after a time (RocketMQ's BoundaryType). */
export type TimeBoundary = 'LOWER' | 'UPPER'

interface Parts {
  readonly log: CommitLog
  readonly sealed: SealedRecords
  readonly holes: LogHoles
  readonly reader: LogReader
  readonly lookup: RecordLookup
  readonly messages: () => MessageLookup
  readonly quick: SyncReadPolicy
}

/** Files of the log or of a queue. */
type Files = Pick<CommitLog['files'], 'has' | 'read' | 'readSync'>

/**
 * Finds single entries, records and their times for requests of clients. Data that is probably not in
 * the page cache is read in the thread pool. Damage is rare, and left to `RecordLookup`.
 */
export class AsyncLookup {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Returns the entry of a queue offset from the log or from segments; undefined if there is none. */
  async entry(queue: ConsumeQueue, queueOffset: number): Promise<QueueEntry | undefined> {
    const entry = queueOffset < queue.sealedEnd ? undefined : await this.#logEntry(queue, queueOffset)
    // Check again: the record may have been moved to a segment during the read.
    return queueOffset < queue.sealedEnd ? this.#parts.sealed.entry(queue, queueOffset) : entry
  }

  /**
   * Log offset of a queue's first record from an offset on; a lower bound if the record is only in the bucket.
   * @returns undefined if there is none, or it waits for its repair
   */
  async positionFrom(queue: ConsumeQueue, queueOffset: number): Promise<number | undefined> {
    const { sealedEnd } = queue
    if (queueOffset >= sealedEnd) return (await this.#logEntry(queue, queueOffset))?.physicalOffset
    const remote = this.#parts.sealed.remoteRun(queue, queueOffset)
    if (remote) return remote.firstPosition
    const block = await this.#parts.sealed.reads.block(queue, queueOffset).catch(unlessWaiting)
    if (!block) return undefined
    const [first] = recordsIn(block.records)
    if (!first) return this.positionFrom(queue, sealedEnd)
    // Skip the deleted messages at the start of a batch, because segments cannot look up their log offsets.
    const skipped = this.hasLeftLog(first.physicalOffset) ? block.from - first.queueOffset : 0
    return first.physicalOffset + Math.max(skipped, 0)
  }

  async #logEntry(queue: ConsumeQueue, queueOffset: number): Promise<QueueEntry | undefined> {
    if (queueOffset < queue.logStart || queueOffset >= queue.tail.from) return queue.logEntry(queueOffset)
    const { found } = await queue.entries.search(queueOffset, (at) =>
      this.#read(queue.files, at, CQ_ENTRY_BYTES, Math.max(queue.lastRecordAt, 0)),
    )
    // Look the entry up again if the search found none or a filler, because the file may have changed meanwhile.
    return found && found.bytes !== FILLER_SIZE ? found : queue.logEntry(queueOffset)
  }

  /** Store time of the record at this offset of the log; undefined when the log does not have it. */
  async storedMs(physicalOffset: number, bytes = HEAD_BYTES): Promise<number | undefined> {
    const head = bytes >= HEAD_BYTES ? await this.#readLog(physicalOffset, HEAD_BYTES) : undefined
    if (head && int64At(head, 28) === physicalOffset) return storedMsIn(head)
    const sorted = await this.#recordInSegmentsAt(physicalOffset)?.catch(unlessWaiting)
    if (sorted || physicalOffset < this.#parts.log.minOffset) return sorted && storedMsIn(sorted)
    return this.#parts.lookup.storedMsOf({ physicalOffset, bytes, tagsCode: 0 })
  }

  /** Store time of a message of a queue, or of the next one after a gap; undefined when there is none. */
  async storedMsAt(queue: ConsumeQueue, queueOffset: number): Promise<number | undefined> {
    const { sealedEnd } = queue
    if (queueOffset < sealedEnd && queueOffset >= queue.localStart) {
      const { records } = await this.#parts.sealed.reads.block(queue, queueOffset)
      return records.length > 0 ? storedMsIn(records) : this.storedMsAt(queue, sealedEnd)
    }
    const entry = await this.entry(queue, queueOffset)
    return entry && this.storedMs(entry.physicalOffset, entry.bytes)
  }

  /** Store time of a queue's message, for reports. Only estimated if the record is only in the bucket. */
  async estimatedStoredMsAt(queue: ConsumeQueue, queueOffset: number): Promise<number | undefined> {
    return this.#parts.sealed.remoteMs(queue, queueOffset) ?? this.storedMsAt(queue, queueOffset)
  }

  /** Returns the message at a log offset, in a buffer that later reads do not overwrite. */
  recordAt(physicalOffset: number): Promise<Buffer | undefined> {
    return this.#parts.messages().loadAt(physicalOffset, (at) => this.storedAt(at))
  }

  /** Reads the message at an offset before `queue.sealedEnd` from a segment, as compaction has left it. */
  async sealedMessage(queue: ConsumeQueue, queueOffset: number): Promise<Buffer | undefined> {
    const { messages, sealed } = this.#parts
    const { records } = await sealed.reads.block(queue, queueOffset, queueOffset + 1)
    if (records.length === 0) return undefined
    await messages().load(records)
    return messages().messageIn(records, queueOffset)
  }

  /** Reads a record of known length, unchecked. Undefined if it has expired or is only in the bucket. */
  async loadRecord(physicalOffset: number, bytes: number): Promise<Buffer | undefined> {
    const { log, reader } = this.#parts
    try {
      if (physicalOffset >= log.minOffset) return await reader.read(physicalOffset, bytes)
    } catch (error) {
      if (physicalOffset >= log.minOffset) throw error
    }
    // Treat a record that awaits repair as absent here. The caller waits for the repair once it needs the record.
    return this.#parts.sealed.reads.recordAt(physicalOffset, true).catch(unlessWaiting)
  }

  /** Whether the log no longer has this offset, so that only a segment can have its record. */
  hasLeftLog(position: number): boolean {
    return this.#parts.lookup.hasLeftLog(position)
  }

  #recordInSegmentsAt(position: number): Promise<Buffer | undefined> | undefined {
    const { lookup, sealed } = this.#parts
    return lookup.hasLeftLog(position) ? sealed.reads.recordAt(position) : undefined
  }

  /** Yields the messages of a stored record whose properties `isWanted` accepts, last first. */
  matching(stored: Buffer, isWanted: (properties: PropertyScan) => boolean): AsyncGenerator<Buffer> {
    return this.#parts.messages().matching(stored, isWanted)
  }

  /** Returns the stored record or batch at a log offset, in a buffer that later reads do not overwrite. */
  async storedAt(physicalOffset: number): Promise<Buffer | undefined> {
    const { lookup } = this.#parts
    const sorted = await this.#recordInSegmentsAt(physicalOffset)
    if (sorted) return Buffer.from(sorted)
    const head = await this.#readLog(physicalOffset, 8)
    if (head && !lookup.isHeadAt(physicalOffset, head)) return undefined
    const record = head && (await this.#readLog(physicalOffset, int32At(head, 0)))
    if (record) return lookup.isRecordAt(physicalOffset, record) ? record : undefined
    return whenLoaded(() => {
      const inMemory = lookup.recordAt(physicalOffset)
      return inMemory && Buffer.from(inMemory)
    })
  }

  /**
   * Finds the queue offset for a time, like RocketMQ's ConsumeQueue.getOffsetInQueueByTime.
   * @param boundary `LOWER`: the first message stored at that time or later, `maxOffset` when there
   *   is none; `UPPER`: the last one stored at that time or earlier, 0 when there is none
   */
  async offsetByTime(queue: ConsumeQueue, timestampMs: number, boundary: TimeBoundary): Promise<number> {
    if (boundary === 'LOWER') return this.#firstStored(queue, (storedMs) => storedMs >= timestampMs)
    const last = (await this.#firstStored(queue, (storedMs) => storedMs > timestampMs)) - 1
    const isBeforeAll = last < queue.localStart && queue.localStart < queue.maxOffset
    return isBeforeAll ? 0 : Math.max(last, 0)
  }

  /** Binary search for the first offset whose store time fulfils a condition. Store times never decrease in a queue. */
  async #firstStored(queue: ConsumeQueue, fulfils: (storedMs: number) => boolean): Promise<number> {
    const { sealedEnd } = queue
    const sorted = sealedEnd > 0 ? await this.#parts.sealed.reads.firstStored(queue, fulfils) : undefined
    if (sorted !== undefined) return Math.max(sorted, queue.localStart)
    const first = await firstIndexAsync(
      Math.max(queue.logStart, sealedEnd),
      queue.maxOffset,
      async (index) => {
        const entry = await this.#logEntry(queue, index)
        if (!entry) return index >= queue.logStart
        const storedMs = await this.storedMs(entry.physicalOffset, entry.bytes)
        return storedMs !== undefined && fulfils(storedMs)
      },
    )
    // Search again if records have moved to a segment meanwhile, because both searches may have missed them.
    if (queue.sealedEnd > sealedEnd && first <= queue.sealedEnd) return this.#firstStored(queue, fulfils)
    // Messages may have expired during the search, so clamp the result.
    return Math.min(Math.max(first, queue.logStart), queue.maxOffset)
  }

  /** Reads a range from the log files. Undefined if the range is in memory, lost, or outside the durable log. */
  async #readLog(offset: number, bytes: number): Promise<Buffer | undefined> {
    const { holes, log, reader } = this.#parts
    const isInFiles = offset >= log.minOffset && offset + bytes <= log.durableEnd && !holes.has(offset)
    if (!isInFiles || reader.inTail(offset, bytes)) return undefined
    const read = await this.#read(log.files, offset, bytes, offset)
    return reader.isDamaged(offset, bytes) ? read?.fill(0) : read
  }

  /**
   * @param logOffset shows the age of the data, which decides whether a synchronous read is tried
   * @returns undefined if the files do not have the range, or no longer
   */
  async #read(files: Files, offset: number, bytes: number, logOffset: number): Promise<Buffer | undefined> {
    if (!files.has(offset)) return undefined
    const target = Buffer.allocUnsafe(bytes)
    try {
      const count = this.#tryReadSync(files, target, offset, logOffset) ?? (await files.read(target, offset))
      return count === bytes ? target : undefined
    } catch (error) {
      if (files.has(offset)) throw error
      return undefined
    }
  }

  #tryReadSync(files: Files, target: Buffer, offset: number, logOffset: number): number | undefined {
    const { log, quick } = this.#parts
    try {
      return quick.allows(log.end - logOffset) ? quick.run(() => files.readSync(target, offset)) : undefined
    } catch {
      // Ignore the error: the asynchronous read that follows hits it again and reports it.
      return undefined
    }
  }
}

function unlessWaiting(error: unknown): undefined {
  if (!(error instanceof AwaitsRepair)) throw error
  return undefined
}
