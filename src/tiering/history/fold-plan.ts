import { groupedBy, highestOf, lowestOf } from '../../base/lists.ts'
import type { Segment } from '../../store/segments/run.ts'

/** Remote segments above this count are merged into volumes: each costs a request when a new replica starts. */
const REMOTE_SEGMENTS_MAX = 256
const SEGMENTS_PER_MERGE_MAX = 16
/** Largest part of a retention class, in bytes and in time, that one volume covers, as it only expires whole. */
const VOLUME_FRACTION_MAX = 1 / 8
/** Minimum factor by which a merge must grow a volume, because each merge rewrites all of its rows. */
const GROWTH_MIN = 1.5

/**
 * Chooses adjacent segments of one retention class to merge into a volume, preferring many small ones.
 * @param runsMax limit for the runs of the history, because each run costs memory
 * @param rowsMax limit for the size of the volume
 * @returns an empty list if no merge is needed
 */
export function planVolumeMerge(history: readonly Segment[], runsMax: number, rowsMax: number): Segment[] {
  const hasManyRuns = sumOf(history, ({ named }) => named.length) > runsMax
  if (!hasManyRuns && history.filter(({ isRemote }) => isRemote).length <= REMOTE_SEGMENTS_MAX) return []
  const windows = [...groupedBy(history, ({ label }) => label).values()].flatMap((all) => [
    ...mergeCandidatesIn(all),
  ])
  // Merge segments with local files only if there are too many runs, because a merge deletes those files.
  const allowed = windows.filter(
    (each) => rowCountOf(each) <= rowsMax && (hasManyRuns || each.every(({ isRemote }) => isRemote)),
  )
  const costOf = (window: readonly Segment[]): number => bytesOf(window) / (window.length - 1) ** 2
  return allowed.reduce((best, each) => (costOf(each) < costOf(best) ? each : best), allowed[0] ?? [])
}

function* mergeCandidatesIn(all: Segment[]): Generator<Segment[]> {
  all.sort((one, other) => one.layout.lastPosition - other.layout.lastPosition)
  const [bytesMax, msMax] = [bytesOf(all) * VOLUME_FRACTION_MAX, spanMsOf(all) * VOLUME_FRACTION_MAX]
  for (let first = 0; first < all.length; first++) {
    for (let end = first + 2; end <= Math.min(first + SEGMENTS_PER_MERGE_MAX, all.length); end++) {
      const window = all.slice(first, end)
      if (bytesOf(window) > bytesMax || spanMsOf(window) > msMax) break
      if (rowCountOf(window) >= GROWTH_MIN * highestOf(window.map((each) => rowCountOf([each])))) yield window
    }
  }
}

function spanMsOf(segments: readonly Segment[]): number {
  const times = segments.map(({ layout }) => layout.lastStoredMs).filter((ms) => ms > 0)
  return highestOf(times) - lowestOf(times)
}

function rowCountOf(segments: readonly Segment[]): number {
  return sumOf(segments, ({ layout, members }) => (members ? layout.blockCount : layout.runCount))
}

function bytesOf(segments: readonly Segment[]): number {
  return sumOf(segments, ({ recordBytes }) => recordBytes)
}

function sumOf(segments: readonly Segment[], amountOf: (segment: Segment) => number): number {
  return segments.reduce((sum, segment) => sum + amountOf(segment), 0)
}
