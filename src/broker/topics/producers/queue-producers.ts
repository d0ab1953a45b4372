import { clearList } from '../../../base/clear-list.ts'
import type { ProducerBatch } from '../../../protocol/message/producer-mark.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { ReplayedPart } from './mark-replay.ts'
import { type LedgerContent, ProducerLedger } from './producer-ledger.ts'
import {
  type BatchVerdict,
  checkSequence,
  type MarkedRecords,
  type ProducerState,
  stateAfter,
} from './producer-state.ts'

/** Maximum number of remembered producers whose first batch is not stored yet. */
const NEW_PRODUCERS_MAX = 1000

interface UnconfirmedRecords {
  readonly run: MarkedRecords
  /** The producer's state after these records. */
  readonly producer: ProducerState
}

interface Waiter {
  readonly endOffset: number
  readonly resolve: (isConfirmed: boolean) => void
}

/**
 * Keeps one queue's producer ledger in sync with its records. A master registers each batch that it appends, and
 * applies it once it is confirmed. Marks from an earlier process or from replication are replayed.
 */
export class QueueProducers {
  readonly queue: ConsumeQueue
  readonly #ledger: ProducerLedger
  /** The ledger includes all producer marks before this offset. */
  #next: number
  /** Producer marks before this offset must be replayed from the queue. */
  #replayEnd: number
  #unconfirmed: UnconfirmedRecords[] = []
  /** Producer states that include unconfirmed records. The last key is never deleted, as an emptied Map reallocates. */
  readonly #unconfirmedStates = new Map<number, ProducerState | undefined>()
  /** Unknown producers that have sent sequence 0. If that batch fails, their next one must not overtake it. */
  readonly #newProducers = new Set<number>()
  #waiters: Waiter[] = []
  #countsAsWaiter = false
  #isClosed = false

  /** @param next the offset before which `content` includes all producer marks */
  constructor(queue: ConsumeQueue, content: LedgerContent, next: number) {
    this.queue = queue
    this.#ledger = new ProducerLedger(content)
    this.#next = next
    this.#replayEnd = queue.maxOffset
    this.#updateWaiterCount()
  }

  /** The queue's producer state, up to the last applied producer mark. */
  get ledger(): ProducerLedger {
    this.#applyConfirmed()
    return this.#ledger
  }

  get next(): number {
    this.#applyConfirmed()
    return this.#next
  }

  /** Whether the state is complete, because no producer mark is left to replay. */
  get isKnown(): boolean {
    return this.#next >= this.#replayEnd || this.queue.isDeleted
  }

  /** Whether the replay is unfinished and the queue has confirmed records for it. */
  get canReplay(): boolean {
    return !this.isKnown && !this.#isClosed && this.#next < this.queue.maxOffset
  }

  /** Whether the state equals that of a queue without producer marks, so that it can be dropped. */
  get isEmpty(): boolean {
    const { producers, transactionalEnd } = this.ledger
    const isIdle = this.isKnown && this.#unconfirmed.length + this.#newProducers.size + producers.size === 0
    return isIdle && transactionalEnd <= this.queue.localStart
  }

  /** The last stable offset: no record before it belongs, or may belong, to an open transaction. */
  get stableEnd(): number {
    const { maxOffset, localStart } = this.queue
    const { firstOpen } = this.ledger
    // A slave can confirm part of a batch. That part is stable if the batch is not transactional.
    const isPlain = this.#unconfirmed[0]?.run.kind === 'plain'
    return Math.max(Math.min(firstOpen, isPlain ? maxOffset : this.#next, maxOffset), localStart)
  }

  /** Returns a producer's state, including its unconfirmed records. */
  latestStateOf(producerId: number): ProducerState | undefined {
    const { producers } = this.ledger
    return this.#unconfirmedStates.get(producerId) ?? producers.get(producerId)
  }

  check(batch: ProducerBatch): BatchVerdict {
    if (!this.isKnown) return { kind: 'loading' }
    const { firstSequence, producerId } = batch
    const producer = this.latestStateOf(producerId)
    if (producer) return checkSequence(producer, batch)
    if (firstSequence !== 0) return { kind: this.#newProducers.has(producerId) ? 'outOfOrder' : 'new' }
    if (this.#newProducers.size >= NEW_PRODUCERS_MAX) this.#newProducers.clear()
    this.#newProducers.add(producerId)
    return { kind: 'new' }
  }

  /** Registers records that were appended in this turn and are not confirmed yet. */
  appended(run: MarkedRecords): void {
    const producer = stateAfter(this.latestStateOf(run.producerId), run)
    this.#unconfirmedStates.set(run.producerId, producer)
    this.#unconfirmed.push({ run, producer })
  }

  /** Extends the replay to a record with a producer mark that was replicated from a master. */
  extendReplayTo(queueOffset: number): void {
    this.#applyConfirmed()
    this.#replayEnd = Math.max(this.#replayEnd, queueOffset + 1)
    this.#updateWaiterCount()
  }

  applyReplayed({ next, runs }: ReplayedPart): void {
    // Records were deleted before their replay, and may have held transaction markers and newer producer sequences.
    if (this.#next < this.queue.localStart) {
      this.#ledger.forgetBefore(this.queue.localStart)
      this.#ledger.forgetIdle(Number.POSITIVE_INFINITY)
    }
    const { decidedEnd } = this.queue
    if (this.#next < decidedEnd) this.#ledger.forgetBefore(decidedEnd)
    for (const run of runs) {
      const isCommitted = run.kind === 'transactional' && run.offset + run.count <= decidedEnd
      this.#ledger.apply(isCommitted ? { ...run, kind: 'plain' } : run)
    }
    this.#next = next
    this.#updateWaiterCount()
  }

  /** Forgets the unconfirmed batches that the log has dropped because it could not write them. */
  rolledBack(): void {
    const { nextOffset } = this.queue
    if (this.#unconfirmed.length + this.#waiters.length === 0) return
    this.#unconfirmed = this.#unconfirmed.filter(({ run }) => run.offset < nextOffset)
    this.#unconfirmedStates.clear()
    for (const { producer } of this.#unconfirmed) this.#unconfirmedStates.set(producer.producerId, producer)
    this.#resolveWaiters((endOffset) => endOffset > nextOffset, false)
  }

  /** Resolves with true when the records before an offset are confirmed, or with false if they never will be. */
  whenConfirmed(endOffset: number): Promise<boolean> {
    const { maxOffset, nextOffset } = this.queue
    if (endOffset <= maxOffset || endOffset > nextOffset || this.#isClosed)
      return Promise.resolve(endOffset <= maxOffset)
    return new Promise((resolve) => {
      this.#waiters.push({ endOffset, resolve })
      this.#updateWaiterCount()
    })
  }

  arrived(): void {
    if (this.#waiters.length > 0) this.#resolveWaiters((endOffset) => endOffset <= this.queue.maxOffset, true)
  }

  forgetNewProducers(): void {
    this.#newProducers.clear()
  }

  /** Resolves all pending `whenConfirmed` calls with false. */
  close(): void {
    this.#isClosed = true
    this.#resolveWaiters(() => true, false)
  }

  /** Applies the records that have been confirmed meanwhile to the ledger. */
  #applyConfirmed(): void {
    if (!this.isKnown) return
    const { maxOffset } = this.queue
    let count = 0
    for (const { producer, run } of this.#unconfirmed) {
      if (run.offset + run.count > maxOffset) break
      this.#ledger.apply(run)
      this.#newProducers.delete(run.producerId)
      if (this.#unconfirmedStates.get(run.producerId) === producer) this.#dropUnconfirmedState(run.producerId)
      count++
    }
    if (count === this.#unconfirmed.length) clearList(this.#unconfirmed)
    else if (count > 0) this.#unconfirmed.splice(0, count)
    this.#next = Math.min(this.#unconfirmed[0]?.run.offset ?? maxOffset, maxOffset)
  }

  #dropUnconfirmedState(producerId: number): void {
    if (this.#unconfirmedStates.size > 1) this.#unconfirmedStates.delete(producerId)
    else this.#unconfirmedStates.set(producerId, undefined)
  }

  #resolveWaiters(isMeant: (endOffset: number) => boolean, isConfirmed: boolean): void {
    for (const { endOffset, resolve } of this.#waiters) if (isMeant(endOffset)) resolve(isConfirmed)
    this.#waiters = this.#waiters.filter(({ endOffset }) => !isMeant(endOffset))
    this.#updateWaiterCount()
  }

  /** Counts as a waiter of the queue while needed, because the store reports arrivals only for queues with waiters. */
  #updateWaiterCount(): void {
    const isFollowing = !this.#isClosed && (!this.isKnown || this.#waiters.length > 0)
    if (isFollowing !== this.#countsAsWaiter) this.queue.waiterCount += isFollowing ? 1 : -1
    this.#countsAsWaiter = isFollowing
  }
}
