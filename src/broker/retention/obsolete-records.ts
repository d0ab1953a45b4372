import { firstIndex } from '../../base/first-index.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { Urgency } from '../../store/retention/retention-rules.ts'
import { SEGMENTS } from '../../store/segments/segment-files.ts'
import type { LiveOffsets } from '../../store/sizes/live-offsets.ts'

/** Time between two scans for obsolete records while the disk has space. Each costs two syncs. */
const SCAN_INTERVAL_MS = 5000

/** With this many records in the topic of table changes, the log is sorted into segments just to drop obsolete ones. */
const SORTED_RECORDS_MIN = 10_000

/** A system topic with one queue, whose records are obsolete once the tables reflect them. */
interface StateTopic {
  readonly topic: string
  /** The offset from which startup needs all records. */
  neededFrom(): number
  /** Single earlier offsets, before `neededFrom`, whose records startup needs too. */
  neededOffsets(): number[]
}

interface PendingScan {
  readonly live: NeededOffsets
  /** The records that make the others obsolete are all before this log offset. */
  readonly logEnd: number
}

/** Finds the records of a `StateTopic` that no startup or takeover needs. Each replica uses its own tables. */
export class ObsoleteRecords {
  source: StateTopic | undefined
  /** The offsets that are still needed. The object is replaced, never changed. */
  live: NeededOffsets | undefined
  readonly #store: MessageStore
  readonly #metadata: { storeAll(): Promise<boolean> }
  #pending: PendingScan | undefined
  #pausedUntilMs = 0

  constructor(store: MessageStore, metadata: { storeAll(): Promise<boolean> }) {
    this.#store = store
    this.#metadata = metadata
  }

  /** Whether to write segments just to drop obsolete records. False for a store that RocketMQ can still open. */
  get areWorthSorting(): boolean {
    return this.#store.features.state.format >= SEGMENTS.level && this.#end >= SORTED_RECORDS_MIN
  }

  liveOf({ topic }: TopicQueue): LiveOffsets | undefined {
    return topic === this.source?.topic ? this.live : undefined
  }

  /** Finds the offsets that are still needed. The result applies once tables and log are durable and replicated. */
  async findDead(urgency: Urgency): Promise<void> {
    const { copyRule, log } = this.#store
    if (!this.#isValid(this.live)) this.live = undefined
    const census = this.#pending ?? this.#scan(urgency)
    this.#pending = census
    if (!census) return
    const copiedEnd = copyRule?.isRevocable
      ? undefined
      : copyRule?.sortableEnd?.(urgency === 'filling' || urgency === 'full')
    if (census.logEnd > (copiedEnd ?? census.logEnd)) return
    if (log.durableEnd < census.logEnd) await log.datasync()
    if (log.durableEnd < census.logEnd || !(await this.#metadata.storeAll())) return
    this.#pending = undefined
    if (this.#isValid(census.live)) this.live = census.live
  }

  #scan(urgency: Urgency): PendingScan | undefined {
    const nowMs = this.#store.clock.monoMs()
    if (!this.source || (urgency === 'none' && nowMs < this.#pausedUntilMs)) return undefined
    this.#pausedUntilMs = nowMs + SCAN_INTERVAL_MS
    const [from, end] = [this.source.neededFrom(), this.#end]
    // Wait if the offsets are beyond the queue's end, because a slave's tables can be ahead of its log.
    if (from >= end || from <= (this.live?.from ?? 0)) return undefined
    const offsets = this.source.neededOffsets()
    if (offsets.some((offset) => offset >= end)) return undefined
    return { live: new NeededOffsets(from, offsets), logEnd: this.#store.confirmedEnd }
  }

  /** Whether a scan result still fits the tables. A slave can get older tables from a new master. */
  #isValid(live: NeededOffsets | undefined): boolean {
    return (this.source?.neededFrom() ?? 0) >= (live?.from ?? 0)
  }

  get #end(): number {
    const { source } = this
    return source ? orIfUnreadable(0, () => this.#store.queues.existing(source.topic, 0)?.maxOffset ?? 0) : 0
  }
}

/** A set of queue offsets: all from `from` on, plus some earlier ones. */
class NeededOffsets implements LiveOffsets {
  readonly first: number
  readonly from: number
  readonly #earlier: Float64Array

  constructor(from: number, offsets: readonly number[]) {
    this.from = from
    this.#earlier = Float64Array.from(new Set(offsets.filter((offset) => offset < from))).sort()
    this.first = this.#earlier[0] ?? from
  }

  has(offset: number): boolean {
    return this.countIn(offset, offset + 1) > 0
  }

  countIn(from: number, end: number): number {
    return this.#countBefore(end) - this.#countBefore(from)
  }

  #countBefore(offset: number): number {
    const earlier = this.#earlier
    if (offset >= this.from) return earlier.length + offset - this.from
    return firstIndex(0, earlier.length, (index) => (earlier[index] as number) >= offset)
  }
}
