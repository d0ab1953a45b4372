import { firstIndexAsync } from '../../base/first-index.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { memberRunsOf } from '../../store/segments/member-runs.ts'
import { type Run, runIndexFrom } from '../../store/segments/run.ts'
import type { StartSearches } from './start-searches.ts'

/** A search also caches this many future start offsets, which saves bucket requests in later passes. */
const BOUNDARIES_MAX = 32
const BOUNDARY_INTERVAL_MS = 1000

/** A cached start offset: all records before `offset` were stored before `limitMs`. */
interface TimeBoundary {
  readonly limitMs: number
  readonly offset: number
}

/** The offsets at which a volume's member segments begin, each with the run's remaining bytes from there. */
interface MemberBoundaries {
  readonly run: Run
  readonly cuts: readonly { readonly offset: number; readonly bytes: number }[]
}

/**
 * Finds how far records in the bucket have expired. Whole runs need no request; the rest is searched in the background.
 */
export class RemoteStarts {
  readonly #store: MessageStore
  readonly #searches: StartSearches
  /** The cached start offsets of each queue, ascending. The first one is for the time that was searched. */
  readonly #timeBoundaries = new WeakMap<ConsumeQueue, readonly TimeBoundary[]>()
  readonly #memberBoundaries = new WeakMap<ConsumeQueue, MemberBoundaries>()

  constructor(store: MessageStore, searches: StartSearches) {
    this.#store = store
    this.#searches = searches
  }

  /** Returns an offset before which all records have expired. Undefined if finding it needs no bucket access. */
  of(queue: ConsumeQueue, limitMs: number): number | undefined {
    const { sealed, segments } = this.#store
    const remoteEnd = sealed.remoteEnd(queue)
    const runs = segments.runsOf(queue).filter(({ bytes, end }) => bytes > 0 && end <= remoteEnd)
    const index = runs.findIndex(({ lastStoredMs }) => lastStoredMs >= limitMs)
    const run = runs[index]
    if (!run) return undefined
    const marks = this.#timeBoundaries.get(queue) ?? []
    const found = marks.findLast((mark) => mark.limitMs <= limitMs)
    const isKnown = run.firstStoredMs >= limitMs || (found !== undefined && found !== marks.at(-1))
    if (!isKnown) this.#searches.request(queue, { time: () => this.#searchByTime(queue, limitMs) })
    return Math.max(runs[index - 1]?.end ?? 0, found?.offset ?? 0)
  }

  /** Advances a start offset past the oldest segments of a run in a bucket volume, while `bytesMin` remain. */
  keeping(queue: ConsumeQueue, from: number, bytesMin: number): number {
    const runs = this.#store.segments.runsOf(queue)
    const run = runs[runIndexFrom(runs, from)]
    if (!run?.segment.members || run.from !== from) return from
    const known = this.#memberBoundaries.get(queue)
    const cuts = known?.run.segment === run.segment && known.run.end === run.end ? known.cuts : []
    const found = cuts.findLast(({ bytes }) => bytes >= bytesMin)
    if (found === cuts.at(-1))
      this.#searches.request(queue, { size: () => this.#searchBySize(queue, run, bytesMin) })
    return Math.max(found?.offset ?? 0, from)
  }

  async #searchBySize(queue: ConsumeQueue, run: Run, bytesMin: number): Promise<void> {
    const cuts = [{ offset: run.end, bytes: 0 }]
    let bytes = 0
    for (const member of (await memberRunsOf(this.#store.segments, run)).reverse()) {
      bytes += member.bytes
      cuts.push({ offset: member.from, bytes })
      if (bytes >= bytesMin) break
    }
    this.#memberBoundaries.set(queue, { run, cuts: cuts.reverse().slice(0, BOUNDARIES_MAX) })
  }

  async #searchByTime(queue: ConsumeQueue, limitMs: number): Promise<void> {
    const store = this.#store
    const first = await store.search.offsetByTime(queue, limitMs, 'LOWER')
    const { records } = await store.segments.reads.block(queue, first)
    const next = new Map<number, TimeBoundary>()
    for (const { count, queueOffset, storeTimestampMs } of recordsIn(records))
      next.set(Math.floor(storeTimestampMs / BOUNDARY_INTERVAL_MS), {
        limitMs: storeTimestampMs + 1,
        offset: queueOffset + count,
      })
    const offset = await beforeGap(store, queue, first)
    this.#timeBoundaries.set(queue, [{ limitMs, offset }, ...next.values()].slice(0, BOUNDARIES_MAX))
  }
}

/** Moves an offset back over the preceding offsets that have no record in segments, at most to `offsetMin`. */
export async function beforeGap(
  { segments }: MessageStore,
  queue: ConsumeQueue,
  offset: number,
  offsetMin = 0,
): Promise<number> {
  const isGap = async (from: number): Promise<boolean> =>
    (await segments.reads.block(queue, from, offset)).records.length === 0
  if (offset <= offsetMin || offset > queue.sealedEnd || !(await isGap(offset - 1))) return offset
  return firstIndexAsync(Math.max(queue.localStart, offsetMin), offset, isGap)
}
