import { type MqError, messageOf } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import type { ResponseBackpressure, WaitingPeer } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { decodeMessages, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { ORDER_REVIVE_QUEUE_ID, popOriginOf } from '../../../../protocol/message/pop-handle.ts'
import { parseLightName } from '../../../../protocol/model/lite-names.ts'
import type { PoppedQueue, PopRequest, PopResult } from '../../model/pop/pop-request.ts'
import type { PopWaiter } from '../../model/pop/pop-requests.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { writer } from '../codec/codec.ts'
import { Code, type Status } from '../codec/generated/definition.ts'
import { ReceiveMessageResponse } from '../codec/generated/service.ts'
import { timeOf } from '../codec/times.ts'
import { deliveredMessageOf } from '../delivered-message.ts'
import { GrpcStatus, OK, statusOf } from '../status.ts'
import type { StreamCall } from '../stream-call.ts'
import { receiptHandleText } from './receipt-handle.ts'
import type { HeldDelivery, ReceiptRenewal } from './receipt-renewal.ts'

const NO_MESSAGE: Status = { code: Code.MESSAGE_NOT_FOUND, message: 'no new message' }
const TOO_MANY_WAITERS: Status = {
  code: Code.TOO_MANY_REQUESTS,
  message: 'too many consumers wait for messages: raise popPollingSize and maxPopPollingSize',
}

/** A response is encoded and sent in chunks of this size, because a decompressed body can grow a thousandfold. */
const CHUNK_BYTES = 128 * 1024

/** Dependencies shared by all receive calls. */
export interface ReceiveParts {
  readonly broker: Broker
  readonly renewal: ReceiptRenewal
  /** Rate-limited logger, for events that clients can cause often. */
  readonly log: Logger
  /** Called once when a receive no longer waits. */
  readonly onEnded: (response: ReceiveResponse) => void
}

interface PoppedMessage {
  readonly message: MessageExt
  readonly held: HeldDelivery
  readonly queue: PoppedQueue
  /** Number of earlier deliveries from the same queue offset. */
  readonly repeatCount: number
}

/** One ReceiveMessage call, from its pop to the end of its response. The broker treats each as a connection. */
export class ReceiveResponse implements PopWaiter, WaitingPeer {
  readonly id: number
  readonly call: StreamCall
  readonly request: PopRequest
  readonly #parts: ReceiveParts
  readonly #isRenewed: boolean
  /** Number of waits that the pop has started and not ended yet. */
  #openWaitCount = 0
  #takenBytes = 0
  #isEnded = false

  /** @param given.id must be unique among connection ids */
  constructor(
    parts: ReceiveParts,
    call: StreamCall,
    given: { id: number; request: PopRequest; isRenewed: boolean },
  ) {
    this.#parts = parts
    this.call = call
    this.id = given.id
    this.request = given.request
    this.#isRenewed = given.isRenewed
    call.onClosed = () => {
      this.#stopWaiting()
      this.#uncountTakenBytes()
    }
  }

  get peer(): WaitingPeer {
    return this
  }

  get permit(): ReadPermit {
    return this.call.caller
  }

  get address(): string {
    return this.call.caller.address
  }

  get isClosed(): boolean {
    return this.#isEnded || this.call.isClosed
  }

  get room(): ResponseBackpressure {
    return this.call.connection
  }

  onWaitStart(): void {
    this.#openWaitCount++
    this.call.connection.onWaitStart()
  }

  onWaitEnd(): void {
    this.#openWaitCount--
    this.call.connection.onWaitEnd()
  }

  countRetained(bytes: number): void {
    this.call.connection.countMemory(bytes)
  }

  /** Ends a waiting receive with an empty response. The client then sends the next receive. */
  interrupt(): void {
    if (this.#openWaitCount === 0) this.#respond(NO_MESSAGE)
  }

  /** Charges popped bytes to the connection at once, or all its receives could pop in one turn, past its limit. */
  took(bytes: number): void {
    if (this.#isEnded) return
    this.#takenBytes = bytes
    this.call.connection.countUnread(bytes)
  }

  missed(_result: PopResult, isFull: boolean): void {
    this.#respond(isFull ? TOO_MANY_WAITERS : NO_MESSAGE)
  }

  /** Responds to a failed pop. A broker stop (`busy` without a cause) is an empty result, not an error. */
  failed(error: MqError): void {
    this.#respond(error.kind === 'busy' && error.cause === undefined ? NO_MESSAGE : statusOf(error))
  }

  /** Called if the broker does not accept the pop. */
  refused(error: MqError): void {
    this.#respond(statusOf(error))
  }

  popped(result: PopResult): void {
    const { broker, renewal } = this.#parts
    const { call, request } = this
    const popped = this.#deadLetterExhausted(this.#messagesOf(result))
    const messages = popped.map(({ held }) => held)
    if (this.isClosed || popped.length === 0) {
      renewal.release(messages)
      this.#respond(NO_MESSAGE)
      return
    }
    this.#stopWaiting()
    const { connection } = call
    const receipts = {
      connection,
      popTimeMs: result.popTimeMs,
      sinceMs: broker.host.clock.monoMs(),
      messages,
    }
    if (this.#isRenewed) renewal.add(call.caller.key, request.attemptId, receipts)
    call.onClosed = (isComplete) => {
      this.#uncountTakenBytes()
      if (isComplete || connection.isEnded) return
      // The client has cancelled the call, so make its messages visible again.
      renewal.release(receipts.messages)
      receipts.messages = []
    }
    call.whenCommitted(() => {
      writer.framed(ReceiveMessageResponse.write, { status: OK })
      this.#write(popped, 0)
    })
  }

  #messagesOf({ bodies, popTimeMs, queues }: PopResult): PoppedMessage[] {
    const { group, isOrdered } = this.request
    const reviveQueueId = isOrdered ? ORDER_REVIVE_QUEUE_ID : 0
    const damaged = (reason: string): void =>
      this.#parts.log.warn({ group, topic: this.request.topic, reason }, 'did not deliver a damaged message')
    const messages = bodies.flatMap((bytes) => decodeMessages(bytes, damaged))
    const popped: PoppedMessage[] = []
    // Match messages to queue offsets by their order, skipping the offsets of damaged messages, which are missing.
    for (const queue of queues) {
      const { consumedCounts, queueId, topic } = queue
      for (const queueOffset of queue.queueOffsets) {
        const message = messages[popped.length]
        if (message?.queueOffset !== queueOffset || message.queueId !== queueId) continue
        const repeatCount = consumedCounts?.get(queueOffset) ?? 0
        const attempt = Math.max(message.reconsumeTimes, 0) + repeatCount + 1
        const held = { group, topic, queueId, queueOffset, popTimeMs, reviveQueueId, attempt }
        popped.push({ message, held, queue, repeatCount })
      }
    }
    return popped
  }

  /** Dead-letters FIFO messages that have no attempts left, and returns the rest. The broker handles non-FIFO ones. */
  #deadLetterExhausted(popped: PoppedMessage[]): PoppedMessage[] {
    const { broker, log } = this.#parts
    const retryMaxTimes = broker.groups.get(this.request.group)?.retryMaxTimes ?? -1
    if (!this.request.isOrdered || retryMaxTimes < 0) return popped
    for (const { held, repeatCount } of popped)
      if (repeatCount > retryMaxTimes)
        broker
          .feature(rocketmqModel)
          .deadLetter(held)
          .catch((error) => {
            log.warn(
              { ...held, error: messageOf(error) },
              'could not store a dead letter; retrying at the next receive',
            )
          })
    return popped.filter(({ repeatCount }) => repeatCount <= retryMaxTimes)
  }

  /** Sends the popped messages. Must not throw, because it runs in store and stream callbacks. */
  #write(popped: readonly PoppedMessage[], from: number): void {
    try {
      this.#writeChunk(popped, from)
    } catch (error) {
      writer.clear()
      this.#parts.log.error({ err: error }, 'a gRPC call has failed')
      this.call.fail(GrpcStatus.INTERNAL, `a message could not be sent: ${messageOf(error)}`)
      this.#uncountTakenBytes()
    }
  }

  #writeChunk(popped: readonly PoppedMessage[], from: number): void {
    const { brokerName } = this.#parts.broker.settings
    const { invisibleMs, topic } = this.request
    let index = from
    for (; index < popped.length && writer.length < CHUNK_BYTES; index++) {
      const { held, message, queue } = popped[index] as PoppedMessage
      const { attempt, popTimeMs, queueId, queueOffset, reviveQueueId } = held
      const origin = queue.topic === topic ? '0' : popOriginOf(queue.topic)
      const { startOffset } = queue
      const handle = {
        startOffset,
        popTimeMs,
        invisibleMs,
        reviveQueueId,
        origin,
        brokerName,
        queueId,
        queueOffset,
        liteTopic: parseLightName(queue.topic)?.liteTopic,
      }
      const delivery = { topic, attempt, receiptHandle: receiptHandleText(handle) }
      writer.framed(ReceiveMessageResponse.write, { message: deliveredMessageOf(message, delivery) })
    }
    if (index < popped.length) this.call.write(writer.take(), () => this.#write(popped, index))
    else this.#end()
  }

  #respond(status: Status): void {
    if (this.#isEnded) return
    this.#stopWaiting()
    writer.framed(ReceiveMessageResponse.write, { status })
    this.#end()
    this.call.markIdle()
  }

  #end(): void {
    const deliveryTimestamp = timeOf(this.#parts.broker.host.clock.nowMs())
    writer.framed(ReceiveMessageResponse.write, { deliveryTimestamp })
    this.call.end(writer.take())
    this.#uncountTakenBytes()
  }

  #uncountTakenBytes(): void {
    const bytes = this.#takenBytes
    this.#takenBytes = 0
    if (bytes > 0) this.call.connection.countUnread(-bytes)
  }

  #stopWaiting(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#parts.broker.feature(rocketmqModel).popRequests.connectionClosed(this.id)
    this.#parts.broker.feature(rocketmqModel).lite.connectionClosed(this.id)
    this.#parts.onEnded(this)
  }
}
