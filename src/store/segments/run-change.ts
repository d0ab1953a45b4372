import type { Steps } from '../../base/steps.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { byDirectory, entryOf, type Manifest, type QueueStart } from './manifest.ts'
import { partOf, type QueueRange, type Run, runIndexFrom, type Segment } from './run.ts'
import type { RunTable, SealedQueue } from './run-table.ts'

export interface SegmentChange {
  /** New segments. Their runs replace older runs in the same range; only an uploaded one replaces an uploaded one. */
  readonly add?: readonly Segment[]
  /** Queue ranges to drop from segments, before `add` is applied. The log serves them again if it still has them. */
  readonly drop?: readonly QueueRange[]
  readonly dropSegments?: readonly Segment[]
  /** The bucket keys of segments that have now been uploaded. */
  readonly objects?: ReadonlyMap<Segment, string>
  /** New, higher start offsets of queues. Earlier records are hidden, in segments and in the log. */
  readonly starts?: readonly (TopicQueue & { readonly offset: number })[]
  /** Log offset at which the log is truncated. Segments that depend on the log after it are dropped. */
  readonly cutAt?: number
  readonly expiredEnd?: number
  /** Key-value notes for the manifest, merged with the existing ones. */
  readonly notes?: Readonly<Record<string, string>>
}

/** Computes the runs after a change of the segments. The `RunTable` is unchanged until the change is durable. */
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

  /** Drops the start offsets and deleted topics' runs that predate the log start, and so can no longer be undone. */
  *forgetBefore(logStart: number): Steps {
    const table = this.#table
    for (const queue of table.queues()) {
      const { start, topic } = queue
      if (start) this.#starts.add(start)
      if (table.isHidden(queue) && !table.isDeleted({ topic, lastPosition: logStart }))
        this.#clear(this.#editableQueue(queue))
      else if (start && start.lastPosition < logStart) this.#setStart(this.#editableQueue(queue), undefined)
      yield
    }
  }

  *stage(
    { add = [], cutAt, drop = [], dropSegments = [], objects = new Map() }: SegmentChange,
    starts: readonly QueueStart[],
  ): Steps {
    this.#objects = objects
    const cutOff = this.#table.segments.filter(({ logEnd }) => cutAt !== undefined && logEnd > cutAt)
    for (const ranges of [...[...dropSegments, ...cutOff].map(({ named }) => named), drop]) {
      for (const range of ranges) yield this.#replaceRuns(this.#editableQueue(range), range, [])
    }
    for (const segment of add) {
      this.#changed.set(segment, new Set())
      for (const run of segment.named) yield this.#add(run)
    }
    for (const start of starts) yield this.#raiseStart(start)
    if (cutAt === undefined) return
    for (const start of [...this.#starts])
      if (start.lastPosition >= cutAt)
        this.#setStart(this.#editableQueue(start), { ...start, lastPosition: cutAt - 1 })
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

  /** Applies the change to the `RunTable`. @returns the segments that have no run left */
  apply(): Segment[] {
    for (const [segment, object] of this.#objects) segment.object = object
    this.#table.update(this.#segments, this.#queues.values())
    return [...this.#changed.keys()].filter(({ named }) => named.length === 0)
  }

  #add(run: Run): void {
    const queue = this.#editFor(run)
    run.segment.hasDeleted ||= !queue
    if (!queue) return
    for (const { end, from } of rangesReplacedBy(run, queue.runs))
      this.#replaceRuns(queue, { from, end }, partOf(run, Math.max(queue.start?.offset ?? 0, from), end))
  }

  #raiseStart(start: QueueStart): void {
    const queue = this.#editFor(start)
    if (!queue || start.offset <= (queue.start?.offset ?? 0)) return
    const run = queue.runs[runIndexFrom(queue.runs, start.offset - 1)]
    const lastPosition = Math.min(start.lastPosition, run ? run.segment.logEnd - 1 : start.lastPosition)
    this.#replaceRuns(queue, { from: 0, end: start.offset }, [])
    this.#setStart(queue, { ...start, lastPosition })
  }

  /** Returns the queue's runs for editing. Those of a deleted topic are dropped if the topic was recreated. */
  #editFor(added: Run | QueueStart): SealedQueue | undefined {
    const queue = this.#editableQueue(added)
    const isHidden = this.#table.isHidden(queue)
    if (this.#table.isDeleted(added))
      return isHidden || (queue.runs.length === 0 && !queue.start) ? queue : undefined
    if (isHidden) this.#clear(queue)
    return queue
  }

  #editableQueue({ queueId, topic }: TopicQueue): SealedQueue {
    const key = `${queueId} ${topic}`
    const edited = this.#queues.get(key)
    if (edited) return edited
    const named = this.#table.findIncludingDeleted({ topic, queueId })
    const queue = { topic, queueId, runs: [...(named?.runs ?? [])], start: named?.start }
    this.#queues.set(key, queue)
    return queue
  }

  #clear(queue: SealedQueue): void {
    for (const { segment } of queue.runs) segment.hasDeleted = true
    this.#replaceRuns(queue, { from: 0, end: Number.POSITIVE_INFINITY }, [])
    this.#setStart(queue, undefined)
  }

  #setStart(queue: SealedQueue, start: QueueStart | undefined): void {
    if (queue.start) this.#starts.delete(queue.start)
    if (start) this.#starts.add(start)
    queue.start = start
  }

  #replaceRuns({ runs }: SealedQueue, { end, from }: Pick<Run, 'from' | 'end'>, added: readonly Run[]): void {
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

/** The offsets that a new run replaces. A local-only run must not displace uploaded runs, on which replicas rely. */
function rangesReplacedBy(run: Run, older: readonly Run[]): readonly Range[] {
  if (run.segment.object !== undefined) return [run]
  const near = older.slice(runIndexFrom(older, run.from), runIndexFrom(older, run.end) + 1)
  const shared = near.filter(({ segment }) => segment.object !== undefined)
  return shared.length > 0 ? new RangeSet(shared).outside(run) : [run]
}
