import { isBusy, MqError, messageOf } from '../../../base/errors.ts'
import type { Logger, Random } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { KeyWalk } from '../../../protocol/batch/key-walk.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { CompactionRound } from '../../../store/retention/keeper.ts'
import type { Producers } from '../../topics/producers/producers.ts'
import { keyMemoryOf, roomOf } from './compaction-rules.ts'
import { type DueParts, DueQueues, type Plan } from './due-queues.ts'
import { type CompactionParts, QueueCompaction } from './queue-compaction.ts'
import { QueueReads } from './queue-reads.ts'
import { SegmentOutput } from './segment-output.ts'

/** A round begins no further queue after this time, because the deletion of files waits for it. */
const ROUND_MS_MAX = 10_000

/** The pause after a round is as long as that round, and at least this. */
const REST_MS_MIN = 5000

/** Pause of a queue after a failure. */
const RETRY_MS = 60_000

/** A queue that had too little to drop is read again after this growth, or at this multiple of the time of that read. */
const FUTILE_GROWTH = 1.25
const FUTILE_REST_FACTOR = 100

/** Growth of the log after which a round looks at the disk, as a share of a log file. */
const CHECK_PART = 1 / 64

const STEPS_PER_SLICE = 8192
const STEPS_PER_QUEUE = 32

interface Parts extends DueParts {
  readonly producers: Producers
  readonly log: Logger
  readonly random: Random
  readonly memoryBytes: number
}

/** The last attempt to compact a queue. */
interface Attempt {
  readonly beganMs: number
  hasFailed?: boolean
  /** Set if it would have freed too little. */
  futile?: { readonly end: number; readonly bytes: number; readonly untilMs: number }
}

/** Compacts queues into segments, in any role (docs/operations/retention.md#compaction). */
export class Compactor {
  readonly #parts: Parts
  readonly #attempts = new WeakMap<ConsumeQueue, Attempt>()
  #due: DueQueues | undefined
  #restsUntilMs = 0
  /** Whether the last round was ended for a full disk. The next one is not, or a large queue might never finish. */
  #hasGivenWay = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** See `Keeper.compact`. */
  async run(round: CompactionRound): Promise<boolean> {
    const { policies, store } = this.#parts
    const { clock, segments } = store
    const beganMs = clock.monoMs()
    const isUrgent = round.urgency === 'full' || round.urgency === 'asked'
    if (!isUrgent && beganMs < this.#restsUntilMs) return false
    if (![...policies.topics()].some((topic) => policies.of(topic).isCompacted)) return false
    const deadlineMs = isUrgent ? Number.POSITIVE_INFINITY : beganMs + ROUND_MS_MAX
    const hasChanged = await segments.exclusive(() => this.#round(round, deadlineMs))
    this.#restsUntilMs = clock.monoMs() + Math.max(clock.monoMs() - beganMs, REST_MS_MIN)
    return hasChanged
  }

  async #round(round: CompactionRound, deadlineMs: number): Promise<boolean> {
    const { store } = this.#parts
    let output: SegmentOutput | undefined
    try {
      const plans = await this.#plans(round)
      if (plans.length === 0) return false
      if (roomOf(store.diskSpace()) <= 0)
        throw new MqError('notWritable', 'the disk has no space for a segment')
      output = await SegmentOutput.open(store, round, 'compacted')
      const parts = this.#compactionParts(round)
      for (const plan of plans) {
        if (parts.slices.isDue(STEPS_PER_QUEUE)) await parts.slices.pause()
        if (store.isOpen && !plan.queue.isDeleted) await this.#compact(parts, plan, output)
        if (this.#hasGivenWay || store.clock.monoMs() > deadlineMs) break
      }
      await output.commit()
    } catch (error) {
      this.#report(undefined, error)
    }
    await output?.discard()
    return output?.hasCommitted ?? false
  }

  /** The queues that have waited longest come first. */
  async #plans({ urgency }: CompactionRound): Promise<Plan[]> {
    const { store } = this.#parts
    if (!store.isOpen || store.damage.sorted.isIncomplete) return []
    this.#due ??= new DueQueues(this.#parts)
    const plans = await this.#due.find(urgency, (topic, error) => this.#report(topic, error))
    const lastMsOf = ({ queue }: Plan): number => this.#attempts.get(queue)?.beganMs ?? -1
    return plans
      .filter((plan) => urgency === 'asked' || !this.#isResting(plan))
      .filter(({ queue }) => urgency === 'full' || !this.#isBeingCopied(queue))
      .sort((one, other) => lastMsOf(one) - lastMsOf(other))
  }

  /** Each compaction makes another replica begin its copy of the queue again. */
  #isBeingCopied(queue: ConsumeQueue): boolean {
    const { clock, segments } = this.#parts.store
    return clock.monoMs() < (segments.damage.copiedUntilMs.get(queue) ?? 0)
  }

  #isResting({ dirty, dirtyBytes, queue, reason }: Plan): boolean {
    const { beganMs = 0, futile, hasFailed } = this.#attempts.get(queue) ?? {}
    const nowMs = this.#parts.store.clock.monoMs()
    if (hasFailed) return nowMs < beganMs + RETRY_MS
    if (!futile || reason !== 'space') return false
    return dirty.end === futile.end || (dirtyBytes < futile.bytes * FUTILE_GROWTH && nowMs < futile.untilMs)
  }

  /** A queue that cannot be read is left out. A failure during its writing ends the round. */
  async #compact(parts: CompactionParts, plan: Plan, output: SegmentOutput): Promise<void> {
    const { clock } = parts.store
    const { dirty, dirtyBytes, queue } = plan
    const attempt: Attempt = { beganMs: clock.monoMs() }
    const compaction = new QueueCompaction(parts, plan)
    let isWriting = false
    this.#attempts.set(queue, attempt)
    try {
      isWriting = await compaction.prepare()
      if (isWriting) return await compaction.write(output)
      const untilMs = attempt.beganMs + (clock.monoMs() - attempt.beganMs) * FUTILE_REST_FACTOR
      attempt.futile = { end: dirty.end, bytes: dirtyBytes, untilMs }
    } catch (error) {
      attempt.hasFailed = !isBusy(error)
      if (isWriting) throw error
      this.#report(queue.topic, error)
    }
  }

  #compactionParts(round: CompactionRound): CompactionParts {
    const { memoryBytes, random, store } = this.#parts
    let checkedEnd = this.#hasGivenWay ? Number.POSITIVE_INFINITY : store.log.end
    this.#hasGivenWay = false
    return {
      ...this.#parts,
      reads: new QueueReads(store, { awaitsRepairs: false }),
      walk: new KeyWalk(),
      slices: new WorkSlices(store.clock, STEPS_PER_SLICE),
      keyMemoryBytes: keyMemoryOf(memoryBytes),
      seed: random.u32(),
      giveWay: () => {
        if (store.log.end - checkedEnd < store.log.files.fileBytes * CHECK_PART) return
        checkedEnd = store.log.end
        this.#hasGivenWay = round.hasFilled()
        if (this.#hasGivenWay) throw new MqError('busy', 'the disk is nearly full, so files are freed first')
      },
    }
  }

  #report(topic: string | undefined, error: unknown): void {
    const { log, store } = this.#parts
    if (store.isOpen)
      log[isBusy(error) ? 'info' : 'warn']({ topic, error: messageOf(error) }, 'could not compact; retrying')
  }
}
