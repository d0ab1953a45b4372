import { type MarkKind, type ProducerBatch, sequenceAfter } from '../../../protocol/message/producer-mark.ts'

/** Batches kept per producer. A Kafka producer has at most five requests in flight, so it resends no older one. */
const BATCHES_KEPT = 5

/** Value of `nextSequence` if only a transaction marker of the producer is known: any sequence is accepted. */
const ANY_SEQUENCE = -1

/** Consecutive records of one producer batch in a queue, or one transaction marker. */
export interface MarkedRecords {
  readonly kind: MarkKind
  readonly producerId: number
  readonly epoch: number
  /** Sequence number and queue offset of the first record. */
  readonly sequence: number
  readonly offset: number
  readonly count: number
  /** Number of records in the batch that follow this group of records. */
  readonly restCount: number
  readonly storedMs: number
}

export interface StoredBatch {
  readonly firstSequence: number
  readonly count: number
  /** Number of records at the batch's end that the queue lacks, because a crash has truncated the log. */
  readonly missingCount: number
  readonly firstOffset: number
  /** Queue offset after the batch's last stored record. */
  readonly endOffset: number
}

/** The offset range of an open transaction in one queue. Records of other producers may lie in between. */
export interface OpenTransactionRange {
  readonly firstOffset: number
  readonly endOffset: number
  /** Store time of the transaction's first record. */
  readonly beganMs: number
}

/** The state of one producer in one queue. It is immutable, so snapshots can share it. */
export interface ProducerState {
  readonly producerId: number
  readonly epoch: number
  readonly nextSequence: number
  /** Store time of the producer's last record or marker. */
  readonly lastMs: number
  /** The producer's last batches in its current epoch, the oldest first. */
  readonly batches: readonly StoredBatch[]
  readonly open: OpenTransactionRange | undefined
}

/** The result of checking a producer batch's sequence and epoch. */
export type BatchVerdict =
  /** The batch is new and must be stored. */
  | { readonly kind: 'new' }
  /** The queue already has the batch's first `storedCount` records, from `firstOffset` on. Store only the rest. */
  | { readonly kind: 'rest'; readonly storedCount: number; readonly firstOffset: number }
  /** The queue already has the batch. Respond when `endOffset` is confirmed. */
  | { readonly kind: 'duplicate'; readonly firstOffset: number; readonly endOffset: number }
  /**
   * Refuse the batch. `loading`: the queue's producer state is still being replayed. `openTransaction`: the producer
   * has an open transaction here to which the batch cannot belong.
   */
  | { readonly kind: 'loading' | 'oldEpoch' | 'outOfOrder' | 'openTransaction' }

const NEW_BATCH: BatchVerdict = { kind: 'new' }

/** Applies Kafka's rules for sequences and epochs. An unknown producer may continue at any sequence. */
export function checkSequence(producer: ProducerState | undefined, batch: ProducerBatch): BatchVerdict {
  if (!producer) return NEW_BATCH
  if (batch.epoch < producer.epoch) return { kind: 'oldEpoch' }
  const isSameEpoch = batch.epoch === producer.epoch
  const stored = isSameEpoch ? findStoredBatch(producer, batch) : undefined
  if (stored?.missingCount === 0)
    return { kind: 'duplicate', firstOffset: stored.firstOffset, endOffset: stored.endOffset }
  if (producer.open && !(batch.isTransactional && isSameEpoch)) return { kind: 'openTransaction' }
  if (stored && stored === producer.batches.at(-1))
    return { kind: 'rest', storedCount: stored.count - stored.missingCount, firstOffset: stored.firstOffset }
  const expected = isSameEpoch ? producer.nextSequence : 0
  return expected === batch.firstSequence || expected === ANY_SEQUENCE ? NEW_BATCH : { kind: 'outOfOrder' }
}

function findStoredBatch({ batches }: ProducerState, batch: ProducerBatch): StoredBatch | undefined {
  for (const stored of batches)
    if (stored.firstSequence === batch.firstSequence && stored.count === batch.count) return stored
  return undefined
}

/** Returns a producer's state after more records. Appends and log replay both use only this function. */
export function stateAfter(before: ProducerState | undefined, run: MarkedRecords): ProducerState {
  const { count, epoch, kind, offset, producerId, storedMs: lastMs } = run
  const same = before?.epoch === epoch ? before : undefined
  if (kind === 'commit' || kind === 'abort') {
    const nextSequence = same?.nextSequence ?? (before ? 0 : ANY_SEQUENCE)
    return { producerId, epoch, nextSequence, lastMs, batches: same?.batches ?? [], open: undefined }
  }
  const first = before?.open
  const open =
    kind === 'transactional'
      ? {
          firstOffset: first?.firstOffset ?? offset,
          endOffset: offset + count,
          beganMs: first?.beganMs ?? lastMs,
        }
      : first
  const nextSequence = sequenceAfter(run.sequence, count)
  return { producerId, epoch, nextSequence, lastMs, batches: batchesAfter(same, run), open }
}

function batchesAfter(before: ProducerState | undefined, run: MarkedRecords): StoredBatch[] {
  const batches = before?.batches ?? []
  const last = batches.at(-1)
  const count = run.count + run.restCount
  const isContinued = last?.missingCount === count && before?.nextSequence === run.sequence
  const after = isContinued ? batches.slice(0, -1) : batches.slice(1 - BATCHES_KEPT)
  after.push({
    firstSequence: isContinued ? last.firstSequence : run.sequence,
    count: isContinued ? last.count : count,
    missingCount: run.restCount,
    firstOffset: isContinued ? last.firstOffset : run.offset,
    endOffset: run.offset + run.count,
  })
  return after
}
