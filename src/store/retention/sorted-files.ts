import type { Segment } from '../segments/run.ts'

/** A log file that was sorted into segments before it expired. Its records still expire at the file's normal time. */
export interface SortedFile {
  readonly start: number
  /** Latest store time of this file's records that are still in segments. */
  readonly storedMs: number
}

/**
 * Derives from the segments which log files of a range were sorted into them, so that nothing else is saved.
 * @returns oldest first, without those of which nothing is left
 */
export function sortedFilesOf(
  segments: readonly Segment[],
  { end, fileBytes, from }: { readonly from: number; readonly end: number; readonly fileBytes: number },
): SortedFile[] {
  const times = new Map<number, number>()
  for (const segment of segments) {
    if (segment.logEnd <= from) continue
    for (const { bytes, lastPosition, lastStoredMs } of segment.named) {
      if (bytes === 0 || lastPosition < from || lastPosition >= end) continue
      const start = lastPosition - (lastPosition % fileBytes)
      if (lastStoredMs > (times.get(start) ?? -1)) times.set(start, lastStoredMs)
    }
  }
  return Array.from(times, ([start, storedMs]) => ({ start, storedMs })).sort(
    (one, other) => one.start - other.start,
  )
}
