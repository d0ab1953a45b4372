import { ClientError, type ReceivedMessage } from '#ternmq/client/index.ts'
import { readQueues } from '#ternmq/client/message/received-message.ts'
import { encodeBatchAcks } from '#ternmq/modules/rocketmq/model/bodies/batch-ack.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import {
  type PopHandle,
  parseStartOffsets,
  parseWholePopHandle,
  popHandleText,
  popOriginOf,
  popTopicOf,
} from '#ternmq/protocol/message/pop-handle.ts'
import { parseTagExpression } from '#ternmq/protocol/model/tag-expression.ts'
import type { FeatureContext } from './feature-context.ts'

const BROKER_NAME = 'broker-a'
const everything = parseTagExpression('*')

/** Responses without messages. */
const nothing: ReadonlySet<number | undefined> = new Set([
  ResponseCode.POLLING_TIMEOUT,
  ResponseCode.POLLING_FULL,
  ResponseCode.PULL_NOT_FOUND,
])

/** A popped message and its handle. */
export interface Popped {
  readonly message: ReceivedMessage
  readonly handle: PopHandle
  /** Number of earlier deliveries by ordered pops. */
  readonly orderCount: number
}

/**
 * Pops from a topic with single requests, so that the test controls each request and receives each
 * response. Every method throws ClientError.
 */
export class PopClient {
  readonly #context: FeatureContext
  readonly #group: string
  readonly #topic: string
  readonly #isOrdered: boolean

  constructor(
    context: FeatureContext,
    parts: { readonly group: string; readonly topic: string; readonly isOrdered: boolean },
  ) {
    this.#context = context
    this.#group = parts.group
    this.#topic = parts.topic
    this.#isOrdered = parts.isOrdered
  }

  async pop({
    max,
    invisibleMs,
    pollMs,
  }: {
    max: number
    invisibleMs: number
    pollMs: number
  }): Promise<Popped[]> {
    const extFields = {
      consumerGroup: this.#group,
      topic: this.#topic,
      queueId: '-1',
      maxMsgNums: String(max),
      invisibleTime: String(invisibleMs),
      pollTime: String(pollMs),
      bornTime: String(Date.now()),
      initMode: '0',
      expType: 'TAG',
      exp: '*',
      order: String(this.#isOrdered),
    }
    try {
      const { body, extFields: response } = await this.#context.request({
        code: RequestCode.POP_MESSAGE,
        extFields,
      })
      return readQueues(body, { at: 0, end: body.length }, BROKER_NAME, everything).map((message) => ({
        message,
        handle: handleOf(message, response),
        orderCount: orderCountOf(message, response.orderCountInfo ?? ''),
      }))
    } catch (error) {
      if (error instanceof ClientError && nothing.has(error.responseCode)) return []
      throw error
    }
  }

  async ack(handle: PopHandle): Promise<void> {
    await this.#context.request({ code: RequestCode.ACK_MESSAGE, extFields: this.#fieldsOf(handle) })
  }

  async ackTogether(handles: readonly PopHandle[]): Promise<void> {
    const acks = handles.map((handle) => ({
      ...handle,
      consumerGroup: this.#group,
      topic: this.#topic,
      offsetDiffs: [handle.queueOffset - handle.startOffset],
    }))
    await this.#context.request({
      code: RequestCode.BATCH_ACK_MESSAGE,
      body: encodeBatchAcks(BROKER_NAME, acks),
    })
  }

  /** @returns the new handle; the old one is invalid */
  async changeInvisible(handle: PopHandle, invisibleMs: number): Promise<PopHandle> {
    const fields = { ...this.#fieldsOf(handle), invisibleTime: String(invisibleMs) }
    const code = RequestCode.CHANGE_MESSAGE_INVISIBLETIME
    const { extFields } = await this.#context.request({ code, extFields: fields })
    return { ...handle, ...timesOf(extFields) }
  }

  #fieldsOf(handle: PopHandle): Record<string, string> {
    const { origin, queueId, queueOffset } = handle
    return {
      consumerGroup: this.#group,
      topic: popTopicOf(this.#topic, this.#group, origin),
      queueId: String(queueId),
      extraInfo: popHandleText(handle),
      offset: String(queueOffset),
    }
  }
}

function handleOf(message: ReceivedMessage, response: Readonly<Record<string, string>>): PopHandle {
  const own = message.properties.get('POP_CK')
  if (own !== undefined) return parseWholePopHandle(own)
  const { queue, queueOffset } = message
  const { queueId } = queue
  const origin = popOriginOf(queue.topic)
  const startOffset = parseStartOffsets(response.startOffsetInfo ?? '').get(`${origin} ${queueId}`) ?? 0
  return { ...timesOf(response), startOffset, origin, brokerName: BROKER_NAME, queueId, queueOffset }
}

/** The response has no entry for messages that were not delivered before. */
function orderCountOf({ queue, queueOffset }: ReceivedMessage, orderCountInfo: string): number {
  const name = `qo${queue.queueId}%${queueOffset}`
  const entry = orderCountInfo.split(';').find((each) => each.split(' ')[1] === name)
  return Number(entry?.split(' ')[2] ?? 0)
}

function timesOf(
  fields: Readonly<Record<string, string>>,
): Pick<PopHandle, 'popTimeMs' | 'invisibleMs' | 'reviveQueueId'> {
  return {
    popTimeMs: Number(fields.popTime),
    invisibleMs: Number(fields.invisibleTime),
    reviveQueueId: Number(fields.reviveQid),
  }
}
