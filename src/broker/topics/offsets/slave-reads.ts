import type { Clock } from '../../../base/host.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** How long a slave records reads after it connects to a master. Clients reload their routes only every 30 s. */
const RECORDING_MS = 300_000

/** Maximum number of recorded ranges, one per group and queue. */
const RANGES_MAX = 100_000

/** Messages of a queue that a group has read without a gap. */
export interface ReadRange {
  readonly from: number
  /** Offset after the last message. */
  readonly to: number
}

/** A group and one of its queues. */
export interface GroupQueue extends TopicQueue {
  readonly group: string
}

/**
 * The ranges that groups have read at this slave since it began to replicate the current master. A new master asks for
 * them before it decides that a consumer has read lost messages of the old master (`ReadersAhead`).
 */
export class SlaveReads {
  readonly #clock: Clock
  readonly #ranges = new Map<string, ReadRange>()
  #recordUntilMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Starts to record the ranges that groups read here. Called when this slave begins to replicate a master. */
  begin(): void {
    this.#ranges.clear()
    this.#recordUntilMs = this.#clock.monoMs() + RECORDING_MS
  }

  /** Whether reads are currently being recorded. */
  get isRecording(): boolean {
    if (this.#recordUntilMs === 0) return false
    if (this.#clock.monoMs() <= this.#recordUntilMs) return true
    this.#recordUntilMs = 0
    this.#ranges.clear()
    return false
  }

  /** Called for each pull that has found messages. */
  served(queue: GroupQueue, { from, to }: ReadRange): void {
    const key = keyOf(queue)
    const before = this.#ranges.get(key)
    const isNext = before !== undefined && from >= before.from && from <= before.to
    if (isNext) this.#ranges.set(key, { from: before.from, to: Math.max(before.to, to) })
    else if (before !== undefined || this.#ranges.size < RANGES_MAX) this.#ranges.set(key, { from, to })
  }

  rangeOf(queue: GroupQueue): ReadRange | undefined {
    return this.#ranges.get(keyOf(queue))
  }
}

function keyOf({ group, queueId, topic }: GroupQueue): string {
  return `${topic}@${group} ${queueId}`
}
