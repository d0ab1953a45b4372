import { type RecordScan, recordsIn } from '../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { positionOf } from '../../../store/consume-queue/queue-entry.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { TimeBoundary } from '../../../store/read/async-lookup.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { ReadRequest, ReadStatus } from '../../../store/read/read-request.ts'
import type { DeletedLetters } from './deleted-letters.ts'
import { whenReadable } from './held-reads.ts'
import type { LoadedBlocks } from './loaded-blocks.ts'
import {
  askSource,
  loadBlock,
  type QueueSource,
  type RetentionScope,
  type SourceRange,
} from './queue-source.ts'
import type { RemoteLoads } from './remote-loads.ts'

const NO_RECORDS = Buffer.alloc(0)

// Re-exported, so that gateways need not import the store.
export type { ConsumeQueue }

/** The retention that a view applies. `all` includes every record that a reader of either scope gets. */
export type ViewScope = RetentionScope | 'all'

/**
 * What a reader sees of Kafka transactions, whose records are in the queue before their commit.
 * - `committed`: records before the first open transaction, without markers and aborted records.
 * - `stable`: the same range with markers and aborted records, for readers that drop them themselves.
 * - `uncommitted`: all records.
 */
export type Isolation = 'committed' | 'stable' | 'uncommitted'

/** What a view needs to know about Kafka transactions. `Producers` implements and documents it. */
export interface TransactionResults {
  readonly isUnused: boolean
  isKnown(queue: ConsumeQueue): boolean
  whenKnown(queue: ConsumeQueue): Promise<void>
  stableEnd(queue: ConsumeQueue): number
  afterSkipped(queue: ConsumeQueue, offset: number): number
  withoutSkipped(queue: ConsumeQueue, request: ReadRequest): ReadRequest
  visibilityOf(source: Buffer, at: number): 'shown' | 'skipped' | 'undecided'
}

/** What all views of a broker share. */
export interface ViewParts {
  readonly store: MessageStore
  readonly transactions: TransactionResults
  /** Each queue's start offset for readers to whom the topic's own retention applies. */
  readonly topicStarts: { of(queue: TopicQueue): number }
  readonly deletedLetters: DeletedLetters
  /** Whether a topic's retention and start offsets apply to all readers, whatever their protocol. */
  readonly hasOneScope: (topic: string) => boolean
  /** The sources that each scope reads, oldest records first. The local log follows the last source. */
  readonly sources: Readonly<Record<RetentionScope, readonly QueueSource[]>>
  readonly blocks: LoadedBlocks
  readonly remoteLoads: RemoteLoads
}

/**
 * A queue as one kind of reader sees it: the records of its sources, and then those of the local log. A view has no
 * state, so it stays current. Bounds and lags never wait for a source. Methods that wait for one reject with MqError
 * busy if it fails. All members can throw the disk's error.
 */
export class QueueView {
  readonly queue: ConsumeQueue
  readonly #parts: ViewParts
  readonly #askedScope: ViewScope
  readonly #isolation: Isolation

  constructor(parts: ViewParts, queue: ConsumeQueue, scope: ViewScope, isolation: Isolation) {
    this.queue = queue
    this.#parts = parts
    this.#askedScope = scope
    this.#isolation = isolation
  }

  #scope(): ViewScope {
    const asked = this.#askedScope
    return asked === 'topic' || this.#parts.hasOneScope(this.queue.topic) ? 'topic' : asked
  }

  /** First offset that can be read. */
  get start(): number {
    const { sources } = this.#parts
    if (this.#scope() === 'log') return this.#firstOffsetOf(sources.log)
    const topicStart = this.#fromTopicStart(this.#firstOffsetOf(sources.topic))
    return this.#scope() === 'topic' ? topicStart : Math.min(topicStart, this.#firstOffsetOf(sources.log))
  }

  /** Offset before which reads end. */
  get end(): number {
    return this.#isolation === 'uncommitted' ? this.queue.maxOffset : this.stableEnd
  }

  /** Offset before which each transaction has ended. */
  get stableEnd(): number {
    const end = this.#parts.transactions.stableEnd(this.queue)
    // Retention may have deleted the first records of an open transaction, so never end before the start.
    return end < this.queue.maxOffset && this.#scope() === 'topic' ? this.#fromTopicStart(end) : end
  }

  /** False after startup until the queue's transaction state is replayed. Until then, `end` is too low. */
  get isReady(): boolean {
    return this.#isolation === 'uncommitted' || this.#parts.transactions.isKnown(this.queue)
  }

  /** Resolves when `isReady` is true, when the broker stops, or if the queue is unreadable. */
  whenReady(): Promise<void> {
    return this.#parts.transactions.whenKnown(this.queue)
  }

  /** Whether an offset is in the segments or the log, whose records have queue entries and index keys. */
  isLocal(offset: number): boolean {
    return offset >= this.queue.localStart
  }

  /** Whether the next record from an offset on is in a segment that only object storage has. */
  isRemote(offset: number): boolean {
    return this.#parts.store.sealed.remoteRun(this.queue, offset) !== undefined && this.isLocal(offset)
  }

  /** Starts a load if this offset is only in object storage. @returns whether the reader must wait for that load */
  loadRemote(offset: number): boolean {
    return this.isRemote(offset) && offset >= this.start && this.#parts.remoteLoads.begin(this.queue, offset)
  }

  /** Whether the load that `loadRemote` has requested for this offset is still pending. */
  awaitsRemote(offset: number): boolean {
    return this.#parts.remoteLoads.has(this.queue, offset)
  }

  /** Whether `committed` isolation would skip this record, which a read with another isolation has returned. */
  isSkipped({ at, buffer }: RecordScan): boolean {
    return this.#parts.transactions.visibilityOf(buffer, at) === 'skipped'
  }

  /** Returns where a consumer continues: past deleted records, and past trailing markers and aborted records. */
  next(from = 0): number {
    return this.#parts.transactions.afterSkipped(this.queue, Math.max(from, this.start))
  }

  /** Number of offsets that a consumer has not read, including those behind an open transaction. */
  lag(from = 0): number {
    return Math.max(this.queue.maxOffset - this.next(from), 0)
  }

  /** Number of unread offsets that can be read now, which excludes those behind an open transaction. */
  available(from = 0): number {
    return Math.max(this.end - this.next(from), 0)
  }

  /** Number of offsets from `from` on whose dead letters were deleted one by one. */
  deletedCount(from = 0): number {
    return this.#parts.deletedLetters.countFrom(this.queue, Math.max(from, this.start))
  }

  /**
   * Reads from one source, or from the local log. After the status `loading`, call `into.load` at once, and then
   * read again from `into.nextBeginOffset`.
   * @param end at most the `maxOffset` of the queue. Default: that of the view
   */
  read(request: ReadRequest, into: MessageReader, end?: number): ReadStatus {
    const { deletedLetters, sources, store, transactions } = this.#parts
    if (store.copyRule?.holdsReads) return this.#readWhenUnblocked(request, into)
    const gap = deletedLetters.rangeFrom(this.queue, request.queueOffset)
    if (gap) return this.#readAround(gap, request, into, end ?? this.end)
    // Fast path: most pulls and pops see the queue exactly as the store has it.
    const isPlain = this.#scope() === 'log' && sources.log.length === 0 && transactions.isUnused
    return isPlain ? into.read(this.queue, request, end) : this.#read(request, into, end ?? this.end)
  }

  #readWhenUnblocked(request: ReadRequest, into: MessageReader): ReadStatus {
    return into.readBlock(() => whenReadable(this.#parts.store), request, this)
  }

  /** Reads the records before a range of deleted ones, or skips that range. */
  #readAround(
    gap: { from: number; end: number },
    request: ReadRequest,
    into: MessageReader,
    end: number,
  ): ReadStatus {
    const [{ queueOffset }, { start }] = [request, this]
    if (queueOffset < start || queueOffset >= end) return this.#read(request, into, end)
    if (queueOffset >= gap.from)
      return into.readBlock({ records: NO_RECORDS, next: gap.end }, request, { start, end })
    const status = this.#read(request, into, Math.min(gap.from, end))
    into.maxOffset = end
    return status
  }

  #read(request: ReadRequest, into: MessageReader, end: number): ReadStatus {
    const { queue, start } = this
    const { queueOffset } = request
    const range = queueOffset >= start && queueOffset < end ? this.#sourceRangeFrom(queueOffset) : undefined
    if (range) return this.#readSource(range, request, into, end)
    const { transactions } = this.#parts
    const wanted = this.#isolation === 'committed' ? transactions.withoutSkipped(queue, request) : request
    return into.read(queue, wanted, end, start)
  }

  /** Returns the record at an offset, whatever the isolation. Undefined if there is none. */
  async recordAt(offset: number): Promise<Buffer | undefined> {
    if (offset < this.start) return undefined
    const range = this.#sourceRangeFrom(offset)
    if (range) {
      const { records } = await loadBlock(this.queue, { ...range, end: offset + 1 })
      return records.length > 0 ? records : undefined
    }
    const { search } = this.#parts.store
    if (offset < this.queue.sealedEnd) return search.sealedMessage(this.queue, offset)
    const entry = await search.entry(this.queue, offset)
    const record = entry && (await search.recordAt(positionOf(entry, offset)))
    // The record may have moved from the log to a source meanwhile, so try again.
    return record || this.isLocal(offset) ? record : this.recordAt(offset)
  }

  /** Store time of the first record from an offset on. Undefined if there is none. */
  async storedMsFrom(offset = 0): Promise<number | undefined> {
    const from = Math.max(offset, this.start)
    const range = this.#sourceRangeFrom(from)
    if (!range) return this.#parts.store.search.storedMsAt(this.queue, from)
    const { next, records } = await loadBlock(this.queue, range)
    const [first] = recordsIn(records)
    return first ? first.storeTimestampMs : this.storedMsFrom(next)
  }

  /** Store time of the first record from an offset on, for reports. Only an estimate for a record in the bucket. */
  estimatedStoredMsFrom(offset = 0): Promise<number | undefined> {
    const from = Math.max(offset, this.start)
    return this.#sourceRangeFrom(from)
      ? this.storedMsFrom(from)
      : this.#parts.store.search.estimatedStoredMsAt(this.queue, from)
  }

  /** Finds the offset for a time that a client has asked for, like `AsyncLookup.offsetByTime` but also in sources. */
  async offsetAt(askedMs: number, boundary: TimeBoundary = 'LOWER'): Promise<number> {
    const { search, time } = this.#parts.store
    const timeMs = time.toStoreTimeMs(askedMs)
    if (boundary === 'LOWER') return this.#firstSince(timeMs)
    if (this.start === this.queue.localStart) return search.offsetByTime(this.queue, timeMs, boundary)
    const later = await this.#firstSince(Math.floor(timeMs) + 1)
    return later > this.start ? later - 1 : 0
  }

  /** Advances an offset past damaged records of a source. Other gaps in a source do not count as lost messages. */
  async afterDamage(offset: number): Promise<number> {
    const range = this.#sourceRangeFrom(Math.max(offset, this.start))
    if (!range) return offset
    return askSource(this.queue, async () => range.source.afterDamage?.(this.queue, range) ?? offset)
  }

  #firstOffsetOf(sources: readonly QueueSource[]): number {
    let first = this.queue.localStart
    for (const source of sources) first = Math.min(first, source.startOf(this.queue) ?? first)
    return first
  }

  #fromTopicStart(offset: number): number {
    return Math.min(Math.max(offset, this.#parts.topicStarts.of(this.queue)), this.queue.maxOffset)
  }

  /** Finds the last source that has an offset. Undefined if it is local, or before all sources. */
  #sourceRangeFrom(from: number): SourceRange | undefined {
    let end = this.queue.localStart
    if (from >= end) return undefined
    for (const source of this.#parts.sources[this.#scope() === 'log' ? 'log' : 'topic'].toReversed()) {
      const start = source.startOf(this.queue) ?? end
      if (start <= from) return { source, from, end }
      end = Math.min(end, start)
    }
    return undefined
  }

  #readSource(range: SourceRange, request: ReadRequest, into: MessageReader, end: number): ReadStatus {
    const { queue, start } = this
    const { blocks } = this.#parts
    const block = blocks.find(queue, range)
    const status = into.readBlock(block ?? (() => blocks.load(queue, range)), request, { start, end })
    if (block && into.nextBeginOffset >= block.next) blocks.delete(block)
    return status
  }

  async #firstSince(timeMs: number): Promise<number> {
    const { queue, start } = this
    const { localStart } = queue
    if (timeMs === 0 && start < localStart) return start
    for (let range = this.#sourceRangeFrom(start); range; range = this.#sourceRangeFrom(range.end)) {
      const { end, from, source } = range
      const offset = await askSource(queue, () => source.offsetAt(queue, timeMs))
      if (offset !== undefined && offset < end) return Math.max(offset, from)
    }
    const offset = await this.#parts.store.search.offsetByTime(queue, timeMs, 'LOWER')
    // Search again if records have moved from the log to a source meanwhile, because both searches missed them.
    return queue.localStart === localStart ? Math.max(offset, start) : this.#firstSince(timeMs)
  }
}
