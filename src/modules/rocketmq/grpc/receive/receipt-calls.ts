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

/** Maximum number of entries in one AckMessage call. A receive returns at most 32 messages. */
const ENTRIES_MAX = 1024

interface GroupAndTopic {
  readonly group: Resource | undefined
  readonly topic: Resource | undefined
}

/** Handles the calls that carry a receipt handle: ack, change of invisible time, and dead-lettering. */
export class ReceiptCalls {
  readonly #broker: Broker
  readonly #renewal: ReceiptRenewal

  constructor(broker: Broker, renewal: ReceiptRenewal) {
    this.#broker = broker
    this.#renewal = renewal
  }

  /** Handles the AckMessage call. */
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
          .ack(message, (isStored) => done(isStored ? OK : statusOf(this.#notStoredError())))
      } catch (error) {
        done(statusOfReceipt(error))
      }
    }
  }

  /** Handles the ChangeInvisibleDuration call, which push consumers also use to schedule retries. */
  changeInvisible(request: ChangeInvisibleDurationRequest, call: Call): void {
    const { invisibleDuration, receiptHandle } = request
    // Return the old handle with an error, because some clients replace their handle even then.
    const refuse = (status: Status): void =>
      call.respond(ChangeInvisibleDurationResponse, { status, receiptHandle })
    try {
      const askedMs = invisibleDuration ? msOf(invisibleDuration) : 0
      checkInvisibleTime(askedMs, 0)
      const handle = parseReceiptHandle(receiptHandle)
      const message = this.#messageOfRequest(handle, request)
      const pushed = this.#renewal.forget(call.caller.key, message)
      const invisibleMs = pushed ? this.#retryMsOf(pushed, askedMs, call.caller) : askedMs
      if (request.suspend) this.#broker.feature(rocketmqModel).lite.flights.suspend(message, invisibleMs)
      this.#broker
        .feature(rocketmqModel)
        .acksOf(message)
        .changeInvisible(message, invisibleMs, (changed) => {
          if (!changed) return refuse(statusOf(this.#notStoredError()))
          const text = receiptHandleText({ ...handle, ...changed })
          call.respond(ChangeInvisibleDurationResponse, { status: OK, receiptHandle: text })
        })
    } catch (error) {
      refuse(statusOfReceipt(error))
    }
  }

  /** Handles ForwardMessageToDeadLetterQueue, which FIFO push consumers call after their last attempt. */
  async deadLetter(request: ForwardMessageToDeadLetterQueueRequest, call: Call): Promise<void> {
    await this.#broker
      .feature(rocketmqModel)
      .deadLetter(this.#messageOfRequest(parseReceiptHandle(request.receiptHandle), request))
    call.respond(StatusOnly, { status: OK })
  }

  /** Returns the retry delay. Corrects it for early Node.js clients, which ask for a wrong delay or none. */
  #retryMsOf({ attempt, group }: HeldDelivery, askedMs: number, { language, version }: GrpcCaller): number {
    if (!isEarlyNodeClient(language, version)) return askedMs
    const delayMs = Math.floor(delayMsOf(backoffOf(group, this.#broker), attempt))
    return delayMs > askedMs ? Math.min(delayMs, INVISIBLE_MS_MAX) : askedMs
  }

  #messageOfRequest(handle: ReceiptHandle, { group, topic }: GroupAndTopic): HeldMessage {
    return this.#messageOf(handle, groupOf(group), topicOf(topic))
  }

  /** Returns the popped message of a receipt handle. @throws Refusal if the handle has expired and was not renewed */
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

  #notStoredError(): MqError {
    const reason = this.#broker.refusal ?? 'the log cannot be written'
    return new MqError('notWritable', `the request could not be stored: ${reason}`)
  }
}

/** Returns the status for an error. `messageIllegal` here means that the handle's queue or offset is invalid. */
function statusOfReceipt(error: unknown): Status {
  const isOfHandle = error instanceof MqError && error.kind === 'messageIllegal'
  return isOfHandle ? { code: Code.INVALID_RECEIPT_HANDLE, message: error.message } : statusOf(error)
}
