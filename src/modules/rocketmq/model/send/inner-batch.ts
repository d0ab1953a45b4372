import { CLIENT_SYS_FLAGS, type MessageSender } from '../../../../broker/send/message-sender.ts'
import { messageTypeOf } from '../../../../broker/tables/counts/message-type.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import { WHOLE_BATCHES } from '../../../../protocol/batch/stored-batch.ts'
import { BatchCursor } from '../../../../protocol/message/message-batch.ts'
import { DEDUP_KEY, PropertyName } from '../../../../protocol/message/message-properties.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { MessageDraft } from '../../../../store/append/message-draft.ts'
import type { AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { BatchWaiter } from './batch-waiters.ts'

export interface InnerBatchParts {
  readonly store: MessageStore
  readonly stats: BrokerStats
  readonly sender: MessageSender
}

/**
 * Stores a validated batch for a topic with `queue.type=BatchCQ` as one record, RocketMQ's inner batch. During each
 * call, the sender's `properties` must hold the batch's shared properties.
 */
export class InnerBatch {
  readonly #parts: InnerBatchParts
  readonly #message: IncomingMessage
  readonly #draft = new MessageDraft()
  readonly #cursor = new BatchCursor()
  #count = 0
  /** Whether the batch fits in one record: no message needs changed properties or has a deduplication key. */
  #canBeOneRecord: boolean

  /** @returns undefined if the topic stores single messages */
  static of(
    parts: InnerBatchParts,
    message: IncomingMessage,
    at: number,
    end: number,
  ): InnerBatch | undefined {
    const isWanted = message.topic?.config.attributes.get('queue.type') === 'BatchCQ'
    return isWanted ? new InnerBatch(parts, message, message.body.subarray(at, end)) : undefined
  }

  private constructor(parts: InnerBatchParts, message: IncomingMessage, entries: Buffer) {
    const draft = this.#draft
    this.#parts = parts
    this.#message = message
    this.#canBeOneRecord = !entries.includes(DEDUP_KEY)
    this.#cursor.begin(entries)
    draft.body = entries
    draft.bodyEnd = entries.length
    draft.keyHash = (message.topic as Topic).queues.keyHash
  }

  /**
   * Collects the keys of the next messages.
   * @returns whether `append` may follow
   */
  next(countMax: number): boolean {
    const { body, keyHash, keys } = this.#draft
    const { properties } = this.#parts.sender
    const walk = this.#cursor
    if (this.#count === 0) keys.collect(keyHash, properties.shared)
    for (let left = countMax; left > 0; left--) {
      if (!this.#canBeOneRecord || !walk.next()) return true
      this.#count++
      this.#canBeOneRecord = properties.join(body, walk.propertiesAt, walk.propertiesEnd)
      keys.addEntry(keyHash, body, walk.propertiesAt, walk.propertiesEnd)
    }
    return false
  }

  /**
   * @returns false if the messages must be stored singly
   * @throws MqError messageIllegal, notWritable, busy
   */
  append(waiter: BatchWaiter | undefined): boolean {
    const { sender, stats, store } = this.#parts
    if (!this.#canBeOneRecord || !store.features.allows(WHOLE_BATCHES)) return false
    const topic = this.#message.topic as Topic
    const { shared } = sender.properties
    const draft = this.#fillDraft(topic)
    const uniqueKey = shared.optionalText(PropertyName.UNIQ_KEY)
    const watched = stats.timed(waiter && waiterOf(waiter, this.#count, uniqueKey), topic)
    try {
      // Reserve space first, so that a refused batch does not mark the store as using the inner batch format.
      store.reserve(draft.bytes)
      store.features.use(WHOLE_BATCHES)
      const position = store.append(draft, watched, 0)
      stats.put(topic, draft.queueId, store.log.end - position, messageTypeOf(shared), this.#count)
      return true
    } catch (error) {
      stats.refused(watched)
      throw error
    }
  }

  #fillDraft({ queues }: Topic): MessageDraft {
    const { sender, store } = this.#parts
    const { properties } = sender
    const [draft, message] = [this.#draft, this.#message]
    draft.queue = store.queues.queue(queues, message.queueId)
    draft.topic = queues.topicBytes
    draft.sysFlag =
      (message.sysFlag & CLIENT_SYS_FLAGS) | MessageSysFlag.INNER_BATCH | MessageSysFlag.NEED_UNWRAP
    draft.bornTimestampMs = message.bornTimestampMs
    draft.bornHost = message.bornHost
    draft.storeHost = sender.storeHost
    draft.reconsumeTimes = message.reconsumeTimes
    draft.front = Buffer.from(`${PropertyName.INNER_NUM}\u0001${this.#count}\u0002`)
    draft.frontEnd = draft.front.length
    properties.join(draft.front, 0, draft.frontEnd)
    draft.properties = properties.buffer
    draft.propertiesAt = properties.at
    draft.propertiesEnd = properties.end
    draft.waitsForDisk = properties.shared.optionalText(PropertyName.WAIT)?.toLowerCase() !== 'false'
    return draft
  }
}

function waiterOf(waiter: BatchWaiter, count: number, uniqueKey: string | undefined): AppendWaiter {
  return {
    appended(outcome, _token, queueId, queueOffset, position): void {
      const physicalOffsets = Array.from({ length: count }, (_, index) => position + index)
      waiter.batchAppended({ outcome, queueId, queueOffset, physicalOffsets, uniqueKey, isInner: true })
    },
  }
}
