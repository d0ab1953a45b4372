import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'

/** Result of storing a batch. */
export interface BatchResult {
  /** The worst outcome among the batch's messages. */
  readonly outcome: AppendOutcome
  readonly queueId: number
  /** Queue offset of the first message. */
  readonly queueOffset: number
  /** Offset of each message in the commit log, in order. */
  readonly physicalOffsets: readonly number[]
  /** Unique key that all messages share; undefined if each has its own. */
  readonly uniqueKey: string | undefined
  /** Whether the batch is stored as one record. Its messages then keep their own unique keys. */
  readonly isInner?: boolean
}

/** Called once per batch, when all messages are stored or none is. */
export interface BatchWaiter {
  batchAppended(result: BatchResult): void
}

/** Waits for the last message of a batch. */
export class LastMessageWaiter implements AppendWaiter {
  physicalOffsets: number[] = []
  readonly #waiter: BatchWaiter
  readonly #uniqueKey: string | undefined

  constructor(waiter: BatchWaiter, uniqueKey: string | undefined) {
    this.#waiter = waiter
    this.#uniqueKey = uniqueKey
  }

  appended(outcome: AppendOutcome, _token: number, queueId: number, lastQueueOffset: number): void {
    const { physicalOffsets } = this
    const queueOffset = lastQueueOffset - physicalOffsets.length + 1
    this.#waiter.batchAppended({ outcome, queueId, queueOffset, physicalOffsets, uniqueKey: this.#uniqueKey })
  }
}

/**
 * Waits for all messages of a batch when deduplication is on. The token of a message is its index.
 * For a repeated message, the offset of the first message with its key is reported.
 */
export class DedupBatchWaiter implements AppendWaiter {
  readonly #waiter: BatchWaiter
  readonly #uniqueKey: string | undefined
  readonly #physicalOffsets: number[]
  #pendingCount: number
  #outcome: AppendOutcome = 'stored'
  #queueId = 0
  #queueOffset = 0

  constructor(waiter: BatchWaiter, uniqueKey: string | undefined, count: number) {
    this.#waiter = waiter
    this.#uniqueKey = uniqueKey
    this.#pendingCount = count
    this.#physicalOffsets = new Array<number>(count).fill(-1)
  }

  appended(
    outcome: AppendOutcome,
    index: number,
    queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    this.#physicalOffsets[index] = physicalOffset
    if (index === 0) {
      this.#queueId = queueId
      this.#queueOffset = queueOffset
    }
    if (outcome === 'notWritable' || this.#outcome === 'stored') this.#outcome = outcome
    if (--this.#pendingCount > 0) return
    this.#waiter.batchAppended({
      outcome: this.#outcome,
      queueId: this.#queueId,
      queueOffset: this.#queueOffset,
      physicalOffsets: this.#physicalOffsets,
      uniqueKey: this.#uniqueKey,
    })
  }
}
