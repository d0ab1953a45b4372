import { messageOf } from '../../base/errors.ts'
import {
  type ConsumerCause,
  cleanReason,
  DLQ_CAUSE,
  DLQ_REASON,
  GIVEN_CAUSE,
} from '../../protocol/message/dead-letter-reason.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { dlqTopicOf, retryTopicOf, SystemGroup } from '../../protocol/model/names.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import { clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import { encodeProperty, type PreparedMessage } from '../message/prepared-message.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import { Sender } from '../producer/sender.ts'

const TIMEOUT_MS = 3000

/** Delay level of the first retry, if the client has to set it. */
const FIRST_LEVEL = 3

/** Properties that belong to one delivery. They are not copied to the retry. */
const perDeliveryProperties: ReadonlySet<string> = new Set([
  PropertyName.TRAN_MSG,
  PropertyName.RECONSUME_TIME,
  PropertyName.MAX_RECONSUME_TIMES,
  PropertyName.DELAY,
  PropertyName.REAL_TOPIC,
  PropertyName.REAL_QID,
  PropertyName.MSG_REGION,
  PropertyName.TRACE_ON,
  PropertyName.CLUSTER,
  // Drop WAIT, which brokers set on their own copies: with it, this copy would be confirmed before a slave has it.
  PropertyName.WAIT,
  ...[PropertyName.TERN_RETRY_GROUP, DLQ_CAUSE, DLQ_REASON, GIVEN_CAUSE],
])

/** Above this size of a retry's properties, no failure reason is added: RocketMQ and older releases may refuse it. */
const EXPLAINED_BYTES_MAX = 30_000

/** Why a message has failed. It is stored if the message becomes a dead letter. */
interface Failure {
  readonly cause: ConsumerCause
  readonly reason: string | undefined
}

/** Returns failed messages to the broker for a retry or for the dead-letter queue. */
export class RetrySender {
  readonly #instance: ClientInstance
  readonly #group: string
  readonly #reconsumeTimesMax: number
  readonly #sender: Sender

  /** @param reconsumeTimesMax maximum number of retries before a message goes to the dead-letter queue */
  constructor(instance: ClientInstance, group: string, reconsumeTimesMax: number) {
    this.#instance = instance
    this.#group = group
    this.#reconsumeTimesMax = reconsumeTimesMax
    this.#sender = new Sender(instance, {
      group: SystemGroup.CLIENT_INNER_PRODUCER,
      retries: 2,
      isAvoidingSlow: true,
      countMax: 256,
      bytesMax: 8 * 1024 * 1024,
    })
  }

  /**
   * Asks the broker to retry the message later. If this fails, sends a copy to the retry topic or
   * the dead-letter queue of the group.
   * @param delayLevel 0: the broker chooses the delay; -1: dead-letter queue
   * @param failed what the handler has thrown, and the cause if the message becomes a dead letter
   * @throws ClientError notSupported when the broker has no delays, or the error of the send; then
   *   nothing was stored
   */
  async sendBack(
    message: ReceivedMessage,
    delayLevel: number,
    failed: { readonly cause: ConsumerCause; readonly error: unknown },
  ): Promise<void> {
    const failure = { cause: failed.cause, reason: reasonOfError(failed.error) }
    const { brokers, host } = this.#instance
    // For a static topic, send a copy: the message may be in the log of a broker that had the queue before.
    if (isLogicalQueue(message.queue))
      return this.#sendAgain(message, delayLevel, retryTopicOf(this.#group), failure)
    try {
      await brokers.sendBack({
        group: this.#group,
        queue: message.queue,
        commitLogOffset: message.commitLogOffset,
        messageId: message.offsetMessageId,
        originTopic: message.topic,
        delayLevel,
        reconsumeTimesMax: this.#reconsumeTimesMax,
        ...failure,
      })
    } catch (error) {
      const isUnknown = clientErrorOf(error).code === 'notSupported'
      // Without delay support, the copy would be redelivered at once, in an endless loop.
      if (isUnknown && delayLevel >= 0) throw error
      const fields = { group: this.#group, messageId: message.messageId, error: messageOf(error) }
      host.log.warn(fields, 'the broker did not accept a message for retry; sending a copy instead')
      await this.#sendAgain(
        message,
        delayLevel,
        isUnknown ? dlqTopicOf(this.#group) : retryTopicOf(this.#group),
        failure,
      )
    }
  }

  async close(): Promise<void> {
    await this.#sender.close()
  }

  async #sendAgain(
    message: ReceivedMessage,
    delayLevel: number,
    topic: string,
    failure: Failure,
  ): Promise<void> {
    const copy = retryCopyOf(
      message,
      { topic, delayLevel, reconsumeTimesMax: this.#reconsumeTimesMax },
      failure,
    )
    const request = { selector: undefined, timeoutMs: TIMEOUT_MS, signal: undefined }
    const { status } = await this.#sender.send(copy, request)
    if (status !== 'SEND_OK') {
      this.#instance.host.log.warn(
        { group: this.#group, status },
        'retry message stored, but not confirmed by the disk or a slave yet',
      )
    }
  }
}

/** Returns an error's text. A handler can throw anything, including values that cannot be converted to text. */
function reasonOfError(error: unknown): string | undefined {
  const text = typeof error === 'object' && error !== null && 'message' in error ? error.message : error
  return typeof text === 'string' ? cleanReason(text) : undefined
}

/**
 * Creates the copy that RocketMQ's clients send to the retry topic if the broker does not accept a
 * message for retry.
 */
function retryCopyOf(
  message: ReceivedMessage,
  { topic, delayLevel, reconsumeTimesMax }: { topic: string; delayLevel: number; reconsumeTimesMax: number },
  { cause, reason }: Failure,
): PreparedMessage {
  const { properties, reconsumeTimes } = message
  let text = ''
  for (const [name, value] of properties)
    if (!perDeliveryProperties.has(name)) text += encodeProperty(name, value)
  if (!properties.has(PropertyName.RETRY_TOPIC))
    text += encodeProperty(PropertyName.RETRY_TOPIC, message.topic)
  if (!properties.has(PropertyName.ORIGIN_MESSAGE_ID)) {
    text += encodeProperty(PropertyName.ORIGIN_MESSAGE_ID, message.offsetMessageId)
  }
  if (!properties.has(PropertyName.UNIQ_KEY)) text += encodeProperty(PropertyName.UNIQ_KEY, message.messageId)
  const level = delayLevel > 0 ? delayLevel : FIRST_LEVEL + reconsumeTimes
  if (delayLevel >= 0) text += encodeProperty(PropertyName.DELAY, String(level))
  const isDead = delayLevel < 0 || reconsumeTimes >= reconsumeTimesMax
  if (isDead && Buffer.byteLength(text) <= EXPLAINED_BYTES_MAX)
    text +=
      encodeProperty(GIVEN_CAUSE, cause) + (reason === undefined ? '' : encodeProperty(DLQ_REASON, reason))
  // The size is not checked here: the broker makes room for a message that it has accepted before.
  return {
    topic,
    body: message.storedBody,
    sysFlag: message.sysFlag & (MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_MASK),
    flag: message.flag,
    properties: text,
    ids: [message.messageId],
    kind: 'message',
    isTimed: false,
    // For a dead letter, send a retry count above the maximum, which makes the broker dead-letter the message.
    reconsumeTimes: delayLevel < 0 ? reconsumeTimesMax + 1 : reconsumeTimes + 1,
    reconsumeTimesMax,
  }
}
