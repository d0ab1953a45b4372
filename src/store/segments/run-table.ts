import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { QueueStart } from './manifest.ts'
import { isUndecided, type Run, type Segment } from './run.ts'
import type { IsDeleted } from './segment-directory.ts'

/** A queue's data in the segment manifest: its runs, and its start offset if the first messages were deleted. */
export interface SealedQueue extends TopicQueue {
  /** The queue's runs, ascending by offset and without overlaps. */
  readonly runs: Run[]
  start: QueueStart | undefined
}

const NO_RUNS: readonly Run[] = []

/** The runs of a store by queue. */
export class RunTable {
  segments: readonly Segment[] = []
  readonly topics = new Map<string, Map<number, SealedQueue>>()
  readonly isDeleted: IsDeleted
  /** Caches, for each queue's list of runs, those that have unresolved transactions. */
  readonly #undecidedRunsCache = new WeakMap<readonly Run[], readonly Run[]>()

  constructor(isDeleted: IsDeleted) {
    this.isDeleted = isDeleted
  }

  /** Replaces the whole table with these segments and raised start offsets. */
  fill(segments: readonly Segment[], starts: readonly QueueStart[]): void {
    for (const segment of this.segments) segment.named = []
    this.segments = segments
    this.topics.clear()
    const queueOf = ({ queueId, topic }: TopicQueue): SealedQueue =>
      this.findIncludingDeleted({ topic, queueId }) ??
      this.#set({ topic, queueId, runs: [], start: undefined })
    for (const { named } of segments) for (const run of named) queueOf(run).runs.push(run)
    for (const start of starts) queueOf(start).start = start
    for (const { runs } of this.queues()) runs.sort((one, other) => one.from - other.from)
  }

  /** Stores the changed run lists of segments and queues, after a commit. */
  update(segments: ReadonlyMap<Segment, readonly Run[]>, queues: Iterable<SealedQueue>): void {
    for (const [segment, runs] of segments) segment.named = runs
    this.segments = [...segments.keys()].filter(({ named }) => named.length > 0)
    for (const queue of queues) {
      const ofTopic = this.topics.get(queue.topic)
      if (queue.runs.length > 0 || queue.start) this.#set(queue)
      else if (ofTopic?.delete(queue.queueId) && ofTopic.size === 0) this.topics.delete(queue.topic)
    }
  }

  /** Yields all queues, including those of deleted topics. */
  *queues(): Generator<SealedQueue> {
    for (const queues of this.topics.values()) yield* queues.values()
  }

  /** Looks up a queue, even if its topic was deleted. */
  findIncludingDeleted(queue: TopicQueue): SealedQueue | undefined {
    return this.topics.size === 0 ? undefined : this.topics.get(queue.topic)?.get(queue.queueId)
  }

  findLive(queue: TopicQueue): SealedQueue | undefined {
    const named = this.findIncludingDeleted(queue)
    return named && !this.isHidden(named) ? named : undefined
  }

  isHidden({ runs, start }: SealedQueue): boolean {
    const first = runs[0] ?? start
    return first !== undefined && this.isDeleted(first)
  }

  runsOf(queue: TopicQueue): readonly Run[] {
    return this.findLive(queue)?.runs ?? NO_RUNS
  }

  undecidedOf(queue: TopicQueue): readonly Run[] {
    const runs = this.runsOf(queue)
    let found = this.#undecidedRunsCache.get(runs)
    if (!found) {
      found = runs.filter(isUndecided)
      this.#undecidedRunsCache.set(runs, found)
    }
    return found
  }

  #set(queue: SealedQueue): SealedQueue {
    const { queueId, topic } = queue
    this.topics.set(topic, (this.topics.get(topic) ?? new Map<number, SealedQueue>()).set(queueId, queue))
    return queue
  }
}
