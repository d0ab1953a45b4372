import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import { appendOutcome } from '../../../../broker/topics/message/append-promise.ts'
import { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { parseRecallHandle } from '../../../../protocol/message/recall-handle.ts'
import { isPrivateTopic } from '../../../../protocol/model/names.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import type { MessageStore } from '../../../../store/message-store.ts'

/** Tag and body that RocketMQ uses for messages that recall others. */
const RECALL_TAG = '_RECALL_TAG_'
const RECALL_BODY = Buffer.from('0')

/** Request to recall a timer message. */
interface RecallRequest {
  readonly topic: string
  /** The recall handle that the send returned (`recallHandleText`). */
  readonly handle: string
  readonly producerGroup: string
  /** The client's address, encoded as in a log record. */
  readonly bornHost: Buffer
}

interface MessageRecallParts {
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly topics: TopicTable
  readonly sender: MessageSender
  readonly store: MessageStore
}

/**
 * Recalls timer messages before they are due (RocketMQ's RecallMessageProcessor). A recall is
 * itself a timer message, which deletes another one.
 */
export class MessageRecall {
  readonly #parts: MessageRecallParts

  constructor(parts: MessageRecallParts) {
    this.#parts = parts
  }

  /**
   * Resolves when the recall is stored. At that time it is unknown whether the message exists.
   * @returns the unique key of the message
   * @throws MqError noPermission, notWritable, topicNotExist, badHandle, tooLate; messageIllegal if
   *   the message is due within this second
   */
  async recall({ topic: name, handle: text, producerGroup, bornHost }: RecallRequest): Promise<string> {
    const { clock, sender, settings, store, topics } = this.#parts
    if (!settings.recallMessageEnable || isPrivateTopic(name))
      throw new MqError('noPermission', 'recall failed, operation is forbidden')
    if (!isWritable(settings.brokerPermission))
      throw new MqError('notWritable', 'recall failed, broker service not available')
    const topic = topics.require(name)
    const handle = parseRecallHandle(text)
    if (handle.topic !== name) throw new MqError('badHandle', 'recall failed, topic not match')
    if (handle.brokerName !== settings.brokerName)
      throw new MqError('badHandle', 'recall failed, broker service not available')
    const nowMs = clock.nowMs()
    const waitMs = handle.deliverMs - nowMs
    if (waitMs <= 0 || waitMs >= settings.timerMaxDelaySec * 1000)
      throw new MqError('tooLate', 'recall failed, timestamp invalid')
    const message = new IncomingMessage()
    message.topic = topic
    message.bornTimestampMs = nowMs
    message.bornHost = bornHost
    message.body = RECALL_BODY
    message.bodyEnd = RECALL_BODY.length
    const outcome = await appendOutcome((waiter) => {
      sender.properties.begin()
      for (const [property, value] of [
        [PropertyName.TAGS, RECALL_TAG],
        // Use RocketMQ's default key format, so that either kind of broker can take over the store.
        [PropertyName.TIMER_DEL_UNIQKEY, handle.messageId],
        [PropertyName.UNIQ_KEY, handle.messageId],
        [PropertyName.TIMER_DELIVER_MS, String(handle.deliverMs)],
        [PropertyName.BORN_TIMESTAMP, String(nowMs)],
        [PropertyName.PGROUP, producerGroup],
      ] as const) {
        if (value !== '') sender.properties.addPair(property, value)
      }
      sender.prepare(message)
      sender.send(message, waiter, 0)
    })
    if (outcome === 'notWritable')
      throw new MqError('notWritable', store.refusal ?? 'the log is not writable')
    return handle.messageId
  }
}
