import { WorkSlices } from '../../../base/work-slices.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Urgency } from '../../../store/retention/retention-rules.ts'
import { partOf, type Run, type Segment } from '../../../store/segments/run.ts'
import { entryBytes } from '../../../store/sizes/entry-bytes.ts'
import { QueueBytes } from '../../../store/sizes/queue-bytes.ts'
import { shuttingDown } from '../../shutting-down.ts'
import type { OffsetRange } from '../../topics/view/queue-source.ts'
import type { QueueViews } from '../../topics/view/queue-views.ts'
import type { TopicPolicies, TopicPolicy } from '../topic-policies.ts'
import { cleanRunsOf, tombstonesSinceMsOf } from './clean-notes.ts'
import {
  type CompactionReason,
  compactionReasonOf,
  type DirtyRecords,
  haveTombstonesExpired,
} from './compaction-rules.ts'

/** Small segment files are merged when there are this many. Queues compacted one by one would each leave a file. */
const SMALL_FILES_MAX = 16
const SMALL_FILE_BYTES = 1024 * 1024

const QUEUES_PER_SLICE = 256

/** What to compact in one queue. */
export interface CompactionPlan {
  readonly queue: ConsumeQueue
  readonly policy: TopicPolicy
  /** The queue's start offset. Records before it are deleted. */
  readonly start: number
  /** Whether tombstones must stay, because older runs in the bucket are never compacted and may have their values. */
  readonly keepsTombstones: boolean
  readonly clean: readonly Run[]
  /** The offsets that are not compacted yet. Empty if only already compacted runs are rewritten. */
  readonly dirty: OffsetRange
  readonly dirtyBytes: number
  readonly reason: CompactionReason | undefined
}

export interface CompactionPlannerParts {
  readonly store: MessageStore
  readonly policies: TopicPolicies
  readonly views: QueueViews
  readonly sizes: { queueIdsOf(topic: string): number[] }
}

/** Finds the queues to compact. An idle queue costs no disk access after its first check. */
export class CompactionPlanner {
  readonly #parts: CompactionPlannerParts
  readonly #logBytes: QueueBytes
  readonly #slices: WorkSlices
  readonly #firstDirty = new WeakMap<ConsumeQueue, { readonly offset: number; readonly storedMs: number }>()

  constructor(parts: CompactionPlannerParts) {
    const { store } = parts
    this.#parts = parts
    this.#slices = new WorkSlices(store.clock, QUEUES_PER_SLICE)
    this.#logBytes = new QueueBytes(store.clock, (queue, range) =>
      store.isOpen ? entryBytes(store.log.files, queue, range) : Promise.reject(shuttingDown()),
    )
  }

  /** Plans the compactions that are due. Call it inside `Segments.exclusive`. */
  async find(urgency: Urgency, onError: (topic: string, error: unknown) => void): Promise<CompactionPlan[]> {
    const { policies, store } = this.#parts
    const plans: CompactionPlan[] = []
    for (const topic of policies.topics()) {
      for (const queueId of this.#compactedIdsOf(topic)) {
        if (this.#slices.isDue()) await this.#slices.pause()
        if (!store.isOpen) throw shuttingDown()
        const plan = await this.#planOf(topic, queueId, urgency).catch((error) => void onError(topic, error))
        if (plan) plans.push(plan)
      }
    }
    const due = plans.filter(({ reason }) => reason !== undefined)
    return due.length > 0
      ? [...due, ...plansWithSmallFiles(plans.filter(({ reason }) => reason === undefined))]
      : due
  }

  #compactedIdsOf(topic: string): number[] {
    const { policies, sizes } = this.#parts
    return policies.of(topic).isCompacted ? sizes.queueIdsOf(topic) : []
  }

  async #planOf(topic: string, queueId: number, urgency: Urgency): Promise<CompactionPlan | undefined> {
    const { policies, store, views } = this.#parts
    const [queue, policy] = [store.queues.existing(topic, queueId), policies.of(topic)]
    if (!queue || !policy.isCompacted) return undefined
    const { isReady, stableEnd, start } = views.of(queue, 'topic', 'stable')
    // Skip a queue with older records outside the segments: a value there would outlive its tombstone.
    if (!isReady || start < queue.localStart) return undefined
    const runs = store.segments.runsOf(queue)
    const ownFrom = Math.max(start, store.sealed.tieredEnd(queue))
    const keepsTombstones = ownFrom > start
    const clean = cleanRunsOf(runs.filter(({ end }) => end > ownFrom))
    // A compacted run can be too young only if min.compaction.lag.ms was raised. Wait until it is old enough.
    if (clean.some(({ bytes, lastStoredMs }) => bytes > 0 && this.#isYoung(lastStoredMs, policy)))
      return undefined
    const from = clean.at(-1)?.end ?? ownFrom
    const isExpired =
      !keepsTombstones && clean.some((run) => haveTombstonesExpired(store, tombstonesSinceMsOf(run), policy))
    const idle = { queue, policy, start, keepsTombstones, clean, dirty: { from, end: from }, dirtyBytes: 0 }
    const dirt = from < stableEnd ? await this.#dirtyRecordsOf(idle, stableEnd) : undefined
    const reason = dirt && compactionReasonOf(dirt, policy, urgency)
    const plan = dirt && reason ? { ...idle, dirty: { from, end: dirt.end }, dirtyBytes: dirt.bytes } : idle
    return { ...plan, reason: isExpired ? 'due' : reason }
  }

  async #dirtyRecordsOf(
    plan: Omit<CompactionPlan, 'reason'>,
    stableEnd: number,
  ): Promise<(DirtyRecords & { end: number }) | undefined> {
    const { search, segments, time } = this.#parts.store
    const { clean, policy, queue } = plan
    const { from } = plan.dirty
    const firstMs = await this.#storedMsFrom(queue, from)
    if (this.#isYoung(firstMs, policy)) return undefined
    const isAllOld = !this.#isYoung(queue.lastStoreTimestampMs || time.nowMs(), policy)
    const end = isAllOld
      ? stableEnd
      : Math.min(
          stableEnd,
          await search.offsetByTime(queue, this.#parts.store.expiryTime(policy.compactionLagMs) + 1, 'LOWER'),
        )
    if (end <= from) return undefined
    const logFrom = Math.max(from, queue.sealedEnd)
    const logBytes = logFrom < end ? await this.#logBytes.between(queue, logFrom, end) : 0
    const bytes = logBytes + sizeOf(segments.runsOf(queue).flatMap((run) => partOf(run, from, end)))
    return { end, bytes, cleanBytes: sizeOf(clean), ageMs: time.ageMs(firstMs), hasLeftLog: from < logFrom }
  }

  #isYoung(storedMs: number, { compactionLagMs }: TopicPolicy): boolean {
    return compactionLagMs > 0 && storedMs > this.#parts.store.expiryTime(compactionLagMs)
  }

  /** Returns the cached store time of the first dirty record. A damaged one gets the time of its first lookup. */
  async #storedMsFrom(queue: ConsumeQueue, offset: number): Promise<number> {
    const { search, time } = this.#parts.store
    const known = this.#firstDirty.get(queue)
    if (known?.offset === offset) return known.storedMs
    const storedMs = (await search.storedMsAt(queue, offset)) ?? time.nowMs()
    this.#firstDirty.set(queue, { offset, storedMs })
    return storedMs
  }
}

/** Returns the plans that have runs in small segment files, if there are too many such files. */
function plansWithSmallFiles(plans: readonly CompactionPlan[]): CompactionPlan[] {
  const smallOf = ({ clean }: CompactionPlan): Segment[] =>
    clean.flatMap(({ segment }) => (segment.bytes < SMALL_FILE_BYTES ? segment : []))
  const isDue = new Set(plans.flatMap(smallOf)).size >= SMALL_FILES_MAX
  return isDue ? plans.filter((plan) => smallOf(plan).length > 0) : []
}

function sizeOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { bytes }) => sum + bytes, 0)
}
