import type { Clock } from '../../../base/host.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** How long clients may stay at a slave after there is a master again: they get new routes every 30 s. */
const NOTED_MS = 300_000

/** Maximum number of queues that are noted for all groups together. */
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
 * What groups have read at this slave since it copies the present master. A new master asks for it
 * before it decides that a consumer has read messages of the one before (`ReadersAhead`).
 */
export class SlaveReads {
  readonly #clock: Clock
  readonly #ranges = new Map<string, ReadRange>()
  #untilMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Called when this slave begins to copy a master. */
  begin(): void {
    this.#ranges.clear()
    this.#untilMs = this.#clock.monoMs() + NOTED_MS
  }

  /** Whether reads are noted now. */
  get isNoting(): boolean {
    if (this.#untilMs === 0) return false
    if (this.#clock.monoMs() <= this.#untilMs) return true
    this.#untilMs = 0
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
