import { MqError } from '../../../base/errors.ts'
import type { HeapEstimators } from '../../../base/heap-budget.ts'
import type { Disk } from '../../../base/host.ts'
import { unlessRemote } from '../../../base/not-loaded.ts'
import type { RecordKind } from '../../../protocol/body/record-kind.ts'
import {
  markerProperties,
  type ProducerBatch,
  sequenceAfter,
  type TransactionMarker,
} from '../../../protocol/message/producer-mark.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import { MessageDraft } from '../../../store/append/message-draft.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { positionOf } from '../../../store/consume-queue/queue-entry.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { ReadRequest } from '../../../store/read/read-request.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import { appendOutcome } from '../message/append-promise.ts'
import type { AbortedRange } from './aborted-ranges.ts'
import { CommittedFilter } from './committed-filter.ts'
import { MarkReader } from './mark-reader.ts'
import { ProducerQueues, type ProducerQueuesParts } from './producer-queues.ts'
import type { BatchVerdict, OpenTransactionRange, ProducerState } from './producer-state.ts'
import type { ProducerTable } from './producer-table.ts'
import { replayRestoredMarks } from './restored-marks.ts'

/** A transaction that has records in a queue, and no marker there yet. */
export interface OpenTransaction extends TopicQueue, OpenTransactionRange {
  readonly producerId: number
  readonly epoch: number
}

export interface TransactionOwner {
  readonly producerId: number
  /** The transactional id: the name that the producer keeps when it restarts. */
  readonly id: string
  readonly timeoutMs: number
}

/**
 * The state of idempotent and transactional Kafka producers in each queue (docs/kafka/records.md#idempotence). It is derived
 * from the producer marks of the records, so a queue without marks has no state.
 */
export class Producers implements BrokerFeature {
  readonly tables: readonly ProducerTable[]
  readonly estimates: HeapEstimators = { producers: () => this.#queues.memoryBytes }
  /** Lists the producers that have an open transaction. Set by the protocol that coordinates them. */
  transactionOwners: () => readonly TransactionOwner[] = () => []
  readonly #disk: Disk
  readonly #store: MessageStore
  readonly #queues: ProducerQueues
  readonly #storeHost: Buffer
  #markReader: MarkReader | undefined

  constructor(parts: ProducerQueuesParts & { readonly disk: Disk; readonly storeHost: Buffer }) {
    this.#store = parts.store
    this.#storeHost = parts.storeHost
    this.#queues = new ProducerQueues(parts)
    this.#disk = parts.disk
    this.tables = [this.table]
  }

  get table(): ProducerTable {
    return this.#queues.table
  }

  /** The listener for producer marks that the store finds, and for writes that the store rolls back. */
  get marks(): Pick<ProducerQueues, 'marked' | 'rolledBack'> {
    return this.#queues
  }

  opened(): void {
    replayRestoredMarks(this.#disk, this.#store)
    this.#queues.open()
  }

  close(): void {
    this.#queues.close()
  }

  /**
   * Whether the producer marks of a queue (default: all queues) have been replayed. Until then `check` refuses batches,
   * `stableEnd` is too low, and the lists are incomplete.
   */
  isKnown(queue?: ConsumeQueue): boolean {
    if (queue) return this.#queues.find(queue)?.isKnown ?? true
    return this.#queues.isRestored && this.#queues.all.every(({ isKnown }) => isKnown)
  }

  /** Resolves when `isKnown` is true, or when the broker stops. It does not wait for unreadable queues. */
  whenKnown(queue?: ConsumeQueue): Promise<void> {
    return this.#queues.whenReplayed(queue)
  }

  /** Whether no queue has producer marks. */
  get isUnused(): boolean {
    return this.table.size === 0
  }

  /** Checks a batch's sequence and epoch. The caller must then append and register its records without yielding. */
  check(queue: ConsumeQueue, batch: ProducerBatch): BatchVerdict {
    return this.#queues.require(queue).check(batch)
  }

  /**
   * Registers the just appended records of a batch: those from `offset` to the queue's end, possibly none. If their
   * write fails, they are forgotten again.
   * @param storedCount records of the batch that were left out, after the verdict `rest`
   */
  recordAppend(queue: ConsumeQueue, batch: ProducerBatch, offset: number, storedCount = 0): void {
    const count = queue.nextOffset - offset
    if (count <= 0) return
    this.#queues.require(queue).appended({
      kind: batch.isTransactional ? 'transactional' : 'plain',
      producerId: batch.producerId,
      epoch: batch.epoch,
      sequence: sequenceAfter(batch.firstSequence, storedCount),
      offset,
      count,
      restCount: batch.count - storedCount - count,
      storedMs: this.#store.nextStoreTimestampMs,
    })
  }

  /** Returns the outcome for a duplicate batch, once the records before `endOffset` are confirmed or dropped. */
  async whenConfirmed(queue: ConsumeQueue, endOffset: number): Promise<AppendOutcome> {
    if (!(await this.#queues.find(queue)?.whenConfirmed(endOffset))) return 'notWritable'
    const copiedEnd = this.#store.copyRule?.copiedEnd?.()
    if (copiedEnd === undefined) return 'stored'
    // A master also confirms records that its slaves have not replicated in time, so check the replication.
    const entry = unlessRemote(() => queue.entrySync(endOffset - 1))
    return entry && entry.physicalOffset + entry.bytes > copiedEnd ? 'replicaTimeout' : 'stored'
  }

  /**
   * Ends a transaction by appending a marker to each queue, in this turn if the queue's state is loaded. A higher epoch
   * fences older ones. Deleted queues, and queues that know a higher epoch, get no marker. The call may be repeated. A
   * full disk accepts markers while it has any space.
   * @returns `stored`, or the outcome of a marker that was not stored
   */
  async writeMarkers(queues: Iterable<TopicQueue>, marker: TransactionMarker): Promise<AppendOutcome> {
    const existing = [...queues].flatMap(
      ({ queueId, topic }) => this.#store.queues.existing(topic, queueId) ?? [],
    )
    const outcomes = await Promise.all(existing.map((queue) => this.#writeMarker(queue, marker)))
    return (
      outcomes.find((each) => each === 'notWritable') ??
      outcomes.find((each) => each !== 'stored') ??
      'stored'
    )
  }

  /** The open transactions of all queues, as far as their records are confirmed. */
  openTransactions(): OpenTransaction[] {
    return this.#queues.all.flatMap(({ ledger, queue: { queueId, topic } }) =>
      ledger.withOpenTransaction.flatMap(({ epoch, open, producerId }) =>
        open ? [{ topic, queueId, producerId, epoch, ...open }] : [],
      ),
    )
  }

  /** The producers that a queue knows from its confirmed records. */
  producersOf(queue: ConsumeQueue): ProducerState[] {
    return [...(this.#queues.find(queue)?.ledger.producers.values() ?? [])]
  }

  /** Kafka's last stable offset: each transaction with a record before it has ended. At most `maxOffset`. */
  stableEnd(queue: ConsumeQueue): number {
    const { damage, segments } = this.#store
    const end = this.#queues.find(queue)?.stableEnd ?? queue.maxOffset
    // Stop at runs sorted during an open transaction: a replica still copying segments may lack their markers.
    return damage.sorted.isIncomplete ? Math.min(end, segments.undecidedOf(queue)[0]?.from ?? end) : end
  }

  /** The aborted transactions that overlap `[from, end)`, in the order of their markers. */
  abortedIn(queue: ConsumeQueue, from: number, end: number): AbortedRange[] {
    return this.#queues.find(queue)?.ledger.aborted.within(from, end) ?? []
  }

  /** Whether a producer's transactional record is aborted. The offset must be in `[decidedEnd, stableEnd)`. */
  isAborted(queue: ConsumeQueue, producerId: number, queueOffset: number): boolean {
    return this.#queues.find(queue)?.ledger.aborted.has(producerId, queueOffset) ?? false
  }

  /** Whether all transactions with records before a queue offset have ended. */
  isDecided(queue: ConsumeQueue, end: number): boolean {
    return end <= this.stableEnd(queue)
  }

  /** Decides whether a record is kept in segments. Transaction markers and aborted records are dropped. */
  transactionOutcomeOf(
    queue: ConsumeQueue,
    { at, buffer, queueOffset }: RecordScan,
  ): 'kept' | 'dropped' | 'undecided' {
    if (queueOffset < queue.decidedEnd) return 'kept'
    if (queueOffset >= this.stableEnd(queue)) return 'undecided'
    const { mark } = this.#marks
    if (!this.#marks.read(buffer, at) || mark.kind === 'plain') return 'kept'
    return mark.isMarker || this.isAborted(queue, mark.producerId, queueOffset) ? 'dropped' : 'kept'
  }

  /** Returns a read request that also leaves out transaction markers and aborted records. */
  withoutSkipped(queue: ConsumeQueue, request: ReadRequest): ReadRequest {
    const ledger = this.#queues.find(queue)?.ledger
    if (!ledger || request.queueOffset >= ledger.transactionalEnd) return request
    const filter = new CommittedFilter(request, ledger.aborted, this.#marks)
    return { ...request, filter, budget: filter }
  }

  /** Advances a consumer's offset past transaction markers and aborted records, if no message lies between them. */
  afterSkipped(queue: ConsumeQueue, offset: number): number {
    const state = this.#queues.find(queue)
    if (!state || offset < state.ledger.shownEnd) return offset
    return Math.max(offset, Math.min(state.ledger.transactionalEnd, state.stableEnd))
  }

  /** Classifies a valid record by its own transaction's outcome. An earlier open transaction may still hide it. */
  kindOf(bytes: Buffer): RecordKind {
    const visibility = this.visibilityOf(bytes, 0)
    if (visibility === 'shown') return 'message'
    const { mark, record } = this.#marks
    if (mark.isMarker) return mark.kind === 'commit' ? 'commitMarker' : 'abortMarker'
    if (visibility === 'skipped') return 'aborted'
    const queue = this.#store.queues.existing(record.topic, record.queueId)
    const state = queue && this.#queues.find(queue)
    const open = state?.ledger.producers.get(mark.producerId)?.open
    return record.queueOffset < (open?.firstOffset ?? state?.next ?? 0) ? 'message' : 'open'
  }

  /** Whether a valid record is a transaction marker, or belongs to an uncommitted transaction. */
  isHidden(bytes: Buffer): boolean {
    return this.kindOf(bytes) !== 'message'
  }

  /** Whether a `committed` view returns the valid record at `at`, skips it, or stops before it for now. */
  visibilityOf(source: Buffer, at: number): 'shown' | 'skipped' | 'undecided' {
    const marks = this.#marks
    if (!marks.read(source, at) || marks.mark.kind === 'plain') return 'shown'
    if (marks.mark.isMarker) return 'skipped'
    const { physicalOffset, queueId, queueOffset, topic } = marks.record
    const queue = this.#store.queues.existing(topic, queueId)
    const entry = queue?.entrySync(queueOffset)
    // The record's topic was deleted, and the result of its transaction was forgotten with it.
    if (!queue || !entry || positionOf(entry, queueOffset) !== physicalOffset) return 'skipped'
    if (this.isAborted(queue, marks.mark.producerId, queueOffset)) return 'skipped'
    return queueOffset < this.stableEnd(queue) ? 'shown' : 'undecided'
  }

  /** Log offset of the first record that retention must keep for an open transaction or a replay; else infinite. */
  retainFrom(): number {
    if (this.#queues.isRestoring) return 0
    let from = Number.POSITIVE_INFINITY
    for (const { queue, stableEnd } of this.#queues.all)
      from = Math.min(
        from,
        this.#store.sealed.remoteRun(queue, stableEnd)?.firstPosition ??
          queue.entrySync(stableEnd)?.physicalOffset ??
          from,
      )
    return from
  }

  /** Rereads the producer marks of runs sorted during an open transaction, after runs were copied from a replica. */
  replayUndecided(): void {
    this.#queues.replayUndecided()
  }

  /** Saves the producer state of the records before a log offset. False if a store checkpoint is needed first. */
  saveBefore(logEnd: number): Promise<boolean> {
    return this.#queues.saveBefore(logEnd)
  }

  get #marks(): MarkReader {
    this.#markReader ??= new MarkReader()
    return this.#markReader
  }

  async #writeMarker(queue: ConsumeQueue, marker: TransactionMarker): Promise<AppendOutcome> {
    if (!this.isKnown(queue)) await this.whenKnown(queue)
    if (queue.isDeleted) return 'stored'
    const state = this.#queues.require(queue)
    if (!state.isKnown) return 'notWritable'
    const { epoch, isCommit, producerId } = marker
    if (epoch < (state.latestStateOf(producerId)?.epoch ?? 0)) return 'stored'
    const draft = this.#draftOf(queue, marker)
    try {
      return await appendOutcome((waiter) => {
        this.#store.append(draft, waiter, 0, 'ending')
        const { queueOffset: offset, storeTimestampMs: storedMs } = draft
        const kind = isCommit ? 'commit' : 'abort'
        state.appended({ kind, producerId, epoch, sequence: 0, offset, count: 1, restCount: 0, storedMs })
      })
    } catch (error) {
      if (error instanceof MqError) return 'notWritable'
      throw error
    }
  }

  #draftOf(queue: ConsumeQueue, marker: TransactionMarker): MessageDraft {
    const draft = new MessageDraft()
    draft.queue = queue
    draft.topic = this.#store.topic(queue.topic).topicBytes
    draft.bornTimestampMs = this.#store.clock.nowMs()
    draft.bornHost = this.#storeHost
    draft.storeHost = draft.bornHost
    draft.isMarker = true
    draft.properties = markerProperties(marker)
    draft.propertiesEnd = draft.properties.length
    return draft
  }
}
