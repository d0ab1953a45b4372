import { firstIndex } from '../../base/first-index.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { QueueList } from '../../store/copy/record-source.ts'
import { TRACE_QUEUE } from '../../store/damage/record-traces.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import { type CopyParts, RangeCopy } from './range-copy.ts'
import type { Source } from './sources.ts'

const CATCH_UP_MS = 5000

/** Queues that are opened per turn. */
const SLICE_QUEUES = 32

/**
 * Copies the live records before a log offset into segments, as far as these lack them. So a second call continues
 * the first, also with another source.
 * @returns whether nothing is missing
 */
export async function backfill(parts: CopyParts, before: number): Promise<boolean> {
  const { sources, store } = parts
  const source = sources.best
  if (!source) return false
  let isComplete = !source.lacksSorted
  for (let after: string | undefined = ''; after !== undefined; ) {
    const list = await reachedList(parts, source, after)
    if (!list) return false
    await takeExpiredEnd(parts, source)
    if (store.tier) await store.tier.catchUp()
    const queues = await wantedOf(parts, list)
    const holes = await RangeCopy.run(parts, async (copy) => {
      const slices = new WorkSlices(store.clock, SLICE_QUEUES)
      for (const listed of queues) {
        if (slices.isDue()) await slices.pause()
        if (store.isOpen) await copy.add(listed, lackingOf(parts, listed, { before, source }))
      }
    })
    if (!store.isOpen) return false
    await continueQueues(parts, list.queues, before)
    if (holes.length > 0) {
      // the source may have deleted their topics during the copy
      if (!(await reachedList(parts, source, after))) return false
      isComplete &&= holes.every(({ topic }) => isDeleted(parts, topic, before))
    }
    after = list.next
  }
  return isComplete
}

/** A source can have deleted records for a long time. A full disk must not get them again after it has freed them. */
async function wantedOf({ store }: CopyParts, { queues }: QueueList): Promise<readonly QueueRange[]> {
  const rules = store.damage.sorted.needsSpace ? store.keeper?.rules() : undefined
  if (!rules || !(await store.keeper?.whenSettled())) return queues
  return queues
    .map((queue) => ({ ...queue, from: Math.max(queue.from, rules.startOf(queue)) }))
    .filter(({ end, from }) => from < end)
}

/** This precedes the records. Those of a copy that is never completed would otherwise count as expired. */
async function takeExpiredEnd({ store }: CopyParts, source: Source): Promise<void> {
  const expiredEnd = Math.min(source.expiredEnd, store.expiredEnd)
  if (store.damage.sorted.isIncomplete && expiredEnd !== store.segments.expiredEnd)
    await store.segments.exclusive(() => store.segments.commit({ expiredEnd }))
}

/** The log comes first. Only then do the queues here show which of the listed offsets are before it. */
async function reachedList(
  { logEnd, sources, store }: CopyParts,
  source: Source,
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
  // a power loss must not leave segments without their log
  if (store.log.durableEnd <= logEnd) await store.log.datasync()
  return list
}

/** A queue ends too early if its last records are not in the log here, or in a damaged part of it. */
async function continueQueues(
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
    if (!queues.continueAt(queue, { queueOffset: end, lastRecordAt })) queue.keepUpTo(end)
    queues.markDirty(queue)
    hasChanged = true
  }
  store.keeper?.copied()
  if (hasChanged) await store.expiredQueues.save()
}

function lackingOf(
  parts: CopyParts,
  listed: QueueRange,
  { before, source }: { readonly before: number; readonly source: Source },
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
    // a full disk may have forced the source to delete what is alive here
    if (source.expiredEnd > expiredEnd && from < end) from = Math.min(from, queue.logStart)
  }
  return runs.outside({ from, end })
}

function isDeleted({ store }: CopyParts, topic: string, before: number): boolean {
  return (store.deletions.all.get(topic) ?? -1) >= before
}
