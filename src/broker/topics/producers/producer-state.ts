import { type MarkKind, type ProducerBatch, sequenceAfter } from '../../../protocol/message/producer-mark.ts'

/** A Kafka producer has at most five requests under way, so it repeats no older batch. */
const BATCHES_KEPT = 5

/** Value of `nextSequence` if only a marker of the producer is known. */
const ANY_SEQUENCE = -1

/** Records of one batch that follow each other in a queue, or one marker. */
export interface MarkedRun {
  readonly kind: MarkKind
  readonly producerId: number
  readonly epoch: number
  /** Sequence and queue offset of the first record. */
  readonly sequence: number
  readonly offset: number
  readonly count: number
  /** Number of records of the batch after these. */
  readonly restCount: number
  readonly storedMs: number
}

export interface StoredBatch {
  readonly firstSequence: number
  readonly count: number
  /** Number of records at its end that the queue lacks, because a crash has cut the log. */
  readonly missingCount: number
  readonly firstOffset: number
  /** Offset after its last stored record. */
  readonly endOffset: number
}

/** The records of a transaction in one queue, until its marker. Others may be between them. */
export interface OpenRecords {
  readonly firstOffset: number
  readonly endOffset: number
  /** Store time of the first one. */
  readonly beganMs: number
}

/** What one queue knows about a producer. It is never changed, so snapshots can share it. */
export interface ProducerState {
  readonly producerId: number
  readonly epoch: number
  readonly nextSequence: number
  /** Store time of its last record or marker. */
  readonly lastMs: number
  /** The last batches of this epoch, the oldest first. */
  readonly batches: readonly StoredBatch[]
  readonly open: OpenRecords | undefined
}

/** What to do with a batch. */
export type BatchVerdict =
  /** Store it. */
  | { readonly kind: 'new' }
  /** The queue has its first records, from `firstOffset` on. Store only the others. */
  | { readonly kind: 'rest'; readonly storedCount: number; readonly firstOffset: number }
  /** The queue has it. Answer when `endOffset` is confirmed. */
  | { readonly kind: 'duplicate'; readonly firstOffset: number; readonly endOffset: number }
  /**
   * Refuse it. `loading`: the state of the queue is not known yet. `openTransaction`: the producer has a
   * transaction here to which the batch cannot belong.
   */
  | { readonly kind: 'loading' | 'oldEpoch' | 'outOfOrder' | 'openTransaction' }

const NEW: BatchVerdict = { kind: 'new' }

/** Applies Kafka's rules for sequences and epochs. An unknown producer may continue at any sequence. */
export function judge(producer: ProducerState | undefined, batch: ProducerBatch): BatchVerdict {
  if (!producer) return NEW
  if (batch.epoch < producer.epoch) return { kind: 'oldEpoch' }
  const isSameEpoch = batch.epoch === producer.epoch
  const stored = isSameEpoch ? storedAs(producer, batch) : undefined
  if (stored?.missingCount === 0)
    return { kind: 'duplicate', firstOffset: stored.firstOffset, endOffset: stored.endOffset }
  if (producer.open && !(batch.isTransactional && isSameEpoch)) return { kind: 'openTransaction' }
  if (stored && stored === producer.batches.at(-1))
    return { kind: 'rest', storedCount: stored.count - stored.missingCount, firstOffset: stored.firstOffset }
  const expected = isSameEpoch ? producer.nextSequence : 0
  return expected === batch.firstSequence || expected === ANY_SEQUENCE ? NEW : { kind: 'outOfOrder' }
}

function storedAs({ batches }: ProducerState, batch: ProducerBatch): StoredBatch | undefined {
  for (const stored of batches)
    if (stored.firstSequence === batch.firstSequence && stored.count === batch.count) return stored
  return undefined
}

/** Returns the state after more records. Appends and the replay of the log both use only this function. */
export function stateAfter(before: ProducerState | undefined, run: MarkedRun): ProducerState {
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

function batchesAfter(before: ProducerState | undefined, run: MarkedRun): StoredBatch[] {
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
