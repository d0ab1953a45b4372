import { isBusy, MqError, messageOf } from '../../../base/errors.ts'
import type { Logger, Random } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { KeyCursor } from '../../../protocol/batch/key-cursor.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { CompactionRound } from '../../../store/retention/retention-rules.ts'
import type { Producers } from '../../topics/producers/producers.ts'
import { type CompactionPlan, CompactionPlanner, type CompactionPlannerParts } from './compaction-planner.ts'
import { keyMemoryOf, writableBytesOf } from './compaction-rules.ts'
import { type CompactionParts, QueueCompaction } from './queue-compaction.ts'
import { QueueReads } from './queue-reads.ts'
import { SegmentOutput } from './segment-output.ts'

/** A compaction round starts no further queue after this time, because file deletion waits for the round. */
const ROUND_MS_MAX = 10_000

/** The pause after a compaction round is as long as that round took, but at least this long. */
const PAUSE_MS_MIN = 5000

/** Delay before a queue whose compaction has failed is tried again. */
const RETRY_MS = 60_000

/** A compaction that frees too little is retried once the dirty bytes grow by this factor, or after a pause. */
const FUTILE_GROWTH = 1.25
const FUTILE_PAUSE_FACTOR = 100

/** A round checks the disk space each time the log has grown by this fraction of a log file. */
const DISK_CHECK_RATIO = 1 / 64

const STEPS_PER_SLICE = 8192
const STEPS_PER_QUEUE = 32

interface CompactorParts extends CompactionPlannerParts {
  readonly producers: Producers
  readonly log: Logger
  readonly random: Random
  readonly memoryBytes: number
}

/** The last attempt to compact a queue. */
interface Attempt {
  readonly beganMs: number
  hasFailed?: boolean
  /** Set if the attempt was skipped because it would have freed too little space. */
  futile?: { readonly end: number; readonly bytes: number; readonly untilMs: number }
}

/** Compacts queues into segments, in any role (docs/operations/retention.md#compaction). */
export class Compactor {
  readonly #parts: CompactorParts
  readonly #attempts = new WeakMap<ConsumeQueue, Attempt>()
  #planner: CompactionPlanner | undefined
  #pausedUntilMs = 0
  /** Whether the last round was aborted for a full disk. If so, the next is not, so that large queues finish. */
  #wasAbortedForSpace = false

  constructor(parts: CompactorParts) {
    this.#parts = parts
  }

  /** Compacts the queues that are due. Never rejects. @returns whether segments have changed */
  async run(round: CompactionRound): Promise<boolean> {
    const { policies, store } = this.#parts
    const { clock, segments } = store
    const beganMs = clock.monoMs()
    const isUrgent = round.urgency === 'full' || round.urgency === 'asked'
    if (!isUrgent && beganMs < this.#pausedUntilMs) return false
    if (![...policies.topics()].some((topic) => policies.of(topic).isCompacted)) return false
    const deadlineMs = isUrgent ? Number.POSITIVE_INFINITY : beganMs + ROUND_MS_MAX
    const hasChanged = await segments.exclusive(() => this.#round(round, deadlineMs))
    this.#pausedUntilMs = clock.monoMs() + Math.max(clock.monoMs() - beganMs, PAUSE_MS_MIN)
    return hasChanged
  }

  async #round(round: CompactionRound, deadlineMs: number): Promise<boolean> {
    const { store } = this.#parts
    let output: SegmentOutput | undefined
    try {
      const plans = await this.#plans(round)
      if (plans.length === 0) return false
      if (writableBytesOf(store.diskSpace()) <= 0)
        throw new MqError('notWritable', 'the disk has no space for a segment')
      output = await SegmentOutput.open(store, round, 'compacted')
      const parts = this.#compactionParts(round)
      for (const plan of plans) {
        if (parts.slices.isDue(STEPS_PER_QUEUE)) await parts.slices.pause()
        if (store.isOpen && !plan.queue.isDeleted) await this.#compact(parts, plan, output)
        if (this.#wasAbortedForSpace || store.clock.monoMs() > deadlineMs) break
      }
      await output.commit()
    } catch (error) {
      this.#logFailure(undefined, error)
    }
    await output?.discard()
    return output?.hasCommitted ?? false
  }

  /** Plans the compactions of a round. The queues that have waited longest come first. */
  async #plans({ urgency }: CompactionRound): Promise<CompactionPlan[]> {
    const { store } = this.#parts
    if (!store.isOpen || store.damage.sorted.isIncomplete) return []
    this.#planner ??= new CompactionPlanner(this.#parts)
    const plans = await this.#planner.find(urgency, (topic, error) => this.#logFailure(topic, error))
    const lastMsOf = ({ queue }: CompactionPlan): number => this.#attempts.get(queue)?.beganMs ?? -1
    return plans
      .filter((plan) => urgency === 'asked' || !this.#isBackingOff(plan))
      .filter(({ queue }) => urgency === 'full' || !this.#isBeingCopied(queue))
      .sort((one, other) => lastMsOf(one) - lastMsOf(other))
  }

  /** Whether another replica is copying the queue's segments. A compaction would make it start over. */
  #isBeingCopied(queue: ConsumeQueue): boolean {
    const { clock, segments } = this.#parts.store
    return clock.monoMs() < (segments.damage.copiedUntilMs.get(queue) ?? 0)
  }

  #isBackingOff({ dirty, dirtyBytes, queue, reason }: CompactionPlan): boolean {
    const { beganMs = 0, futile, hasFailed } = this.#attempts.get(queue) ?? {}
    const nowMs = this.#parts.store.clock.monoMs()
    if (hasFailed) return nowMs < beganMs + RETRY_MS
    if (!futile || reason !== 'space') return false
    return dirty.end === futile.end || (dirtyBytes < futile.bytes * FUTILE_GROWTH && nowMs < futile.untilMs)
  }

  /** Compacts one queue. A read error only skips the queue, but a write error ends the round. */
  async #compact(parts: CompactionParts, plan: CompactionPlan, output: SegmentOutput): Promise<void> {
    const { clock } = parts.store
    const { dirty, dirtyBytes, queue } = plan
    const attempt: Attempt = { beganMs: clock.monoMs() }
    const compaction = new QueueCompaction(parts, plan)
    let isWriting = false
    this.#attempts.set(queue, attempt)
    try {
      isWriting = await compaction.prepare()
      if (isWriting) return await compaction.write(output)
      const untilMs = attempt.beganMs + (clock.monoMs() - attempt.beganMs) * FUTILE_PAUSE_FACTOR
      attempt.futile = { end: dirty.end, bytes: dirtyBytes, untilMs }
    } catch (error) {
      attempt.hasFailed = !isBusy(error)
      if (isWriting) throw error
      this.#logFailure(queue.topic, error)
    }
  }

  #compactionParts(round: CompactionRound): CompactionParts {
    const { memoryBytes, random, store } = this.#parts
    let checkedEnd = this.#wasAbortedForSpace ? Number.POSITIVE_INFINITY : store.log.end
    this.#wasAbortedForSpace = false
    return {
      ...this.#parts,
      reads: new QueueReads(store, { awaitsRepairs: false }),
      walk: new KeyCursor(),
      slices: new WorkSlices(store.clock, STEPS_PER_SLICE, round.urgency === 'none'),
      keyMemoryBytes: keyMemoryOf(memoryBytes),
      seed: random.u32(),
      giveWay: () => {
        if (store.log.end - checkedEnd < store.log.files.fileBytes * DISK_CHECK_RATIO) return
        checkedEnd = store.log.end
        this.#wasAbortedForSpace = round.hasFilled()
        if (this.#wasAbortedForSpace)
          throw new MqError('busy', 'the disk is nearly full, so files are freed first')
      },
    }
  }

  #logFailure(topic: string | undefined, error: unknown): void {
    const { log, store } = this.#parts
    if (store.isOpen)
      log[isBusy(error) ? 'info' : 'warn']({ topic, error: messageOf(error) }, 'could not compact; retrying')
  }
}
