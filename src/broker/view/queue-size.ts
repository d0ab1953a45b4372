import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { AsyncLookup } from '../../store/read/async-lookup.ts'

const SAMPLES = 16
const SAMPLE_ENTRIES = 256

/**
 * Returns the bytes that the local log has of a queue from an offset on. It is exact up to 4,096 records. For more, it
 * is estimated from evenly spread samples, so that appends need no counter.
 */
export async function localSizeBytes(
  search: AsyncLookup,
  queue: ConsumeQueue,
  start: number,
): Promise<number> {
  const [first, end] = [Math.max(start, queue.localStart), queue.maxOffset]
  const step = Math.max(Math.ceil((end - first) / SAMPLES), SAMPLE_ENTRIES)
  let bytes = 0
  for (let from = first; from < end; from += step) {
    const covered = Math.min(step, end - from)
    const count = Math.min(covered, SAMPLE_ENTRIES)
    bytes += ((await search.recordBytes(queue, { from, count })) * covered) / count
  }
  return Math.round(bytes)
}
