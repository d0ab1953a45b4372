import { AbortedRanges } from './aborted-ranges.ts'
import { type MarkedRecords, type ProducerState, stateAfter } from './producer-state.ts'

/** Maximum number of producers of one queue. Beyond it, the one that has been silent longest is forgotten. */
export const QUEUE_PRODUCERS_MAX = 10_000

/** The producer and transaction state that follows from a queue's producer marks up to some offset. */
export interface LedgerContent {
  /** The producers by id, the longest idle one first. */
  readonly producers: ReadonlyMap<number, ProducerState>
  readonly aborted: AbortedRanges
  /** Offset after the last transactional record or marker. */
  readonly transactionalEnd: number
  /** From this offset to `transactionalEnd` there are only markers, and records of aborted or open transactions. */
  readonly shownEnd: number
}

export function emptyLedger(): LedgerContent {
  return { producers: new Map(), aborted: new AbortedRanges(), transactionalEnd: 0, shownEnd: 0 }
}

/** The producers and transactions of one queue, derived from its confirmed records. It uses no clock or I/O. */
export class ProducerLedger implements LedgerContent {
  readonly producers: Map<number, ProducerState>
  aborted: AbortedRanges
  transactionalEnd: number
  shownEnd: number
  /** First offset of the oldest open transaction; infinite without one. */
  firstOpen: number = Number.POSITIVE_INFINITY
  /** Number of changes to the ledger. It shows whether the last snapshot is outdated. */
  changeCount = 0
  /** First offsets of the open transactions by producer id, the oldest first. */
  readonly #openTransactions: Map<number, number>

  constructor(content: LedgerContent) {
    this.producers = new Map(content.producers)
    this.aborted = content.aborted
    this.transactionalEnd = content.transactionalEnd
    this.shownEnd = content.shownEnd
    const open = [...this.producers.values()].flatMap(({ open, producerId }) =>
      open ? [[producerId, open.firstOffset] as const] : [],
    )
    this.#openTransactions = new Map(open.sort((one, other) => one[1] - other[1]))
    this.#findFirstOpen()
  }

  /** The producers with an open transaction, the oldest first. */
  get withOpenTransaction(): ProducerState[] {
    return [...this.#openTransactions.keys()].flatMap((producerId) => this.producers.get(producerId) ?? [])
  }

  /** Returns a snapshot, which later changes do not affect. */
  content(): LedgerContent {
    const { aborted, shownEnd, transactionalEnd } = this
    return { producers: new Map(this.producers), aborted, transactionalEnd, shownEnd }
  }

  /** Updates the state with the queue's next records that have producer marks. */
  apply(run: MarkedRecords): void {
    const { producers } = this
    const before = producers.get(run.producerId)
    // Move the producer to the end. Never empty the map, because it would then allocate new memory.
    if (producers.size > 1) producers.delete(run.producerId)
    producers.set(run.producerId, stateAfter(before, run))
    this.changeCount++
    if (run.kind !== 'plain') this.#applyToTransactions(before, run)
    if (producers.size > QUEUE_PRODUCERS_MAX) this.forgetIdle(Number.POSITIVE_INFINITY, 1)
  }

  /** Forgets producers without an open transaction whose last record was stored before a time. */
  forgetIdle(beforeMs: number, countMax: number = Number.POSITIVE_INFINITY): void {
    let count = 0
    for (const { lastMs, open, producerId } of this.producers.values()) {
      if (lastMs >= beforeMs || count === countMax) break
      if (open) continue
      this.producers.delete(producerId)
      count++
    }
    this.changeCount += count
  }

  /** Forgets the transactions whose records have all been deleted. */
  forgetBefore(minOffset: number): void {
    const aborted = this.aborted.from(minOffset)
    if (aborted !== this.aborted) this.changeCount++
    this.aborted = aborted
    if (this.firstOpen >= minOffset) return
    for (const producer of this.withOpenTransaction) {
      if ((producer.open?.endOffset ?? 0) > minOffset) continue
      this.producers.set(producer.producerId, { ...producer, open: undefined })
      this.#openTransactions.delete(producer.producerId)
      this.changeCount++
    }
    this.#findFirstOpen()
  }

  #applyToTransactions(before: ProducerState | undefined, run: MarkedRecords): void {
    const { kind, offset, producerId } = run
    if (offset > this.transactionalEnd) this.shownEnd = offset
    this.transactionalEnd = offset + run.count
    const open = before?.open
    if (kind === 'transactional' && !open) {
      this.#openTransactions.set(producerId, offset)
      this.firstOpen = Math.min(this.firstOpen, offset)
    }
    if (kind === 'transactional' || !open) return
    this.#openTransactions.delete(producerId)
    this.#findFirstOpen()
    if (kind === 'commit') this.shownEnd = Math.max(this.shownEnd, open.endOffset)
    else {
      const range = { producerId, firstOffset: open.firstOffset, markerOffset: offset }
      this.aborted = this.aborted.with(range, Math.min(this.firstOpen, offset + 1))
    }
  }

  #findFirstOpen(): void {
    this.firstOpen = this.#openTransactions.values().next().value ?? Number.POSITIVE_INFINITY
  }
}
