import { empty } from '../../../base/empty.ts'
import type { ProducerBatch } from '../../../protocol/message/producer-mark.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { ReplayedPart } from './mark-replay.ts'
import { type LedgerContent, ProducerLedger } from './producer-ledger.ts'
import { type BatchVerdict, judge, type MarkedRun, type ProducerState, stateAfter } from './producer-state.ts'

/** Maximum number of remembered producers whose first batch is not stored yet. */
const BEGINNERS_MAX = 1000

interface Unconfirmed {
  readonly run: MarkedRun
  /** The producer after the run. */
  readonly producer: ProducerState
}

interface Waiter {
  readonly endOffset: number
  readonly resolve: (isConfirmed: boolean) => void
}

/**
 * Keeps the ledger of one queue in step with its records. A master notes each batch that it appends, and the
 * ledger takes it when it is confirmed. Other marks, of an earlier process or of a master, are replayed.
 */
export class QueueProducers {
  readonly queue: ConsumeQueue
  readonly #ledger: ProducerLedger
  /** The ledger has all marks before this offset. */
  #next: number
  /** Marks before this offset must be replayed. */
  #replayEnd: number
  #unconfirmed: Unconfirmed[] = []
  /** The producers that have unconfirmed records, as they are after these. The last key stays, because a map that becomes empty gets new memory. */
  readonly #ahead = new Map<number, ProducerState | undefined>()
  /** Unknown producers that have sent sequence 0. If that batch fails, their next one must not overtake it. */
  readonly #beginners = new Set<number>()
  #waiters: Waiter[] = []
  #isFollowing = false
  #isClosed = false

  /** @param next offset up to which `content` has the marks */
  constructor(queue: ConsumeQueue, content: LedgerContent, next: number) {
    this.queue = queue
    this.#ledger = new ProducerLedger(content)
    this.#next = next
    this.#replayEnd = queue.maxOffset
    this.#follow()
  }

  /** The state at `next`. */
  get ledger(): ProducerLedger {
    this.#settle()
    return this.#ledger
  }

  get next(): number {
    this.#settle()
    return this.#next
  }

  /** Whether no mark has to be replayed. */
  get isKnown(): boolean {
    return this.#next >= this.#replayEnd || this.queue.isDeleted
  }

  /** Whether records are there for the replay. */
  get canReplay(): boolean {
    return !this.isKnown && !this.#isClosed && this.#next < this.queue.maxOffset
  }

  /** Whether it knows nothing that a queue without marks would not. */
  get isEmpty(): boolean {
    const { producers, transactionalEnd } = this.ledger
    const isIdle = this.isKnown && this.#unconfirmed.length + this.#beginners.size + producers.size === 0
    return isIdle && transactionalEnd <= this.queue.localStart
  }

  /** Offset before which no record belongs to an open transaction, or may do so. */
  get stableEnd(): number {
    const { maxOffset, localStart } = this.queue
    const { firstOpen } = this.ledger
    // a slave can confirm a part of a batch
    const isPlain = this.#unconfirmed[0]?.run.kind === 'plain'
    return Math.max(Math.min(firstOpen, isPlain ? maxOffset : this.#next, maxOffset), localStart)
  }

  /** The producer with its unconfirmed records. */
  latest(producerId: number): ProducerState | undefined {
    const { producers } = this.ledger
    return this.#ahead.get(producerId) ?? producers.get(producerId)
  }

  check(batch: ProducerBatch): BatchVerdict {
    if (!this.isKnown) return { kind: 'loading' }
    const { firstSequence, producerId } = batch
    const producer = this.latest(producerId)
    if (producer) return judge(producer, batch)
    if (firstSequence !== 0) return { kind: this.#beginners.has(producerId) ? 'outOfOrder' : 'new' }
    if (this.#beginners.size >= BEGINNERS_MAX) this.#beginners.clear()
    this.#beginners.add(producerId)
    return { kind: 'new' }
  }

  /** Notes records that were appended in this turn. */
  appended(run: MarkedRun): void {
    const producer = stateAfter(this.latest(run.producerId), run)
    this.#ahead.set(run.producerId, producer)
    this.#unconfirmed.push({ run, producer })
  }

  /** Notes that the record of a master at this offset has a mark. */
  copied(queueOffset: number): void {
    this.#settle()
    this.#replayEnd = Math.max(this.#replayEnd, queueOffset + 1)
    this.#follow()
  }

  replayed({ next, runs }: ReplayedPart): void {
    // deleted records may have had markers, and newer sequences of any producer
    if (this.#next < this.queue.localStart) {
      this.#ledger.forgetBefore(this.queue.localStart)
      this.#ledger.forgetSilent(Number.POSITIVE_INFINITY)
    }
    const { decidedEnd } = this.queue
    if (this.#next < decidedEnd) this.#ledger.forgetBefore(decidedEnd)
    for (const run of runs) {
      const isCommitted = run.kind === 'transactional' && run.offset + run.count <= decidedEnd
      this.#ledger.apply(isCommitted ? { ...run, kind: 'plain' } : run)
    }
    this.#next = next
    this.#follow()
  }

  /** Called after the log has dropped the records that it could not write. These are whole batches. */
  rolledBack(): void {
    const { nextOffset } = this.queue
    if (this.#unconfirmed.length + this.#waiters.length === 0) return
    this.#unconfirmed = this.#unconfirmed.filter(({ run }) => run.offset < nextOffset)
    this.#ahead.clear()
    for (const { producer } of this.#unconfirmed) this.#ahead.set(producer.producerId, producer)
    this.#release((endOffset) => endOffset > nextOffset, false)
  }

  /** Resolves when the queue has confirmed the records before an offset; with false if it never will. */
  whenConfirmed(endOffset: number): Promise<boolean> {
    const { maxOffset, nextOffset } = this.queue
    if (endOffset <= maxOffset || endOffset > nextOffset || this.#isClosed)
      return Promise.resolve(endOffset <= maxOffset)
    return new Promise((resolve) => {
      this.#waiters.push({ endOffset, resolve })
      this.#follow()
    })
  }

  arrived(): void {
    if (this.#waiters.length > 0) this.#release((endOffset) => endOffset <= this.queue.maxOffset, true)
  }

  forgetBeginners(): void {
    this.#beginners.clear()
  }

  /** Ends all waiting. */
  close(): void {
    this.#isClosed = true
    this.#release(() => true, false)
  }

  /** Moves confirmed runs to the ledger. */
  #settle(): void {
    if (!this.isKnown) return
    const { maxOffset } = this.queue
    let count = 0
    for (const { producer, run } of this.#unconfirmed) {
      if (run.offset + run.count > maxOffset) break
      this.#ledger.apply(run)
      this.#beginners.delete(run.producerId)
      if (this.#ahead.get(run.producerId) === producer) this.#caughtUp(run.producerId)
      count++
    }
    if (count === this.#unconfirmed.length) empty(this.#unconfirmed)
    else if (count > 0) this.#unconfirmed.splice(0, count)
    this.#next = Math.min(this.#unconfirmed[0]?.run.offset ?? maxOffset, maxOffset)
  }

  #caughtUp(producerId: number): void {
    if (this.#ahead.size > 1) this.#ahead.delete(producerId)
    else this.#ahead.set(producerId, undefined)
  }

  #release(isMeant: (endOffset: number) => boolean, isConfirmed: boolean): void {
    for (const { endOffset, resolve } of this.#waiters) if (isMeant(endOffset)) resolve(isConfirmed)
    this.#waiters = this.#waiters.filter(({ endOffset }) => !isMeant(endOffset))
    this.#follow()
  }

  /** The store reports arrivals only for queues in which somebody waits. */
  #follow(): void {
    const isFollowing = !this.#isClosed && (!this.isKnown || this.#waiters.length > 0)
    if (isFollowing !== this.#isFollowing) this.queue.waiterCount += isFollowing ? 1 : -1
    this.#isFollowing = isFollowing
  }
}
