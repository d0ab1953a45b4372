import { firstIndex } from '../../base/first-index.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { IndexedSpan } from '../consume-queue/queue-times.ts'
import type { TimeIndex } from '../consume-queue/time-index.ts'
import type { Range } from '../files/range-set.ts'
import { partOf, type Run, type Segment } from '../segments/run.ts'
import { SegmentTables } from '../segments/segment-tables.ts'
import type { Segments } from '../segments/segments.ts'
import { memberRun } from '../segments/volume.ts'

/** A range of queue offsets, with upper bounds for the timestamps of its records. */
export interface TimeSpan extends Range {
  /** Upper bound for the producer timestamps in the span. */
  readonly latestMs: number
  readonly lastStoredMs: number
  /** Divides this range into smaller ranges with tighter time bounds. @throws the disk's error; MqError busy */
  readonly parts?: () => Promise<TimeSpan[]>
  /** Set if the time index lacks these records. The caller reads them, and passes their times to `TimeIndex.keep`. */
  readonly isUnread?: boolean
}

interface Store {
  readonly segments: Segments
  readonly timeIndex: TimeIndex<ConsumeQueue>
}

const NO_LIMITS = { latestMs: Number.POSITIVE_INFINITY, lastStoredMs: Number.POSITIVE_INFINITY }

/** Divides a queue into offset ranges with known time bounds, for one search by time. Lists have no gaps. */
export class TimeSpans {
  readonly #store: Store
  readonly #queue: ConsumeQueue
  #indexed: Promise<TimeSpan[]> | undefined

  constructor(store: Store, queue: ConsumeQueue) {
    this.#store = store
    this.#queue = queue
  }

  of(range: Range): TimeSpan[] {
    const runs = this.#store.segments.runsOf(this.#queue).map((run) => this.#spanOfRun(run, run.segment))
    return coverRange(runs, range, (gap) => ({
      ...gap,
      ...NO_LIMITS,
      parts: () => this.#fromIndex(gap, unindexedSpan),
    }))
  }

  /** Returns a run's offsets and time bounds. `named` is the run's segment, or the volume that contains it. */
  #spanOfRun(run: Run, named: Segment): TimeSpan {
    const inTables = (range: Range): TimeSpan => ({
      ...range,
      ...timeBoundsOf(run, run),
      parts: () => this.#fromTables(partOf(run, range.from, range.end)[0] ?? run, named),
    })
    const whole = inTables({ from: run.from, end: run.end })
    return Number.isFinite(run.latestMs) ? whole : { ...whole, parts: () => this.#fromIndex(run, inTables) }
  }

  async #fromIndex(range: Range, ofGap: (gap: Range) => TimeSpan): Promise<TimeSpan[]> {
    this.#indexed ??= this.#store.timeIndex.spansOf(this.#queue).then(withoutOverlaps)
    return coverRange(await this.#indexed, range, ofGap)
  }

  async #fromTables(run: Run, named: Segment): Promise<TimeSpan[]> {
    const { damage, reads } = this.#store.segments
    const rows = await reads.find(function* () {
      // A segment without valid runs was dropped, so its files may be gone.
      return named.named.length === 0 ? [] : yield* new SegmentTables(run.segment, damage).timedRows(run)
    })
    const spans = rows.map((row, index): TimeSpan => {
      if (run.segment.members)
        return this.#spanOfRun({ ...memberRun(run, row), latestMs: row.latestMs }, named)
      // If the block table is intact, offsets between two blocks have no record, so they can join the later range.
      const before = rows.length === run.endBlock - run.firstBlock ? (rows[index - 1]?.end ?? 0) : row.from
      return {
        from: before,
        end: row.end,
        ...timeBoundsOf(row, run),
        isUnread: !Number.isFinite(row.latestMs),
      }
    })
    return coverRange(spans, run, (gap) => ({ ...unindexedSpan(gap), ...timeBoundsOf(run, run) }))
  }
}

/** Time bounds of a range of a run. Without stored producer timestamps, they are derived from the store time. */
function timeBoundsOf(
  { lastStoredMs, latestMs }: Omit<TimeSpan, keyof Range>,
  run: Run,
): Omit<TimeSpan, keyof Range> {
  return { lastStoredMs, latestMs: Math.min(latestMs, lastStoredMs + run.aheadMs) }
}

function unindexedSpan(range: Range): TimeSpan {
  return { ...range, ...NO_LIMITS, isUnread: true }
}

/** Returns the time index entries without overlaps. They are copies, because the newest entries still grow. */
function withoutOverlaps(spans: readonly IndexedSpan[]): TimeSpan[] {
  const disjoint: TimeSpan[] = []
  for (const { end, from, lastStoredMs, latestMs } of spans) {
    const before = disjoint.at(-1)?.end ?? 0
    if (end > before) disjoint.push({ from: Math.max(from, before), end, latestMs, lastStoredMs })
  }
  return disjoint
}

/** Clips ascending time index ranges to `range`, and fills each gap between them with the result of `ofGap`. */
function coverRange(spans: readonly TimeSpan[], range: Range, ofGap: (gap: Range) => TimeSpan): TimeSpan[] {
  const all: TimeSpan[] = []
  let at = range.from
  const first = firstIndex(0, spans.length, (index) => (spans[index] as TimeSpan).end > at)
  for (let index = first; (spans[index]?.from ?? range.end) < range.end && at < range.end; index++) {
    const span = spans[index] as TimeSpan
    if (span.from > at) all.push(ofGap({ from: at, end: span.from }))
    const part = { from: Math.max(at, span.from), end: Math.min(span.end, range.end) }
    if (part.from < part.end) all.push({ ...span, ...part })
    at = Math.max(at, part.end)
  }
  if (at < range.end) all.push(ofGap({ from: at, end: range.end }))
  return all
}
