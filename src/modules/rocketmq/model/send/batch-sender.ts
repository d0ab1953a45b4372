import { MqError } from '../../../../base/errors.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import type { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import { BatchCursor } from '../../../../protocol/message/message-batch.ts'
import { DEDUP_KEY, PropertyName } from '../../../../protocol/message/message-properties.ts'
import { BatchCheck } from './batch-check.ts'
import { type BatchWaiter, DedupBatchWaiter, LastMessageWaiter } from './batch-waiters.ts'
import { InnerBatch } from './inner-batch.ts'
import { LargeBatches, type LargeBatchParts } from './large-batches.ts'

/** A batch with more messages is prepared over several turns of the event loop. */
export const SMALL_BATCH_COUNT_MAX = 1024

/** Stores batches of messages in one queue, either completely or not at all. */
export class BatchSender {
  readonly #parts: LargeBatchParts
  readonly #settings: BrokerSettings
  readonly #sender: MessageSender
  readonly #largeBatches: LargeBatches
  readonly #cursor = new BatchCursor()

  constructor(parts: LargeBatchParts & { settings: BrokerSettings }) {
    this.#parts = parts
    this.#settings = parts.settings
    this.#sender = parts.sender
    this.#largeBatches = new LargeBatches(parts)
  }

  /**
   * Stores the messages that `message.body` contains between `at` and `end`, in the format of
   * `BatchCursor`. `message` and the sender's `properties` hold what the messages have in common.
   * @returns for a large batch: resolves when it is appended, or rejects with one of these errors. Later
   *   messages of the client must wait for that
   * @throws MqError badBody, messageIllegal, notWritable, busy, noPermission
   */
  send(
    message: IncomingMessage,
    at: number,
    end: number,
    waiter: BatchWaiter | undefined,
  ): Promise<void> | undefined {
    const sender = this.#sender
    this.#checkWhole(message, end - at)
    const check = new BatchCheck(sender, message, this.#cursor, at, end)
    if (!check.next(SMALL_BATCH_COUNT_MAX + 1)) {
      // A batch with deduplication keys cannot be split over turns: keys are checked and claimed in the append's turn.
      const hasKeys = sender.dedup !== undefined && message.body.subarray(at, end).includes(DEDUP_KEY)
      if (!hasKeys) return this.#largeBatches.send(message, at, end, waiter)
      check.next(Number.POSITIVE_INFINITY)
    }
    const inner = InnerBatch.of(this.#parts, message, at, end)
    if (inner?.next(Number.POSITIVE_INFINITY) && inner.append(waiter)) return undefined
    sender.beginBatch(message, check.count, check.bytesMax)
    this.#cursor.begin(message.body, at, end)
    this.#append(message, check.count, waiter)
    return undefined
  }

  #checkWhole(message: IncomingMessage, bytes: number): void {
    if (message.topic?.isRetry)
      throw new MqError('messageIllegal', `a batch cannot be sent to the retry topic ${message.topicName}`)
    const { maxMessageSize } = this.#settings
    if (bytes > maxMessageSize) {
      throw new MqError(
        'messageIllegal',
        `the batch has ${bytes} bytes, more than maxMessageSize ${maxMessageSize}: send it in parts`,
      )
    }
    this.#sender.properties.storeAsShared()
    this.#sender.checkBatchProperties(message)
  }

  #append(message: IncomingMessage, count: number, waiter: BatchWaiter | undefined): void {
    const sender = this.#sender
    const uniqueKey = sender.properties.shared.optionalText(PropertyName.UNIQ_KEY)
    const isKeyed = sender.dedup !== undefined
    const keyed = waiter && isKeyed ? new DedupBatchWaiter(waiter, uniqueKey, count) : undefined
    const whole = waiter && !isKeyed ? new LastMessageWaiter(waiter, uniqueKey) : undefined
    const walk = this.#cursor
    for (let index = 0; walk.next(); index++) {
      message.flag = walk.flag
      message.bodyAt = walk.bodyAt
      message.bodyEnd = walk.bodyEnd
      // The messages are stored together, so waiting for the last one is enough.
      const messageWaiter = keyed ?? (index === count - 1 ? whole : undefined)
      const physicalOffset = sender.sendInBatch(
        message,
        walk.propertiesAt,
        walk.propertiesEnd,
        messageWaiter,
        index,
      )
      whole?.physicalOffsets.push(physicalOffset)
    }
  }
}
