import { groupedBy, highestOf, lowestOf } from '../../base/lists.ts'
import type { Segment } from '../../store/segments/run.ts'

/** Each segment costs a request when a replica or a replacement begins. */
const SEGMENTS_MAX = 256
const FOLDED_MAX = 16
/** A volume expires as a whole. So it has at most this share of its class, in bytes and in time. */
const VOLUME_PART = 1 / 8
/** Each row is written again whenever its volume grows, so it must grow by half. */
const GROWTH_MIN = 1.5

/**
 * Chooses neighbours of one class, preferring many small ones.
 * @param runsMax limit for the history, because each run costs memory
 * @param rowsMax limit for the size of the volume
 * @returns nothing if no fold is due
 */
export function planFold(history: readonly Segment[], runsMax: number, rowsMax: number): Segment[] {
  const hasManyRuns = sumOf(history, ({ named }) => named.length) > runsMax
  if (!hasManyRuns && history.filter(({ isRemote }) => isRemote).length <= SEGMENTS_MAX) return []
  const windows = [...groupedBy(history, ({ label }) => label).values()].flatMap((all) => [...windowsIn(all)])
  // a fold also deletes the local files
  const allowed = windows.filter(
    (each) => rowsOf(each) <= rowsMax && (hasManyRuns || each.every(({ isRemote }) => isRemote)),
  )
  const costOf = (window: readonly Segment[]): number => bytesOf(window) / (window.length - 1) ** 2
  return allowed.reduce((best, each) => (costOf(each) < costOf(best) ? each : best), allowed[0] ?? [])
}

function* windowsIn(all: Segment[]): Generator<Segment[]> {
  all.sort((one, other) => one.layout.lastPosition - other.layout.lastPosition)
  const [bytesMax, msMax] = [bytesOf(all) * VOLUME_PART, spanMsOf(all) * VOLUME_PART]
  for (let first = 0; first < all.length; first++) {
    for (let end = first + 2; end <= Math.min(first + FOLDED_MAX, all.length); end++) {
      const window = all.slice(first, end)
      if (bytesOf(window) > bytesMax || spanMsOf(window) > msMax) break
      if (rowsOf(window) >= GROWTH_MIN * highestOf(window.map((each) => rowsOf([each])))) yield window
    }
  }
}

function spanMsOf(segments: readonly Segment[]): number {
  const times = segments.map(({ layout }) => layout.lastStoredMs).filter((ms) => ms > 0)
  return highestOf(times) - lowestOf(times)
}

function rowsOf(segments: readonly Segment[]): number {
  return sumOf(segments, ({ layout, members }) => (members ? layout.blockCount : layout.runCount))
}

function bytesOf(segments: readonly Segment[]): number {
  return sumOf(segments, ({ recordBytes }) => recordBytes)
}

function sumOf(segments: readonly Segment[], amountOf: (segment: Segment) => number): number {
  return segments.reduce((sum, segment) => sum + amountOf(segment), 0)
}
