import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { delayMsOf } from '../../../../protocol/model/retry-backoff.ts'
import type { HeldMessage } from '../../model/pop/pop-acks.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { Call } from '../call.ts'
import { Code, type Resource, type Status } from '../codec/generated/definition.ts'
import {
  type AckMessageRequest,
  AckMessageResponse,
  type ChangeInvisibleDurationRequest,
  ChangeInvisibleDurationResponse,
  type ForwardMessageToDeadLetterQueueRequest,
} from '../codec/generated/service.ts'
import { msOf } from '../codec/times.ts'
import type { GrpcCaller } from '../grpc-caller.ts'
import { groupOf, topicOf } from '../names.ts'
import { isEarlyNodeClient } from '../node-client.ts'
import { commonStatus, OK, Refusal, statusOf } from '../status.ts'
import { StatusOnly } from '../stream-call.ts'
import { backoffOf } from './backoff.ts'
import {
  checkInvisibleTime,
  heldMessageOf,
  INVISIBLE_MS_MAX,
  parseReceiptHandle,
  type ReceiptHandle,
  receiptHandleText,
} from './receipt-handle.ts'
import type { HeldDelivery, ReceiptRenewal } from './receipt-renewal.ts'

/** A receive returns at most 32 messages. */
const ENTRIES_MAX = 1024

interface Names {
  readonly group: Resource | undefined
  readonly topic: Resource | undefined
}

/** The calls with a receipt handle. */
export class ReceiptCalls {
  readonly #broker: Broker
  readonly #renewal: ReceiptRenewal

  constructor(broker: Broker, renewal: ReceiptRenewal) {
    this.#broker = broker
    this.#renewal = renewal
  }

  /** AckMessage. */
  ack(request: AckMessageRequest, call: Call): void {
    const { length } = request.entries
    const [group, topic] = [groupOf(request.group), topicOf(request.topic)]
    if (length === 0 || length > ENTRIES_MAX)
      throw new Refusal(Code.BAD_REQUEST, `the request must have 1 to ${ENTRIES_MAX} entries, got ${length}`)
    const entries = request.entries.map(({ messageId, receiptHandle }) => ({
      messageId,
      receiptHandle,
      status: OK,
    }))
    let leftCount = length
    for (const entry of entries) {
      const done = (status: Status): void => {
        entry.status = status
        if (--leftCount === 0) call.respond(AckMessageResponse, { status: commonStatus(entries), entries })
      }
      try {
        const message = this.#messageOf(parseReceiptHandle(entry.receiptHandle), group, topic)
        this.#broker
          .feature(rocketmqModel)
          .acksOf(message)
          .ack(message, (isStored) => done(isStored ? OK : statusOf(this.#notStored())))
      } catch (error) {
        done(statusOfReceipt(error))
      }
    }
  }

  /** ChangeInvisibleDuration. Push consumers use it for their retries. */
  changeInvisible(request: ChangeInvisibleDurationRequest, call: Call): void {
    const { invisibleDuration, receiptHandle } = request
    // some clients replace their handle even after an error
    const refuse = (status: Status): void =>
      call.respond(ChangeInvisibleDurationResponse, { status, receiptHandle })
    try {
      const askedMs = invisibleDuration ? msOf(invisibleDuration) : 0
      checkInvisibleTime(askedMs, 0)
      const handle = parseReceiptHandle(receiptHandle)
      const message = this.#named(handle, request)
      const pushed = this.#renewal.forget(call.caller.key, message)
      const invisibleMs = pushed ? this.#retryMsOf(pushed, askedMs, call.caller) : askedMs
      if (request.suspend) this.#broker.feature(rocketmqModel).lite.flights.suspend(message, invisibleMs)
      this.#broker
        .feature(rocketmqModel)
        .acksOf(message)
        .changeInvisible(message, invisibleMs, (changed) => {
          if (!changed) return refuse(statusOf(this.#notStored()))
          const text = receiptHandleText({ ...handle, ...changed })
          call.respond(ChangeInvisibleDurationResponse, { status: OK, receiptHandle: text })
        })
    } catch (error) {
      refuse(statusOfReceipt(error))
    }
  }

  /** ForwardMessageToDeadLetterQueue. Push consumers of FIFO groups use it after their last attempt. */
  async deadLetter(request: ForwardMessageToDeadLetterQueueRequest, call: Call): Promise<void> {
    await this.#broker
      .feature(rocketmqModel)
      .deadLetter(this.#named(parseReceiptHandle(request.receiptHandle), request))
    call.respond(StatusOnly, { status: OK })
  }

  /** Early clients for Node.js ask for a wrong delay, or for none. */
  #retryMsOf({ attempt, group }: HeldDelivery, askedMs: number, { language, version }: GrpcCaller): number {
    if (!isEarlyNodeClient(language, version)) return askedMs
    const delayMs = Math.floor(delayMsOf(backoffOf(group, this.#broker), attempt))
    return delayMs > askedMs ? Math.min(delayMs, INVISIBLE_MS_MAX) : askedMs
  }

  #named(handle: ReceiptHandle, { group, topic }: Names): HeldMessage {
    return this.#messageOf(handle, groupOf(group), topicOf(topic))
  }

  /** @throws Refusal if the handle has expired. One that was renewed has not, whatever time it contains */
  #messageOf(handle: ReceiptHandle, group: string, topic: string): HeldMessage {
    const { host, settings } = this.#broker
    if (handle.brokerName !== settings.brokerName)
      throw new Refusal(
        Code.INVALID_RECEIPT_HANDLE,
        'the receipt handles of a request must all be from one broker',
      )
    const message = heldMessageOf(handle, group, topic)
    const nowMs = host.clock.nowMs()
    const lateMs = nowMs - handle.popTimeMs - handle.invisibleMs
    if (lateMs < 0 || (this.#broker.feature(rocketmqModel).acksOf(message).visibleMs(message) ?? 0) > nowMs)
      return message
    throw new Refusal(
      Code.INVALID_RECEIPT_HANDLE,
      `receipt_handle expired ${lateMs} ms ago (INVALID_RECEIPT_HANDLE), so the message is delivered again. Use a longer invisible_duration`,
    )
  }

  #notStored(): MqError {
    const reason = this.#broker.refusal ?? 'the log cannot be written'
    return new MqError('notWritable', `the request could not be stored: ${reason}`)
  }
}

/** The broker reports a queue or an offset that is not that of a pop as an illegal message. */
function statusOfReceipt(error: unknown): Status {
  const isOfHandle = error instanceof MqError && error.kind === 'messageIllegal'
  return isOfHandle ? { code: Code.INVALID_RECEIPT_HANDLE, message: error.message } : statusOf(error)
}
