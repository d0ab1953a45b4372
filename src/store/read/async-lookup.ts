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
import type { QuickReads } from '../files/quick-reads.ts'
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
  readonly quick: QuickReads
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

  /** @returns undefined when there is none */
  async entry(queue: ConsumeQueue, queueOffset: number): Promise<QueueEntry | undefined> {
    const entry = queueOffset < queue.sealedEnd ? undefined : await this.#logEntry(queue, queueOffset)
    // the record may have been sorted meanwhile
    return queueOffset < queue.sealedEnd ? this.#parts.sealed.entry(queue, queueOffset) : entry
  }

  /**
   * Log offset of the next record of a queue; a lower bound if it is remote.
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
    // a segment does not know the positions of a batch's deleted messages
    const skipped = this.hasLeftLog(first.physicalOffset) ? block.from - first.queueOffset : 0
    return first.physicalOffset + Math.max(skipped, 0)
  }

  async #logEntry(queue: ConsumeQueue, queueOffset: number): Promise<QueueEntry | undefined> {
    if (queueOffset < queue.logStart || queueOffset >= queue.tail.from) return queue.logEntry(queueOffset)
    const { found } = await queue.entries.search(queueOffset, (at) =>
      this.#read(queue.files, at, CQ_ENTRY_BYTES, Math.max(queue.lastRecordAt, 0)),
    )
    // a filler may have replaced the entry meanwhile
    return found && found.bytes !== FILLER_SIZE ? found : queue.logEntry(queueOffset)
  }

  /** Store time of the record at this offset of the log; undefined when the log does not have it. */
  async storedMs(physicalOffset: number, bytes = HEAD_BYTES): Promise<number | undefined> {
    const head = bytes >= HEAD_BYTES ? await this.#readLog(physicalOffset, HEAD_BYTES) : undefined
    if (head && int64At(head, 28) === physicalOffset) return storedMsIn(head)
    const sorted = await this.#sortedAt(physicalOffset)?.catch(unlessWaiting)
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

  /** Like `storedMsAt`, for reports. It estimates the time of a remote record. */
  async roughMsAt(queue: ConsumeQueue, queueOffset: number): Promise<number | undefined> {
    return this.#parts.sealed.remoteMs(queue, queueOffset) ?? this.storedMsAt(queue, queueOffset)
  }

  /** Like `MessageStore.recordAt`, but the result stays valid. */
  recordAt(physicalOffset: number): Promise<Buffer | undefined> {
    return this.#parts.messages().loadAt(physicalOffset, (at) => this.storedAt(at))
  }

  /** The message of an offset before `queue.sealedEnd`, as compaction has left it. */
  async sealedMessage(queue: ConsumeQueue, queueOffset: number): Promise<Buffer | undefined> {
    const { messages, sealed } = this.#parts
    const { records } = await sealed.reads.block(queue, queueOffset, queueOffset + 1)
    if (records.length === 0) return undefined
    await messages().load(records)
    return messages().within(records, queueOffset)
  }

  /** See `MessageStore.loadRecord`. */
  async loadRecord(physicalOffset: number, bytes: number): Promise<Buffer | undefined> {
    const { log, reader } = this.#parts
    try {
      if (physicalOffset >= log.minOffset) return await reader.read(physicalOffset, bytes)
    } catch (error) {
      if (physicalOffset >= log.minOffset) throw error
    }
    // as with the log, the caller waits when it needs the record
    return this.#parts.sealed.reads.recordAt(physicalOffset, true).catch(unlessWaiting)
  }

  /** See `RecordLookup.hasLeftLog`. */
  hasLeftLog(position: number): boolean {
    return this.#parts.lookup.hasLeftLog(position)
  }

  #sortedAt(position: number): Promise<Buffer | undefined> | undefined {
    const { lookup, sealed } = this.#parts
    return lookup.hasLeftLog(position) ? sealed.reads.recordAt(position) : undefined
  }

  /** See `MessageLookup.matching`. */
  matching(stored: Buffer, isWanted: (properties: PropertyScan) => boolean): AsyncGenerator<Buffer> {
    return this.#parts.messages().matching(stored, isWanted)
  }

  /** Like `RecordLookup.recordAt`, but the result stays valid. */
  async storedAt(physicalOffset: number): Promise<Buffer | undefined> {
    const { lookup } = this.#parts
    const sorted = await this.#sortedAt(physicalOffset)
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

  /** Store times never decrease along a queue, even if the wall clock was set back. */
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
    // records that were sorted meanwhile may have been in neither search
    if (queue.sealedEnd > sealedEnd && first <= queue.sealedEnd) return this.#firstStored(queue, fulfils)
    // messages may have expired during the search
    return Math.min(Math.max(first, queue.logStart), queue.maxOffset)
  }

  /** @returns undefined unless the range is to be read from the files of the log */
  async #readLog(offset: number, bytes: number): Promise<Buffer | undefined> {
    const { holes, log, reader } = this.#parts
    const isInFiles = offset >= log.minOffset && offset + bytes <= log.durableEnd && !holes.has(offset)
    if (!isInFiles || reader.inTail(offset, bytes)) return undefined
    const read = await this.#read(log.files, offset, bytes, offset)
    return reader.isDamaged(offset, bytes) ? read?.fill(0) : read
  }

  /**
   * @param logOffset shows how old the data is
   * @returns undefined if the files do not have the range, or no longer
   */
  async #read(files: Files, offset: number, bytes: number, logOffset: number): Promise<Buffer | undefined> {
    if (!files.has(offset)) return undefined
    const target = Buffer.allocUnsafe(bytes)
    try {
      const count = this.#readQuickly(files, target, offset, logOffset) ?? (await files.read(target, offset))
      return count === bytes ? target : undefined
    } catch (error) {
      if (files.has(offset)) throw error
      return undefined
    }
  }

  #readQuickly(files: Files, target: Buffer, offset: number, logOffset: number): number | undefined {
    const { log, quick } = this.#parts
    try {
      return quick.allows(log.end - logOffset) ? quick.run(() => files.readSync(target, offset)) : undefined
    } catch {
      // the asynchronous read meets the same error and reports it
      return undefined
    }
  }
}

function unlessWaiting(error: unknown): undefined {
  if (!(error instanceof AwaitsRepair)) throw error
  return undefined
}
