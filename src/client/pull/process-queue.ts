import type { ProcessQueueInfo } from '../../protocol/body/consumer-running-info.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import type { TopicCounts } from './consume-counts.ts'

/** Limits for the unsettled messages of a queue. Pulling pauses when one is reached. */
export interface FlowLimits {
  /** Number of messages. */
  readonly countMax: number
  /** Size of the messages in bytes. */
  readonly bytesMax: number
  /** Maximum offset distance between the first and last unsettled message. It stops the queue if one message hangs. */
  readonly spanMax: number
}

/** A pulled message and its state. */
export interface CachedMessage {
  readonly message: ReceivedMessage
  readonly queue: ProcessQueue
  /** The message's running number among those pulled from its queue. */
  readonly number: number
  /** Whether the message is done, with any result. */
  isSettled: boolean
  /** How often the handler has failed for this message in this process, if it is retried without the broker. */
  failures: number
}

/** Unsettled messages of a queue, in order, and the offset that can be committed. RocketMQ's ProcessQueue. */
export class ProcessQueue {
  readonly queue: MessageQueue
  /** Offset of the next pull. */
  nextOffset: number
  /** Whether the queue was removed from this consumer. Its messages are no longer pulled or handled. */
  isDropped = false
  /** Monotonic time until which this client has locked the queue. Only used by ordered consumers. */
  lockedUntilMs = Number.POSITIVE_INFINITY
  /** Id of the broker to pull from. 0 is the master. */
  brokerId = 0
  /** Number of messages that are being handled. */
  handling = 0
  /** Called when no more messages are being handled. */
  onIdle: () => void = () => undefined
  /** Called when pulling can continue after a limit was reached. */
  onRoom: () => void = () => undefined
  /** Statistics of the topic, shared by its queues. */
  readonly counts: TopicCounts
  readonly #limits: FlowLimits
  /** The pulled messages. A settled one is replaced by undefined, to free its body. */
  #cached: (CachedMessage | undefined)[] = []
  /** Running number of the first entry in `#cached`. */
  #firstNumber = 0
  #lastOffset = 0
  #firstUnsettledIndex = 0
  #unsettledCount = 0
  #unsettledBytes = 0
  #settledCount = 0
  #lastSeenSettledCount = 0
  /** Time of the last pull, and of the last settled message as noticed by pulls, in milliseconds since 1970. */
  #lastPullMs: number
  #lastSettledMs: number

  constructor(
    queue: MessageQueue,
    offset: number,
    parts: { limits: FlowLimits; counts: TopicCounts; nowMs: number },
  ) {
    this.queue = queue
    this.nextOffset = offset
    this.#limits = parts.limits
    this.counts = parts.counts
    this.#lastPullMs = parts.nowMs
    this.#lastSettledMs = parts.nowMs
  }

  /** Number of unsettled messages. */
  get count(): number {
    return this.#unsettledCount
  }

  /** The offset to commit. All messages before it are settled. */
  get commitOffset(): number {
    return this.#cached[this.#firstUnsettledIndex]?.message.queueOffset ?? this.nextOffset
  }

  get isFull(): boolean {
    const { countMax, bytesMax, spanMax } = this.#limits
    if (this.#unsettledCount === 0) return false
    return (
      this.#unsettledCount >= countMax ||
      this.#unsettledBytes >= bytesMax ||
      this.nextOffset - this.commitOffset >= spanMax
    )
  }

  /** Adds the messages of a pull. */
  add(messages: readonly ReceivedMessage[], nextOffset: number): CachedMessage[] {
    const first = this.#firstNumber + this.#cached.length
    const added = messages.map((message, index) => ({
      message,
      queue: this,
      number: first + index,
      isSettled: false,
      failures: 0,
    }))
    this.#lastOffset = messages.at(-1)?.queueOffset ?? this.#lastOffset
    for (const cached of added) {
      this.#cached.push(cached)
      this.#unsettledBytes += cached.message.storeSizeBytes
    }
    this.#unsettledCount += added.length
    this.nextOffset = nextOffset
    return added
  }

  /** Marks a message as done. */
  settle(cached: CachedMessage): void {
    if (cached.isSettled) return
    const wasFull = this.isFull
    cached.isSettled = true
    this.#settledCount++
    this.#unsettledCount--
    this.#unsettledBytes -= cached.message.storeSizeBytes
    this.#cached[cached.number - this.#firstNumber] = undefined
    while (this.#firstUnsettledIndex < this.#cached.length && !this.#cached[this.#firstUnsettledIndex])
      this.#firstUnsettledIndex++
    if (this.#firstUnsettledIndex === this.#cached.length) this.#dropSettledEntries(this.#firstUnsettledIndex)
    else if (this.#firstUnsettledIndex >= 1024) this.#dropSettledEntries(this.#firstUnsettledIndex)
    if (wasFull && !this.isFull) this.onRoom()
  }

  /** Updates the timestamps for `info` after each pull. */
  recordPull(nowMs: number): void {
    this.#lastPullMs = nowMs
    this.#updateLastSettledTime(nowMs)
  }

  /** State for tools (RocketMQ's ProcessQueueInfo). */
  info(nowMs: number, lock: { isLocked: boolean; lastLockMs: number }): ProcessQueueInfo {
    this.#updateLastSettledTime(nowMs)
    return {
      cachedMsgCount: this.#unsettledCount,
      cachedMsgMaxOffset: this.#unsettledCount === 0 ? 0 : this.#lastOffset,
      cachedMsgMinOffset: this.#unsettledCount === 0 ? 0 : this.commitOffset,
      cachedMsgSizeInMiB: Math.floor(this.#unsettledBytes / 1024 ** 2),
      commitOffset: this.commitOffset,
      droped: this.isDropped,
      lastConsumeTimestamp: this.#lastSettledMs,
      lastLockTimestamp: lock.lastLockMs,
      lastPullTimestamp: this.#lastPullMs,
      locked: lock.isLocked,
      transactionMsgCount: 0,
      transactionMsgMaxOffset: 0,
      transactionMsgMinOffset: 0,
      tryUnlockTimes: 0,
    }
  }

  #updateLastSettledTime(nowMs: number): void {
    if (this.#settledCount === this.#lastSeenSettledCount) return
    this.#lastSeenSettledCount = this.#settledCount
    this.#lastSettledMs = nowMs
  }

  #dropSettledEntries(count: number): void {
    this.#firstNumber += count
    if (count === this.#cached.length) this.#cached = []
    else this.#cached.splice(0, count)
    this.#firstUnsettledIndex = 0
  }
}
