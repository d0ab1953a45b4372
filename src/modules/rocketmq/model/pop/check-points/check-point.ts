import type { GroupTopicState } from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import type { PopCheckPointBody } from '../../../../../protocol/body/pop-check-point.ts'

/** State of a message in a check point: open, settled in memory, or settled in the revive log as well. */
const [OPEN, SETTLED, RECORDED] = [0, 1, 2]

/** One group's pop state in one queue, as a check point sees it. */
export interface PopQueueState {
  readonly offsets: GroupTopicState
  readonly group: string
  readonly topic: string
  readonly queueId: number
  /** Check points of the messages in flight, by queue offset. */
  readonly holders: Map<number, PopCheckPoint>
  /** Called when the revive log has stored the check point. */
  recorded(point: PopCheckPoint): void
  /**
   * Called when the revive log could not store the check point. All later check points of the same
   * write failed too. Their messages are available again.
   * @returns the removed check points
   */
  refused(point: PopCheckPoint): PopCheckPoint[]
  /** Called for a check point that is only in memory or not durable yet. The group's offset must stay at its start. */
  unlogged(point: PopCheckPoint): void
  /** Lets the group's offset advance to `offset`: the start of the first non-durable check point, or infinity. */
  commitUpTo(offset: number): void
}

/**
 * Messages that one pop took from one queue, and that are invisible to others until a deadline.
 * Each message is acknowledged, replaced by a newer check point, or delivered again.
 */
export class PopCheckPoint implements PopCheckPointBody {
  readonly queue: PopQueueState
  readonly startOffset: number
  readonly queueOffsets: readonly number[]
  readonly popTimeMs: number
  readonly invisibleMs: number
  /** Number of newer check points for these messages that are still being written. */
  changeCount = 0
  /** Total change of the wall clock since the pop. */
  clockSetByMs = 0
  /** Offset of the check point in the revive log. -1 until it is stored. */
  reviveOffset = -1
  /** Connection of the consumer that holds the messages; not stored. -1 if unknown, or the invisible time changed. */
  connectionId = -1
  readonly #states: Uint8Array
  #openCount: number
  #unrecordedCount: number

  constructor(
    queue: PopQueueState,
    taken: Pick<PopCheckPointBody, 'startOffset' | 'queueOffsets' | 'popTimeMs' | 'invisibleMs'>,
  ) {
    this.queue = queue
    this.startOffset = taken.startOffset
    this.queueOffsets = taken.queueOffsets
    this.popTimeMs = taken.popTimeMs
    this.invisibleMs = taken.invisibleMs
    this.#states = new Uint8Array(taken.queueOffsets.length)
    this.#openCount = taken.queueOffsets.length
    this.#unrecordedCount = taken.queueOffsets.length
  }

  get group(): string {
    return this.queue.group
  }

  get topic(): string {
    return this.queue.topic
  }

  get queueId(): number {
    return this.queue.queueId
  }

  /** Wall clock time at which open messages are delivered again. */
  get dueMs(): number {
    return this.popTimeMs + this.invisibleMs + this.clockSetByMs
  }

  /** Number of messages that are not settled. */
  get openCount(): number {
    return this.#openCount
  }

  /** Whether the revive log has recorded all messages as settled. */
  get isClosed(): boolean {
    return this.#unrecordedCount === 0
  }

  /** Queue offsets of the open messages. */
  get openOffsets(): number[] {
    return this.queueOffsets.filter((_, index) => this.#states[index] === OPEN)
  }

  /** Whether records about this check point's messages are being written. */
  get isPending(): boolean {
    return this.changeCount > 0 || this.#unrecordedCount > this.#openCount
  }

  isOpen(queueOffset: number): boolean {
    return this.#states[this.queueOffsets.indexOf(queueOffset)] === OPEN
  }

  /** Marks a message as settled in memory. @returns false if the message was not open */
  settle(queueOffset: number): boolean {
    const index = this.queueOffsets.indexOf(queueOffset)
    if (this.#states[index] !== OPEN) return false
    this.#states[index] = SETTLED
    this.#openCount--
    return true
  }

  /** Reopens a message, because the revive log could not record it as settled. */
  reopen(queueOffset: number): void {
    const index = this.queueOffsets.indexOf(queueOffset)
    if (this.#states[index] !== SETTLED) return
    this.#states[index] = OPEN
    this.#openCount++
  }

  /** Called when the revive log has recorded that the message is settled. */
  record(queueOffset: number): void {
    const index = this.queueOffsets.indexOf(queueOffset)
    const state = this.#states[index]
    if (state === undefined || state === RECORDED) return
    if (state === OPEN) this.#openCount--
    this.#states[index] = RECORDED
    this.#unrecordedCount--
  }
}
