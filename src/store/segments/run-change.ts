import type { Steps } from '../../base/steps.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { byDirectory, entryOf, type Manifest, type QueueStart } from './manifest.ts'
import { partOf, type QueueRange, type Run, runIndexFrom, type Segment } from './run.ts'
import type { RunTable, SealedQueue } from './run-table.ts'

export interface SegmentChange {
  /** Each of their runs replaces what older runs have in its range. Only a segment of the bucket replaces such a one. */
  readonly add?: readonly Segment[]
  /** Applied before `add`. The log serves these offsets again if it has them, and no later run is left. */
  readonly drop?: readonly QueueRange[]
  readonly dropSegments?: readonly Segment[]
  /** The keys of segments that the bucket now has as history. */
  readonly objects?: ReadonlyMap<Segment, string>
  /** Raises the first offsets of queues, in segments and in the log. */
  readonly starts?: readonly (TopicQueue & { readonly offset: number })[]
  /** The log is cut here. Drops the segments that depend on the rest. */
  readonly cutAt?: number
  readonly expiredEnd?: number
  /** Merged with the earlier ones. */
  readonly notes?: Readonly<Record<string, string>>
}

/** Computes the runs after a change. The table stays as it is until the change is durable. */
export class RunChange {
  readonly #table: RunTable
  readonly #queues = new Map<string, SealedQueue>()
  readonly #changed = new Map<Segment, Set<Run>>()
  readonly #segments = new Map<Segment, readonly Run[]>()
  readonly #starts = new Set<QueueStart>()
  #objects: ReadonlyMap<Segment, string> = new Map()

  constructor(table: RunTable) {
    this.#table = table
  }

  /** Drops the starts and the deleted topics that the log has left behind. No cut of the log undoes such a deletion. */
  *forgetBefore(logStart: number): Steps {
    const table = this.#table
    for (const queue of table.queues()) {
      const { start, topic } = queue
      if (start) this.#starts.add(start)
      if (table.isHidden(queue) && !table.isDeleted({ topic, lastPosition: logStart }))
        this.#clear(this.#edit(queue))
      else if (start && start.lastPosition < logStart) this.#setStart(this.#edit(queue), undefined)
      yield
    }
  }

  *take(
    { add = [], cutAt, drop = [], dropSegments = [], objects = new Map() }: SegmentChange,
    starts: readonly QueueStart[],
  ): Steps {
    this.#objects = objects
    const cutOff = this.#table.segments.filter(({ logEnd }) => cutAt !== undefined && logEnd > cutAt)
    for (const ranges of [...[...dropSegments, ...cutOff].map(({ named }) => named), drop]) {
      for (const range of ranges) yield this.#replace(this.#edit(range), range, [])
    }
    for (const segment of add) {
      this.#changed.set(segment, new Set())
      for (const run of segment.named) yield this.#add(run)
    }
    for (const start of starts) yield this.#raise(start)
    if (cutAt === undefined) return
    for (const start of [...this.#starts])
      if (start.lastPosition >= cutAt)
        this.#setStart(this.#edit(start), { ...start, lastPosition: cutAt - 1 })
  }

  *result(): Steps<Pick<Manifest, 'segments' | 'starts'>> {
    for (const segment of this.#table.segments) this.#segments.set(segment, segment.named)
    for (const [segment, runs] of this.#changed) {
      this.#segments.set(segment, [...runs].sort(byDirectory))
      yield
    }
    const left = [...this.#segments].filter(([, runs]) => runs.length > 0)
    return {
      segments: left.map(([segment, runs]) => entryOf(segment, runs, this.#objects.get(segment))),
      starts: [...this.#starts],
    }
  }

  /** @returns the segments that have no run left */
  apply(): Segment[] {
    for (const [segment, object] of this.#objects) segment.object = object
    this.#table.update(this.#segments, this.#queues.values())
    return [...this.#changed.keys()].filter(({ named }) => named.length === 0)
  }

  #add(run: Run): void {
    const queue = this.#editFor(run)
    run.segment.hasDeleted ||= !queue
    if (!queue) return
    for (const { end, from } of replacedBy(run, queue.runs))
      this.#replace(queue, { from, end }, partOf(run, Math.max(queue.start?.offset ?? 0, from), end))
  }

  #raise(start: QueueStart): void {
    const queue = this.#editFor(start)
    if (!queue || start.offset <= (queue.start?.offset ?? 0)) return
    const run = queue.runs[runIndexFrom(queue.runs, start.offset - 1)]
    const lastPosition = Math.min(start.lastPosition, run ? run.segment.logEnd - 1 : start.lastPosition)
    this.#replace(queue, { from: 0, end: start.offset }, [])
    this.#setStart(queue, { ...start, lastPosition })
  }

  /** A queue never mixes a deleted topic with its successor. The successor has priority. */
  #editFor(added: Run | QueueStart): SealedQueue | undefined {
    const queue = this.#edit(added)
    const isHidden = this.#table.isHidden(queue)
    if (this.#table.isDeleted(added))
      return isHidden || (queue.runs.length === 0 && !queue.start) ? queue : undefined
    if (isHidden) this.#clear(queue)
    return queue
  }

  #edit({ queueId, topic }: TopicQueue): SealedQueue {
    const key = `${queueId} ${topic}`
    const edited = this.#queues.get(key)
    if (edited) return edited
    const named = this.#table.named({ topic, queueId })
    const queue = { topic, queueId, runs: [...(named?.runs ?? [])], start: named?.start }
    this.#queues.set(key, queue)
    return queue
  }

  #clear(queue: SealedQueue): void {
    for (const { segment } of queue.runs) segment.hasDeleted = true
    this.#replace(queue, { from: 0, end: Number.POSITIVE_INFINITY }, [])
    this.#setStart(queue, undefined)
  }

  #setStart(queue: SealedQueue, start: QueueStart | undefined): void {
    if (queue.start) this.#starts.delete(queue.start)
    if (start) this.#starts.add(start)
    queue.start = start
  }

  #replace({ runs }: SealedQueue, { end, from }: Pick<Run, 'from' | 'end'>, added: readonly Run[]): void {
    if (from >= end) return
    const first = runIndexFrom(runs, from)
    let next = first
    while ((runs[next]?.from ?? end) < end) next++
    const old = runs.slice(first, next)
    const before = old.flatMap((run) => partOf(run, 0, from))
    const kept = [...before, ...added, ...old.flatMap((run) => partOf(run, end, run.end))]
    runs.splice(first, old.length, ...kept)
    for (const run of old) this.#runsOf(run.segment).delete(run)
    for (const run of kept) this.#runsOf(run.segment).add(run)
  }

  #runsOf(segment: Segment): Set<Run> {
    const runs = this.#changed.get(segment) ?? new Set(segment.named)
    this.#changed.set(segment, runs)
    return runs
  }
}

/** Other replicas rely on the runs in the bucket. A run that only this machine has must not displace them. */
function replacedBy(run: Run, older: readonly Run[]): readonly Range[] {
  if (run.segment.object !== undefined) return [run]
  const near = older.slice(runIndexFrom(older, run.from), runIndexFrom(older, run.end) + 1)
  const shared = near.filter(({ segment }) => segment.object !== undefined)
  return shared.length > 0 ? new RangeSet(shared).outside(run) : [run]
}
