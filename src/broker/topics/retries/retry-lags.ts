import { isRetryTopic } from '../../../protocol/model/names.ts'
import { ownerIn } from '../../../protocol/model/retry-owner.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { QueueViews } from '../view/queue-views.ts'
import type { RetryOwners } from './retry-owners.ts'
import { scanCheckedRecord } from './retry-record.ts'

/** Maximum number of records that one lag count reads. The next count continues after them. */
const RECORDS_PER_COUNT_MAX = 1024

interface RetryLagParts {
  readonly views: QueueViews
  readonly retryOwners: RetryOwners
}

/** A range of a shared retry queue in which the retries of other groups have been counted. */
interface CountedRange {
  readonly from: number
  end: number
  /** Offset of the group's first own retry in the range, or `end` if it has none. */
  next: number
  foreignCount: number
}

const countedRangesByQueue = new WeakMap<ConsumeQueue, Map<string, CountedRange>>()

/**
 * Subtracts other owners' retries from a group's lag. `next` is the offset of the group's first own retry.
 * @returns undefined if there is nothing to subtract, as in all topics that are not shared
 * @throws the disk's error
 */
export function ownLagIn(
  parts: RetryLagParts,
  group: string,
  queue: ConsumeQueue,
  lag: number,
): Promise<{ lag: number; next: number }> | undefined {
  if (lag === 0 || !isRetryTopic(queue.topic) || !ownerIn(queue.topic, group)) return undefined
  const isShared = parts.retryOwners.candidatesOf(queue.topic).some((owner) => owner.group !== group)
  return isShared ? countOwnLag(parts, group, queue, lag) : undefined
}

async function countOwnLag(
  { retryOwners, views }: RetryLagParts,
  group: string,
  queue: ConsumeQueue,
  lag: number,
): Promise<{ lag: number; next: number }> {
  const byGroup = countedRangesByQueue.get(queue) ?? new Map<string, CountedRange>()
  countedRangesByQueue.set(queue, byGroup)
  const [known, from, view] = [byGroup.get(group), queue.maxOffset - lag, views.of(queue)]
  const isValid = known?.from === from && known.end <= queue.maxOffset
  // Work on a copy, because a report and a metrics scrape can count at the same time.
  const counted = isValid ? { ...known } : { from, end: from, next: from, foreignCount: 0 }
  for (
    const end = Math.min(counted.end + RECORDS_PER_COUNT_MAX, queue.maxOffset);
    counted.end < end;
    counted.end++
  ) {
    if (view.isRemote(counted.end)) break
    const bytes = await view.recordAt(counted.end)
    const record = bytes && scanCheckedRecord(bytes)
    if (!record || retryOwners.ownersOf(record).some((owner) => owner.group === group)) continue
    counted.foreignCount++
    if (counted.next === counted.end) counted.next++
  }
  byGroup.set(group, counted)
  return { lag: lag - counted.foreignCount, next: counted.next }
}
