import type { MqError } from '../../base/errors.ts'
import type { HeaderScan } from '../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import {
  type PopHandle,
  parseStartOffsets,
  parseWholePopHandle,
  popHandleText,
  popOriginOf,
  popTopicOf,
} from '../../protocol/message/pop-handle.ts'
import { ClientError, clientErrorOf, refusalOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import { type DamageListener, type ReceivedMessage, readQueues } from '../message/received-message.ts'
import type { Subscription } from '../pull/subscription.ts'

/** Time allowed for a pop response, in addition to the long-poll time. */
const RESPONSE_MS_MAX = 10_000

/** Response codes that mean "no messages" and are no errors. */
const NO_MESSAGE_CODES: ReadonlySet<number> = new Set([
  ResponseCode.POLLING_TIMEOUT,
  ResponseCode.POLLING_FULL,
  ResponseCode.PULL_NOT_FOUND,
])

/** A fetched message with the handle to settle it. */
export interface PoppedMessage {
  readonly message: ReceivedMessage
  readonly handle: PopHandle
  /** Whether the group allows no further retry. Only TernMQ's brokers report that. */
  readonly isLastAttempt?: boolean
}

export interface PopCall {
  readonly group: string
  readonly subscription: Subscription
  readonly max: number
  readonly invisibleMs: number
  /** How long the broker may wait for messages. 0 does not wait. */
  readonly pollMs: number
  readonly isFromEnd: boolean
}

/** Requests of a pop consumer (docs/protocol/requests.md#pop). Every method throws ClientError. */
export class PopCalls {
  readonly #instance: ClientInstance

  constructor(instance: ClientInstance) {
    this.#instance = instance
  }

  /** Fetches messages from all queues of a broker. */
  async pop(brokerName: string, address: string, call: PopCall): Promise<PoppedMessage[]> {
    const { heartbeats, host } = this.#instance
    const { group, subscription, max, invisibleMs, pollMs, isFromEnd } = call
    const { topic, data } = subscription
    const connection = await heartbeats.connection(address).catch((error: unknown) => {
      throw clientErrorOf(error)
    })
    const onDamaged = (error: MqError): void => this.#reportDamage(error, { group, topic, brokerName })
    const extFields = {
      consumerGroup: group,
      topic,
      queueId: '-1',
      maxMsgNums: String(max),
      invisibleTime: String(invisibleMs),
      pollTime: String(pollMs),
      bornTime: String(host.clock.nowMs()),
      initMode: isFromEnd ? '1' : '0',
      // Only TernMQ brokers use this field. RocketMQ's give a new group the newest message, or all of a recent queue.
      setZeroIfNotFound: 'false',
      expType: data.expressionType,
      exp: data.subString,
      order: 'false',
      withRetryLimit: 'true',
    }
    return new Promise((resolve, reject) => {
      connection.request({ code: RequestCode.POP_MESSAGE, extFields }, pollMs + RESPONSE_MS_MAX, {
        responded: (header, bodyAt, bodyEnd) => {
          try {
            resolve(readPopped(header, { at: bodyAt, end: bodyEnd }, { brokerName, subscription, onDamaged }))
          } catch (error) {
            reject(clientErrorOf(error))
          }
        },
        failed: (error) => reject(clientErrorOf(error)),
      })
    })
  }

  #reportDamage(
    error: MqError,
    { group, topic, brokerName }: Record<'group' | 'topic' | 'brokerName', string>,
  ): void {
    const { events, host } = this.#instance
    const what = `${error.message}; skipped damaged messages of topic ${topic}`
    host.log.error({ group, topic, brokerName, error: what }, 'skipped damaged messages')
    const queue = { topic, brokerName, queueId: -1 }
    events.emit('damaged', { group, queue, error: new ClientError('badRecord', what, { cause: error }) })
  }

  /** Acknowledges a message. */
  async acknowledge(group: string, popped: PoppedMessage): Promise<void> {
    const { address, extFields } = this.#requestTargetOf(group, popped)
    await this.#instance.brokers.call(address, { code: RequestCode.ACK_MESSAGE, extFields })
  }

  /**
   * Hides a message for this long from now on.
   * @returns its new handle
   */
  async changeInvisible(group: string, popped: PoppedMessage, invisibleMs: number): Promise<PopHandle> {
    const { address, extFields } = this.#requestTargetOf(group, popped)
    const fields = { ...extFields, invisibleTime: String(invisibleMs) }
    const code = RequestCode.CHANGE_MESSAGE_INVISIBLETIME
    const response = await this.#instance.brokers.call(address, { code, extFields: fields })
    const { popTime, invisibleTime, reviveQid } = response.extFields
    return {
      ...popped.handle,
      popTimeMs: Number(popTime),
      invisibleMs: Number(invisibleTime),
      reviveQueueId: Number(reviveQid),
    }
  }

  #requestTargetOf(
    group: string,
    { message, handle }: PoppedMessage,
  ): { address: string; extFields: Record<string, string> } {
    const { brokerName, queueId, queueOffset, origin } = handle
    const address = this.#instance.routes.addressOf(brokerName, 0)
    if (address === undefined) throw refusalOf({ code: ResponseCode.SYSTEM_ERROR }, `broker ${brokerName}`)
    const extFields = {
      consumerGroup: group,
      topic: popTopicOf(message.topic, group, origin),
      queueId: String(queueId),
      extraInfo: popHandleText(handle),
      offset: String(queueOffset),
    }
    return { address, extFields }
  }
}

/** Parses the messages of a pop response. @throws ClientError for an error code; MqError for a damaged header */
function readPopped(
  header: HeaderScan,
  range: { at: number; end: number },
  {
    brokerName,
    subscription,
    onDamaged,
  }: { brokerName: string; subscription: Subscription; onDamaged: DamageListener },
): PoppedMessage[] {
  const { filter, topic } = subscription
  if (NO_MESSAGE_CODES.has(header.code)) return []
  if (header.code !== ResponseCode.SUCCESS)
    throw refusalOf(header, `pop from ${topic} at broker ${brokerName}`)
  const starts = parseStartOffsets(header.optionalText('startOffsetInfo') ?? '')
  const popTimeMs = header.requiredInteger('popTime')
  const invisibleMs = header.requiredInteger('invisibleTime')
  const reviveQueueId = header.requiredInteger('reviveQid')
  const retryLimit = header.optionalInteger('retryLimit', Number.MAX_SAFE_INTEGER)
  return readQueues(header.buffer, range, brokerName, filter, onDamaged).map((message) => {
    const isLastAttempt = message.reconsumeTimes >= retryLimit
    // A redelivered message carries its own pop handle in a property.
    const own = message.properties.get(PropertyName.POP_CK)
    if (own !== undefined) return { message, isLastAttempt, handle: parseWholePopHandle(own) }
    const { queue, queueOffset } = message
    const origin = popOriginOf(queue.topic)
    const startOffset = starts.get(`${origin} ${queue.queueId}`) ?? queueOffset
    const place = { origin, brokerName, queueId: queue.queueId, queueOffset }
    return {
      message,
      isLastAttempt,
      handle: { startOffset, popTimeMs, invisibleMs, reviveQueueId, ...place },
    }
  })
}
