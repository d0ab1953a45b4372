import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import type { FormatFeature } from '../../base/release.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogGap } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { RecordTraces, TRACE_QUEUE } from '../damage/record-traces.ts'
import { skipOnlyLostGaps } from '../damage/strict-walk.ts'
import { type Segment, UNDECIDED } from '../segments/run.ts'
import { UNDECIDED_RUNS } from '../segments/segment-files.ts'
import { storedKeysOf } from '../segments/segment-keys.ts'
import { dryRunWriter, spaceOf } from '../segments/segment-space.ts'
import type { SegmentWriter } from '../segments/segment-writer.ts'
import type { Segments } from '../segments/segments.ts'
import type { Tier } from '../segments/tier.ts'
import type { LiveOffsets } from '../sizes/live-offsets.ts'
import type { StoreSettings } from '../store-settings.ts'
import { ReadAhead, STEP_BYTES } from './read-ahead.ts'
import { type RetentionRules, type RetentionSnapshot, TIERED_CLASS } from './retention-rules.ts'

/** Maximum groups of topics with similar retention per sort, as each needs a write buffer. The rest share one. */
const RETENTION_CLASSES_MAX = 8
const SHARED_CLASS = 'mixed'

/** Size of the segments for the bucket. It is large, because each segment costs requests and memory. */
const TIERED_FILE_BYTES = 256 * 1024 * 1024
const STEPS_PER_SLICE = 8192
/** Steps per time slice for a low-priority sort. Each slice takes about a quarter of a millisecond. */
const LOW_PRIORITY_STEPS = { walk: 128, writer: 16 }
const BYTES_PER_STEP = 4096

/** The parts of a store that sorting uses. */
export interface SortedStore {
  readonly settings: StoreSettings
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly queues: ConsumeQueueTable
  readonly segments: Segments
  readonly features: { use(feature: FormatFeature): void }
  readonly tier: Tier | undefined
  readonly isTiered: boolean
  readonly isOpen: boolean
  readonly confirmedEnd: number
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined
}

export interface SortJob {
  readonly host: Pick<Host, 'clock' | 'log' | 'random'>
  readonly store: SortedStore
  readonly retentionRules: RetentionRules
  readonly rules: RetentionSnapshot
  /** Whether the log file has expired, so that only topics with their own retention keep their records. */
  readonly isExpired: boolean
  /** Whether to sort in small time slices, so that sends are hardly delayed. The sort may then fall behind. */
  readonly isGentle?: boolean
  /** Whether the disk has enough space, so that the job can run as bulk work (`WorkSlices`). */
  readonly isBulk?: boolean
}

interface QueueState {
  /** Records from this queue offset on are dropped only because the log file expires. */
  readonly expiresFrom: number
  /** Store time before which the topic's records expire; 0 if the topic's records do not expire by time here. */
  readonly expiryMs: number
  /** First queue offset that is kept. Earlier records are dropped. */
  readonly start: number
  readonly live: LiveOffsets | undefined
  /** Next queue offset to process. Earlier records are dropped, or already in segments. */
  next: number
  /** The queue; undefined until its first live record is found. */
  queue: ConsumeQueue | undefined
  writer: SegmentWriter | undefined
  /** Whether an open transaction was found in the queue. All later records, even markers, are then kept unchanged. */
  isUndecided: boolean
}

/** Reads the oldest log file once, and writes its live records into segments. An instance makes one pass. */
export class FileSorter {
  /** The damaged ranges of the log file that no replica can repair. */
  readonly lost: LogGap[] = []
  /** The topics with records that are dropped only because the file expires. */
  readonly expiredTopics = new Set<string>()
  readonly #job: SortJob
  readonly #start: number
  readonly #end: number
  readonly #slices: WorkSlices
  readonly #topics = new Map<string, Map<number, QueueState>>()
  readonly #writers = new Map<string, SegmentWriter>()
  readonly #traces = new RecordTraces()
  readonly #writersToFlush: SegmentWriter[] = []
  #isDryRun = false

  constructor(job: SortJob) {
    const { files } = job.store.log
    this.#job = job
    this.#start = files.firstOffset
    this.#end = files.firstOffset + files.fileBytes
    this.#slices = new WorkSlices(
      job.host.clock,
      job.isGentle ? LOW_PRIORITY_STEPS.walk : STEPS_PER_SLICE,
      job.isBulk,
    )
  }

  /** The topics that had records in the file, to which the retention rules were applied. */
  get topics(): Iterable<string> {
    return this.#topics.keys()
  }

  /**
   * Returns the disk space that `write` would take.
   * @throws as `write`
   */
  async measure(): Promise<number> {
    this.#isDryRun = true
    return (await this.write()).reduce((sum, segment) => sum + spaceOf(segment), 0)
  }

  /**
   * Returns durable segments, which the caller commits. `close` must follow.
   * @throws MqError busy if the file must stay for now; the disk's error
   */
  async write(): Promise<Segment[]> {
    await this.#sortAllRecords()
    for (const states of this.#topics.values()) {
      for (const { next, queue, writer } of states.values()) {
        if (queue) writer?.endRun(queue, next)
        if (this.#slices.isDue()) await this.#slices.pause()
      }
    }
    const segments: Segment[] = []
    for (const writer of this.#writers.values()) pushAll(segments, await writer.finish())
    return segments
  }

  /** Deletes the files that were not committed. */
  async close(): Promise<void> {
    for (const writer of this.#writers.values()) await writer.abort()
  }

  async #sortAllRecords(): Promise<void> {
    const { isExpired, retentionRules, store } = this.#job
    const tracedFrom = isExpired ? this.#end : store.segments.sealedEnd(TRACE_QUEUE)
    const file = new ReadAhead(store.log.files, this.#start)
    const gaps = skipOnlyLostGaps(store.damage, { from: this.#start, end: this.#end }, (gap) =>
      this.lost.push(gap),
    )
    const walk = new LogWalk(file, this.#start, gaps, STEP_BYTES)
    const { record } = walk
    while (walk.end < this.#end) {
      if (!file.isLoaded(walk.end)) await file.load(walk.end)
      if (!store.isOpen) throw new MqError('busy', 'the store is closing')
      if (!walk.next()) break
      const isKept = this.#sortRecord(record)
      if (record.physicalOffset >= tracedFrom && retentionRules.isTraced(record, isKept))
        this.#add(this.#writerOf(TRACE_QUEUE), this.#traces.of(record))
      while (this.#writersToFlush.length > 0) await this.#writersToFlush.pop()?.flush()
      if (this.#slices.isDue(1 + record.bytes / BYTES_PER_STEP)) await this.#slices.pause()
    }
    store.damage.throwIfAwaitingRepair(this.#start, this.#end)
  }

  /** Writes a record to a segment if it is live. @returns whether the record is kept, or was compacted before */
  #sortRecord(record: RecordScan): boolean {
    const { rules } = this.#job
    const { count, physicalOffset, queueOffset, topic } = record
    if (physicalOffset < rules.deletedEnd(topic)) return false
    const state = this.#stateOf(topic, record.queueId)
    if (queueOffset + count > state.expiresFrom) this.expiredTopics.add(topic)
    if (queueOffset + count <= state.next) return !state.queue && queueOffset + count > state.start
    if (isDead(record, state)) {
      if (queueOffset === state.next) state.next += count
      return false
    }
    const queue = state.queue && queueOffset === state.next ? state.queue : this.#queueListing(record)
    return queue !== undefined && this.#writeLiveRecord(record, queue, state)
  }

  #writeLiveRecord(record: RecordScan, queue: ConsumeQueue, state: QueueState): boolean {
    const { retentionRules } = this.#job
    const { count, queueOffset, topic } = record
    const fate = state.isUndecided ? 'undecided' : retentionRules.transactionOutcomeOf(queue, record)
    if (!state.queue || (fate === 'undecided' && !state.isUndecided)) {
      state.writer?.endRun(queue, queueOffset)
      state.queue = queue
      state.isUndecided = fate === 'undecided'
      state.writer = state.isUndecided ? this.#undecidedWriter(topic) : this.#writerOf(queue)
      state.writer.beginRun(queue, queueOffset, state.isUndecided ? UNDECIDED : '')
    }
    state.next = queueOffset + count
    if (fate !== 'dropped') this.#add(state.writer, retentionRules.completed(record))
    return fate !== 'dropped'
  }

  #undecidedWriter(topic: string): SegmentWriter {
    const { retentionRules, store } = this.#job
    if (!retentionRules.canSortUndecided) throw new MqError('busy', `topic ${topic} has an open transaction`)
    if (!this.#isDryRun) store.features.use(UNDECIDED_RUNS)
    return this.#writers.get(UNDECIDED) ?? this.#newWriter(UNDECIDED, false)
  }

  #add(writer: SegmentWriter | undefined, record: RecordScan | undefined): void {
    if (record && writer?.add(record)) this.#writersToFlush.push(writer)
  }

  #stateOf(topic: string, queueId: number): QueueState {
    const states = this.#topics.get(topic)
    const known = states?.get(queueId)
    if (known) return known
    const { isExpired, rules, store } = this.#job
    const expires = isExpired && !rules.isProtected(topic)
    const keptFrom = rules.startOf({ topic, queueId })
    const start = expires ? Number.POSITIVE_INFINITY : keptFrom
    const expiresFrom = expires ? keptFrom : Number.POSITIVE_INFINITY
    const next = Math.max(start, store.segments.sealedEnd({ topic, queueId }))
    const live = rules.liveOf({ topic, queueId })
    const state = {
      expiresFrom,
      expiryMs: rules.expiryOf(topic),
      start,
      live,
      next,
      queue: undefined,
      writer: undefined,
      isUndecided: store.segments.undecidedOf({ topic, queueId }).length > 0,
    }
    this.#topics.set(topic, (states ?? new Map()).set(queueId, state))
    return state
  }

  /** The queue that lists this record. Undefined if none does, as for a topic that RocketMQ has deleted. */
  #queueListing({ physicalOffset, queueId, queueOffset, topic }: RecordScan): ConsumeQueue | undefined {
    const { store } = this.#job
    const queue = store.queues.existing(topic, queueId)
    if (!queue || queueOffset >= queue.maxOffset) return undefined
    const isListed = (): boolean => queue.entrySync(queueOffset)?.physicalOffset === physicalOffset
    // The entry may be damaged. `recordOf` repairs it, so check again afterwards.
    return isListed() || !store.recordOf(queue, queueOffset) || isListed() ? queue : undefined
  }

  #writerOf(queue: TopicQueue): SegmentWriter {
    const { topic } = queue
    const { rules } = this.#job
    const own = topic === TRACE_QUEUE.topic ? topic : rules.classOf(queue)
    const isShared =
      this.#writers.size >= RETENTION_CLASSES_MAX && !this.#writers.has(own) && rules.isProtected(topic)
    const isTiered = rules.isTiered(queue)
    const sharedClass = isTiered ? TIERED_CLASS : SHARED_CLASS
    const label = isShared ? sharedClass : own
    return this.#writers.get(label) ?? this.#newWriter(label, isTiered)
  }

  #newWriter(label: string, isTiered: boolean): SegmentWriter {
    const { host, isBulk, isGentle, store } = this.#job
    const options = { logEnd: this.#end, label, ...(isTiered && { fileBytes: TIERED_FILE_BYTES }) }
    const keysOf = store.settings.index && storedKeysOf
    const writer = this.#isDryRun
      ? dryRunWriter({ random: host.random, slices: this.#slices, keysOf }, options)
      : store.segments.writer(options, {
          isBulk,
          stepsPerSlice: isGentle ? LOW_PRIORITY_STEPS.writer : undefined,
        })
    this.#writers.set(label, writer)
    return writer
  }
}

function isDead(
  { queueOffset, storeTimestampMs }: RecordScan,
  { expiryMs, live, queue }: QueueState,
): boolean {
  return live?.has(queueOffset) === false || (!queue && storeTimestampMs < expiryMs)
}
