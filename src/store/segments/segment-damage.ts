import type { Logger } from '../../base/host.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { RangeSet } from '../files/range-set.ts'
import { overlap, type QueueRange, type Run, type Segment } from './run.ts'

type Offsets = Pick<QueueRange, 'from' | 'end'>
type State = 'waiting' | 'lost'

/**
 * Tracks the queue offsets whose segment blocks are damaged or missing. This is not saved: starts, reads and the
 * scrubber find them again. Damage ends when its run is replaced or dropped.
 */
export class SegmentDamage {
  /** Called when a damaged range starts to wait for its repair from another replica. */
  onWaiting: () => void = () => undefined
  /** For each queue that a replica is copying, the monotonic time until which its compaction is postponed. */
  readonly copiedUntilMs = new WeakMap<TopicQueue, number>()
  readonly #logger: Logger
  readonly #hasReplicas: () => boolean
  /** The damaged offsets of each segment, by the index of their run. */
  readonly #segments = new Map<Segment, Map<number, Record<State, RangeSet>>>()
  readonly #withDamagedTables = new Set<Segment>()
  readonly #topicsLostWithoutReplicas = new Set<string>()

  constructor(logger: Logger, hasReplicas: () => boolean) {
    this.#logger = logger
    this.#hasReplicas = hasReplicas
  }

  /** Damaged ranges that another replica may still repair. Their readers wait. */
  get waiting(): QueueRange[] {
    return [...this.#ranges('waiting')]
  }

  /** Damaged ranges that no replica can repair. Readers skip them. */
  get lost(): QueueRange[] {
    return [...this.#ranges('lost')]
  }

  /**
   * Topics with lost records. Without replicas, a topic stays listed until a restart, even if compaction drops the
   * damage.
   */
  get lostTopics(): string[] {
    return [
      ...new Set([
        ...this.lost.map(({ topic }) => topic),
        ...(this.#hasReplicas() ? [] : this.#topicsLostWithoutReplicas),
      ]),
    ]
  }

  get isWaiting(): boolean {
    return this.#segments.size > 0 && !this.#ranges('waiting').next().done
  }

  /** Segments with a damaged table or directory, or whose damaged blocks are all replaced. They should be written again. */
  get needingRewrite(): Segment[] {
    const repaired = [...this.#segments].filter(
      ([segment, runs]) =>
        [...runs.values()].some(({ lost, waiting }) => lost.size + waiting.size > 0) &&
        segment.runs.every((run) => this.stateOf(run, run) === undefined),
    )
    return [...new Set([...this.#withDamagedTables, ...repaired.map(([segment]) => segment)])]
  }

  /** Whether no read has found damage in this segment so far. */
  isIntact(segment: Segment): boolean {
    return !this.needingRewrite.includes(segment) && segment.named.every((run) => !this.stateOf(run, run))
  }

  overlaps(range: QueueRange): boolean {
    return [...this.waiting, ...this.lost].some((each) => overlap(each, range))
  }

  /** Marks a damaged range as lost, because no replica has it. */
  markLost(range: QueueRange): void {
    for (const [run, { lost, waiting }] of this.#runs()) {
      for (const part of waiting.ranges.filter((each) => overlap({ ...run, ...each }, range))) {
        waiting.delete(part)
        lost.add(part)
      }
    }
  }

  stateOf({ index, segment }: Run, { end, from }: Offsets): State | undefined {
    const sets = this.#segments.get(segment)?.get(index)
    if (sets?.waiting.overlaps(from, end)) return 'waiting'
    return sets?.lost.overlaps(from, end) ? 'lost' : undefined
  }

  add({ index, queueId, segment, topic }: Run, { end, from }: Offsets): void {
    if (!this.#segments.has(segment))
      this.#logger.error(
        { segment: segment.name, topic, queueId, from, end },
        'a segment is damaged or missing; see ternmq doctor',
      )
    const runs = this.#segments.get(segment) ?? new Map<number, Record<State, RangeSet>>()
    const sets = runs.get(index) ?? { waiting: new RangeSet(), lost: new RangeSet() }
    this.#segments.set(segment, runs.set(index, sets))
    const { size } = sets.waiting
    for (const part of sets.lost.outside({ from, end }))
      sets[this.#hasReplicas() ? 'waiting' : 'lost'].add(part)
    if (!this.#hasReplicas()) this.#topicsLostWithoutReplicas.add(topic)
    if (sets.waiting.size > size) this.onWaiting()
  }

  /** Removes offsets from the damage list, because they were read intact. */
  delete({ index, segment }: Run, offsets: Offsets): void {
    const sets = this.#segments.get(segment)?.get(index)
    sets?.waiting.delete(offsets)
    sets?.lost.delete(offsets)
  }

  markTablesDamaged(segment: Segment): void {
    if (segment.isRemote || this.#withDamagedTables.has(segment) || segment.named.length === 0) return
    this.#withDamagedTables.add(segment)
    this.#logger.warn({ segment: segment.name }, 'an index of a segment is damaged')
  }

  forget(segment: Segment): void {
    this.#segments.delete(segment)
    this.#withDamagedTables.delete(segment)
  }

  *#runs(): Generator<[Run, Record<State, RangeSet>]> {
    for (const [segment, runs] of this.#segments) {
      for (const run of segment.runs) {
        const sets = runs.get(run.index)
        if (sets) yield [run, sets]
      }
    }
  }

  *#ranges(state: State): Generator<QueueRange> {
    for (const [run, sets] of this.#runs()) {
      for (const range of sets[state].ranges) {
        const [from, end] = [Math.max(range.from, run.from), Math.min(range.end, run.end)]
        if (from < end) yield { topic: run.topic, queueId: run.queueId, from, end }
      }
    }
  }
}
