import { firstIndex } from '../../base/first-index.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { QueueList } from '../../store/copy/record-source.ts'
import { TRACE_QUEUE } from '../../store/damage/record-traces.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import { type CopyParts, RangeCopy } from './range-copy.ts'
import type { SourceReplica } from './source-replicas.ts'

const CATCH_UP_MS = 5000

/** The number of queues that are opened per turn. */
const SLICE_QUEUES = 32

/**
 * Copies the missing live records before a log offset from a replica into local segments. A later call resumes the
 * copy, even from another replica.
 * @returns whether nothing is missing
 */
export async function backfill(parts: CopyParts, before: number): Promise<boolean> {
  const { sources, store } = parts
  const source = sources.best
  if (!source) return false
  let isComplete = !source.lacksSorted
  for (let after: string | undefined = ''; after !== undefined; ) {
    const list = await listAfterCatchUp(parts, source, after)
    if (!list) return false
    await adoptExpiredEnd(parts, source)
    if (store.tier) await store.tier.catchUp()
    const queues = await rangesToCopy(parts, list)
    const holes = await RangeCopy.run(parts, async (copy) => {
      const slices = new WorkSlices(store.clock, SLICE_QUEUES)
      for (const listed of queues) {
        if (slices.isDue()) await slices.pause()
        if (store.isOpen) await copy.add(listed, missingRangesOf(parts, listed, { before, source }))
      }
    })
    if (!store.isOpen) return false
    await advanceQueueEnds(parts, list.queues, before)
    if (holes.length > 0) {
      // Catch up with the source's log first, because it may have deleted the missing ranges' topics during the copy.
      if (!(await listAfterCatchUp(parts, source, after))) return false
      isComplete &&= holes.every(({ topic }) => isDeleted(parts, topic, before))
    }
    after = list.next
  }
  return isComplete
}

/** The ranges to copy. On a full disk, skips records that are already freed here but that the source still has. */
async function rangesToCopy({ store }: CopyParts, { queues }: QueueList): Promise<readonly QueueRange[]> {
  const rules = store.damage.sorted.needsSpace ? store.retentionRules?.rules() : undefined
  if (!rules || !(await store.retentionRules?.whenSettled())) return queues
  return queues
    .map((queue) => ({ ...queue, from: Math.max(queue.from, rules.startOf(queue)) }))
    .filter(({ end, from }) => from < end)
}

/** Stores the source replica's expiry offset first, or the records of an unfinished copy would count as expired. */
async function adoptExpiredEnd({ store }: CopyParts, source: SourceReplica): Promise<void> {
  const expiredEnd = Math.min(source.expiredEnd, store.expiredEnd)
  if (store.damage.sorted.isIncomplete && expiredEnd !== store.segments.expiredEnd)
    await store.segments.exclusive(() => store.segments.commit({ expiredEnd }))
}

/** Lists the source's queues, once the local log has caught up. Only then are the local queue offsets comparable. */
async function listAfterCatchUp(
  { logEnd, sources, store }: CopyParts,
  source: SourceReplica,
  after: string,
): Promise<QueueList | undefined> {
  const reaches = async (end: number): Promise<boolean> => {
    await waitUntil(store.clock, () => !store.isOpen || store.confirmedEnd >= end, CATCH_UP_MS)
    return store.isOpen && store.confirmedEnd >= end
  }
  const list = (await reaches(source.confirmedEnd))
    ? await source.records.list(after).catch((error) => void sources.failed(source.name, error))
    : undefined
  if (!list || !(await reaches(list.confirmedEnd))) {
    sources.pending.add(source.name)
    return undefined
  }
  // Sync the log first, so that a power loss cannot leave segments without their log.
  if (store.log.durableEnd <= logEnd) await store.log.datasync()
  return list
}

/** Advances local queues to the source's end offsets. They end early if their last records are missing or damaged. */
async function advanceQueueEnds(
  parts: CopyParts,
  listed: readonly QueueRange[],
  before: number,
): Promise<void> {
  const { store } = parts
  const { queues } = store
  const slices = new WorkSlices(store.clock, SLICE_QUEUES)
  let hasChanged = false
  for (const { topic, queueId, end } of listed) {
    if (slices.isDue()) await slices.pause()
    if (!store.isOpen) return
    if (topic === TRACE_QUEUE.topic || isDeleted(parts, topic, before)) continue
    if ((queues.existing(topic, queueId)?.nextOffset ?? 0) >= end) continue
    const queue = queues.queue(queues.topic(topic), queueId)
    const lastRecordAt = store.expiredQueues.positionOf(topic)
    if (!queues.continueAt(queue, { queueOffset: end, lastRecordAt })) queue.extendTo(end)
    queues.markDirty(queue)
    hasChanged = true
  }
  store.retentionRules?.copied()
  if (hasChanged) await store.expiredQueues.save()
}

function missingRangesOf(
  parts: CopyParts,
  listed: QueueRange,
  { before, source }: { readonly before: number; readonly source: SourceReplica },
): readonly Range[] {
  const { expiredEnd, queues, segments } = parts.store
  if (isDeleted(parts, listed.topic, before)) return []
  const runs = new RangeSet(segments.runsOf(listed))
  if (listed.topic === TRACE_QUEUE.topic) return runs.outside({ from: listed.from, end: before })
  const queue = queues.existing(listed.topic, listed.queueId)
  let { from, end } = listed
  if (queue && queue.logStart < queue.maxOffset) {
    const later = firstIndex(
      queue.logStart,
      queue.maxOffset,
      (offset) => (queue.logEntry(offset)?.physicalOffset ?? before) >= before,
    )
    if (later < queue.maxOffset) end = Math.min(end, later)
    // Start earlier, because a full disk may have made the source replica delete records that are still live here.
    if (source.expiredEnd > expiredEnd && from < end) from = Math.min(from, queue.logStart)
  }
  return runs.outside({ from, end })
}

function isDeleted({ store }: CopyParts, topic: string, before: number): boolean {
  return (store.deletions.all.get(topic) ?? -1) >= before
}
