import { MqError } from '../../../../base/errors.ts'
import { mayNeedCheck } from '../../../../broker/send/batched-requests.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { BatchCursor } from '../../../../protocol/message/message-batch.ts'
import { PROPERTIES_BYTES_MAX } from '../../../../protocol/message/record-draft.ts'

/**
 * Maximum number of messages in a batch. All of them enter the log and their queue in one turn of the
 * event loop. RocketMQ's clients reach this number only with bodies below 50 bytes.
 */
export const BATCH_COUNT_MAX = 32_768

/** Each message gets a copy of the batch's properties. This limits the size of all copies together. */
const ADDED_BYTES_MAX = 32 * 1024 * 1024

/** Checks the messages of a batch before any of them is stored. */
export class BatchCheck {
  /** Number of checked messages. */
  count = 0
  readonly #sender: MessageSender
  readonly #message: IncomingMessage
  readonly #cursor: BatchCursor
  readonly #bytes: number
  readonly #addedBytes: number
  readonly #addedCount: number
  readonly #needsCheck: boolean

  /** The sender's `properties` must hold the shared properties. The batch is `message.body` from `at` to `end`. */
  constructor(sender: MessageSender, message: IncomingMessage, walk: BatchCursor, at: number, end: number) {
    const { properties } = sender
    this.#sender = sender
    this.#message = message
    this.#cursor = walk
    this.#bytes = end - at
    this.#addedBytes = properties.end + properties.ownBytes + 2
    this.#addedCount = properties.shared.count + 1
    this.#needsCheck =
      sender.lights?.indexesTopic(message.topic as Topic) || mayNeedCheck(message.body, at, end)
    walk.begin(message.body, at, end)
  }

  /** Upper bound on the batch's size in the log. Valid once all messages are checked. */
  get bytesMax(): number {
    const { count } = this
    const payloadBytes = this.#bytes + count * this.#addedBytes
    return this.#sender.estimateBatchBytes(this.#message.topic as Topic, count, payloadBytes)
  }

  /**
   * Checks the next messages, at most `countMax`.
   * @returns whether it has found the end of the batch
   * @throws MqError badBody, messageIllegal
   */
  next(countMax: number): boolean {
    const sender = this.#sender
    const walk = this.#cursor
    const { body } = this.#message
    for (let left = countMax; left > 0; left--) {
      if (!walk.next()) return this.#end()
      if (++this.count > BATCH_COUNT_MAX)
        throw new MqError(
          'messageIllegal',
          `the batch has more than ${BATCH_COUNT_MAX} messages: send it in parts`,
        )
      const propertiesBytes = walk.propertiesEnd - walk.propertiesAt
      if (walk.bodyEnd === walk.bodyAt)
        throw new MqError('badBody', 'a message of the batch has an empty body')
      if (propertiesBytes + this.#addedBytes > PROPERTIES_BYTES_MAX) {
        throw new MqError(
          'messageIllegal',
          `a message of the batch has too many properties: ${propertiesBytes} bytes`,
        )
      }
      sender.checkProperties(body, walk.propertiesAt, walk.propertiesEnd, this.#addedCount)
      if (this.#needsCheck)
        sender.checkBatchedProperties(this.#message, walk.propertiesAt, walk.propertiesEnd)
    }
    return false
  }

  #end(): true {
    const { count } = this
    if (count === 0) throw new MqError('badBody', 'the batch is empty')
    if (count * this.#addedBytes > ADDED_BYTES_MAX) {
      throw new MqError(
        'messageIllegal',
        `each of the ${count} messages gets the ${this.#addedBytes} bytes of the batch's properties, more than ${ADDED_BYTES_MAX} in all: send it in parts`,
      )
    }
    return true
  }
}
