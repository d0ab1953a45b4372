import { type MqError, messageOf } from '../../../../base/errors.ts'
import type { Logger } from '../../../../base/host.ts'
import type { ResponseRoom, WaitingPeer } from '../../../../base/peer.ts'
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
const TOO_MANY: Status = {
  code: Code.TOO_MANY_REQUESTS,
  message: 'too many consumers wait for messages: raise popPollingSize and maxPopPollingSize',
}

/** The next messages are encoded when this much is sent. A compressed body can grow a thousandfold. */
const PART_BYTES = 128 * 1024

/** What all receives share. */
export interface ReceiveParts {
  readonly broker: Broker
  readonly renewal: ReceiptRenewal
  /** For what clients can cause often. */
  readonly log: Logger
  /** Called once when a receive no longer waits. */
  readonly onEnded: (response: ReceiveResponse) => void
}

interface Popped {
  readonly message: MessageExt
  readonly held: HeldDelivery
  readonly queue: PoppedQueue
  /** Number of earlier deliveries from the same place in the queue. */
  readonly repeatCount: number
}

/** One receive, from its pop to the end of its response. To the broker it is a client of its own. */
export class ReceiveResponse implements PopWaiter, WaitingPeer {
  readonly id: number
  readonly call: StreamCall
  readonly request: PopRequest
  readonly #parts: ReceiveParts
  readonly #isRenewed: boolean
  /** Number of steps of its pop that are under way. */
  #stepCount = 0
  #takenBytes = 0
  #isEnded = false

  /** @param given.id unique among connections */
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
      this.#leave()
      this.#dropTaken()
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

  get room(): ResponseRoom {
    return this.call.connection
  }

  began(): void {
    this.#stepCount++
    this.call.connection.began()
  }

  ended(): void {
    this.#stepCount--
    this.call.connection.ended()
  }

  countKept(bytes: number): void {
    this.call.connection.countMemory(bytes)
  }

  /** Responds without messages if the receive waits. Its client then sends the next one. */
  interrupt(): void {
    if (this.#stepCount === 0) this.#respond(NO_MESSAGE)
  }

  /** Other receives of the connection must know it in this turn, or all would take messages. */
  took(bytes: number): void {
    if (this.#isEnded) return
    this.#takenBytes = bytes
    this.call.connection.countUnread(bytes)
  }

  missed(_result: PopResult, isFull: boolean): void {
    this.#respond(isFull ? TOO_MANY : NO_MESSAGE)
  }

  /** If the broker stops while the receive waits, that is no error for the client. A failed read has a cause. */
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
    const popped = this.#withoutDead(this.#messagesOf(result))
    const messages = popped.map(({ held }) => held)
    if (this.isClosed || popped.length === 0) {
      renewal.release(messages)
      this.#respond(NO_MESSAGE)
      return
    }
    this.#leave()
    const { connection } = call
    const receipts = {
      connection,
      popTimeMs: result.popTimeMs,
      sinceMs: broker.host.clock.monoMs(),
      messages,
    }
    if (this.#isRenewed) renewal.add(call.caller.key, request.attemptId, receipts)
    call.onClosed = (isComplete) => {
      this.#dropTaken()
      if (isComplete || connection.isEnded) return
      // the client has cancelled the call
      renewal.release(receipts.messages)
      receipts.messages = []
    }
    call.whenCommitted(() => {
      writer.framed(ReceiveMessageResponse.write, { status: OK })
      this.#write(popped, 0)
    })
  }

  #messagesOf({ bodies, popTimeMs, queues }: PopResult): Popped[] {
    const { group, isOrdered } = this.request
    const reviveQueueId = isOrdered ? ORDER_REVIVE_QUEUE_ID : 0
    const damaged = (reason: string): void =>
      this.#parts.log.warn({ group, topic: this.request.topic, reason }, 'did not deliver a damaged message')
    const messages = bodies.flatMap((bytes) => decodeMessages(bytes, damaged))
    const popped: Popped[] = []
    // both are in the same order, but damaged messages are missing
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

  /** Moves FIFO messages that have had all their attempts to the dead letters. The broker does so for others. */
  #withoutDead(popped: Popped[]): Popped[] {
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

  /** Runs in callbacks of the store and of the stream, so it must not throw. */
  #write(popped: readonly Popped[], from: number): void {
    try {
      this.#writePart(popped, from)
    } catch (error) {
      writer.clear()
      this.#parts.log.error({ err: error }, 'a gRPC call has failed')
      this.call.fail(GrpcStatus.INTERNAL, `a message could not be sent: ${messageOf(error)}`)
      this.#dropTaken()
    }
  }

  #writePart(popped: readonly Popped[], from: number): void {
    const { brokerName } = this.#parts.broker.settings
    const { invisibleMs, topic } = this.request
    let index = from
    for (; index < popped.length && writer.length < PART_BYTES; index++) {
      const { held, message, queue } = popped[index] as Popped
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
    this.#leave()
    writer.framed(ReceiveMessageResponse.write, { status })
    this.#end()
    this.call.waits()
  }

  #end(): void {
    const deliveryTimestamp = timeOf(this.#parts.broker.host.clock.nowMs())
    writer.framed(ReceiveMessageResponse.write, { deliveryTimestamp })
    this.call.end(writer.take())
    this.#dropTaken()
  }

  #dropTaken(): void {
    const bytes = this.#takenBytes
    this.#takenBytes = 0
    if (bytes > 0) this.call.connection.countUnread(-bytes)
  }

  #leave(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#parts.broker.feature(rocketmqModel).popRequests.connectionClosed(this.id)
    this.#parts.broker.feature(rocketmqModel).lite.connectionClosed(this.id)
    this.#parts.onEnded(this)
  }
}
