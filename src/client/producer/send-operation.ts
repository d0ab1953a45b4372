import type { MqError } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import type { HeaderScan } from '../../protocol/frame/header-scan.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { isSlaveRefusal } from '../../protocol/frame/slave-refusal.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import type { ResponseListener } from '../../remoting/pending-requests.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'
import { ClientError, clientErrorOf, refusalOf } from '../client-error.ts'
import type { RouteCache } from '../cluster/route-cache.ts'
import type { PreparedMessage } from '../message/prepared-message.ts'
import { retryOnOtherBroker, type SendResult, type SendStatus, sendStatusOf } from '../message/send-result.ts'
import type { PublishRoute, SendTarget } from './publish-route.ts'
import type { GateEntry } from './send-gate.ts'

/** One-way sends wait while more than this many bytes are unsent, as they have no responses for backpressure. */
const ONEWAY_UNSENT_BYTES_MAX = 1024 * 1024

/** Latency that is recorded for a send that got no connection or no response. */
const LOST_LATENCY_MS = 10_000

/** Response codes of a broker that is shutting down. */
const shutdownCodes: ReadonlySet<number> = new Set([ResponseCode.GO_AWAY, ResponseCode.SERVICE_NOT_AVAILABLE])

/** Returns one of the writable queues of the topic. */
export type SendSelector = (queues: readonly MessageQueue[]) => MessageQueue

/** Options of a send. */
export interface SendRequest {
  readonly selector: SendSelector | undefined
  /** Time limit of all attempts together, without the time for finding the route. */
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

/** The part of `Sender` that a send operation uses. */
export interface SendPort {
  readonly clock: Clock
  readonly routes: RouteCache
  readonly remoting: RemotingClient
  /** How often a failed send is retried at another broker. */
  readonly retries: number
  /** Returns a topic's send route if it is cached and sends to the topic need not wait. */
  cachedRoute(topic: string): PublishRoute | undefined
  /**
   * Selects the queue to send to. If its broker has no master, returns the error to throw should the send time out.
   * @throws ClientError topicNotExist when there is no queue
   */
  target(
    view: PublishRoute,
    selector: SendSelector | undefined,
    avoided: string | undefined,
  ): SendTarget | ClientError
  /** Writes the request to the connection's output, which is flushed at the end of the turn. */
  write(
    connection: RemotingConnection,
    target: SendTarget,
    message: PreparedMessage,
    number: RequestIdentity,
  ): void
  recordLatency(target: SendTarget, latencyMs: number): void
  /** Called when the operation has ended or was aborted before its start. */
  leave(entry: GateEntry): void
}

export interface RequestIdentity {
  readonly opaque: number
  readonly isOneway: boolean
}

/** Resolves or rejects a promise. */
export interface PromiseSettlers<Value> {
  resolve(value: Value): void
  reject(error: unknown): void
}

/** Common part of sends with and without a response: finds the route, the queue and the connection. */
abstract class BaseSendOperation<Value> implements GateEntry {
  readonly bytes: number
  protected readonly port: SendPort
  protected readonly message: PreparedMessage
  protected readonly request: SendRequest
  protected deadlineMs = 0
  protected target: SendTarget | undefined
  /** Whether the queue was taken from the template route (TBW102), although the topic may exist with fewer queues. */
  protected isQueueGuessed = false
  protected isSettled = false
  #settle: PromiseSettlers<Value>
  #removeAbortListener: (() => void) | undefined

  constructor(
    port: SendPort,
    message: PreparedMessage,
    request: SendRequest,
    settle: PromiseSettlers<Value>,
  ) {
    this.port = port
    this.message = message
    this.request = request
    this.bytes = message.body.length + message.properties.length + 256
    this.#settle = settle
    if (request.signal) this.#rejectOnAbort(request.signal)
  }

  begin(): void {
    if (this.isSettled) {
      this.port.leave(this)
      return
    }
    this.deadlineMs = this.port.clock.monoMs() + this.request.timeoutMs
    this.attempt(undefined)
  }

  /** Writes the request to this connection. */
  protected abstract write(connection: RemotingConnection): void

  /** Called when there is no connection, so the message was not sent. */
  protected abstract lost(error: ClientError): void

  protected attempt(avoided: string | undefined): void {
    if (this.isSettled) {
      this.port.leave(this)
      return
    }
    const view = this.port.cachedRoute(this.message.topic)
    if (!view) {
      const { clock, routes } = this.port
      const startedMs = clock.monoMs()
      routes.loadForSend(this.message.topic).then(
        () => {
          // Extend the deadline: the time limit is for the brokers, and a slow NameServer must not use it up.
          this.deadlineMs += clock.monoMs() - startedMs
          this.attempt(avoided)
        },
        (error: unknown) => this.fail(error),
      )
      return
    }
    let target: SendTarget | ClientError
    try {
      target = this.port.target(view, this.request.selector, avoided)
    } catch (error) {
      this.fail(error)
      return
    }
    if (target instanceof ClientError) {
      this.awaitMaster(target)
      return
    }
    this.target = target
    this.isQueueGuessed = view.route.isTemplate
    const connection = this.port.remoting.connected(target.address)
    if (connection) this.write(connection)
    else this.#connect(target.address)
  }

  /**
   * Retries with a reloaded route, because a slave may become the master.
   * @param error the error to fail with if the time limit expires first
   * @param former the master that refused the message. If it is still the master, the send fails
   * @param isFirst whether the route may be older than the NameServer's removal of the master
   */
  protected awaitMaster(error: ClientError, former?: SendTarget, isFirst = true): void {
    const { clock, routes } = this.port
    const { topic } = this.message
    let isOver = false
    const timer = clock.after(Math.max(0, this.deadlineMs - clock.monoMs()), () => {
      isOver = true
      this.fail(error)
    })
    void routes.reload(topic).then(() => {
      if (isOver) return
      timer.cancel()
      if (!former || routes.masterOf(former.brokerName) !== former.address) this.attempt(undefined)
      else if (isFirst && routes.hasSlaves(former.brokerName)) this.awaitMaster(error, former, false)
      else this.fail(error)
    })
  }

  protected succeed(value: Value): void {
    this.port.leave(this)
    if (this.isSettled) return
    this.#end()
    this.#settle.resolve(value)
  }

  protected fail(error: unknown): void {
    this.port.leave(this)
    if (this.isSettled) return
    this.#end()
    this.#settle.reject(clientErrorOf(error))
  }

  #connect(address: string): void {
    this.port.remoting.connection(address).then(
      (connection) => {
        if (this.isSettled) this.port.leave(this)
        else this.write(connection)
      },
      (error: unknown) => this.lost(clientErrorOf(error)),
    )
  }

  /** Rejects at once when the signal aborts. The in-flight count is released when the current attempt ends. */
  #rejectOnAbort(signal: AbortSignal): void {
    const abort = (): void => {
      if (this.isSettled) return
      this.#end()
      this.#settle.reject(signal.reason)
    }
    if (signal.aborted) {
      abort()
      return
    }
    signal.addEventListener('abort', abort, { once: true })
    this.#removeAbortListener = () => signal.removeEventListener('abort', abort)
  }

  #end(): void {
    this.isSettled = true
    this.#removeAbortListener?.()
  }
}

/**
 * A send with its retries. It is itself the listener for the response, which saves a promise and a
 * timer per attempt.
 */
export class SendOperation extends BaseSendOperation<SendResult> implements ResponseListener {
  #attempts = 0
  #startedMs = 0
  /** The error of an unanswered attempt, whose message the broker may have stored. */
  #unansweredError: ClientError | undefined

  responded(header: HeaderScan): void {
    const target = this.target as SendTarget
    this.port.recordLatency(target, this.port.clock.monoMs() - this.#startedMs)
    const { code, remark } = header
    const status = sendStatusOf(code)
    if (status) {
      this.#resolveStored(status, header, target)
      return
    }
    const error = refusalOf({ code, remark }, `broker ${target.brokerName}`)
    if (error.code === 'connectionLost') this.#unansweredError = error
    // The static topic's queue has moved to another broker.
    if (error.code === 'notLeader') this.awaitMaster(error)
    else if (this.isQueueGuessed && error.code === 'invalidParameter' && remark?.includes('queueId'))
      this.awaitMaster(error)
    else if (retryOnOtherBroker.has(code)) {
      // Refresh the route, because RocketMQ's slaves refuse messages with the same code as an overloaded broker.
      this.#refreshRoute()
      this.#retry(error, shutdownCodes.has(code) || isSlaveRefusal(header))
    } else this.fail(error)
  }

  failed(error: MqError): void {
    this.#unansweredError = clientErrorOf(error)
    this.#disconnected(this.#unansweredError, false)
  }

  /** Fails the send. If an earlier attempt may have stored the message, the error must not claim otherwise. */
  protected override fail(error: unknown): void {
    const [first, last] = [this.#unansweredError, clientErrorOf(error)]
    if (!first || last.code === 'connectionLost' || last.code === 'timeout') super.fail(last)
    else
      super.fail(
        new ClientError(first.code, `${first.message}. The retry has failed too: ${last.message}`, {
          cause: last,
        }),
      )
  }

  protected write(connection: RemotingConnection): void {
    const { clock } = this.port
    this.#startedMs = clock.monoMs()
    const timeoutMs = this.deadlineMs - this.#startedMs
    if (connection.isClosed) {
      this.lost(new ClientError('connectionLost', `the connection to ${connection.address} is closed`))
    } else if (timeoutMs <= 0) {
      this.fail(new ClientError('timeout', `not sent within ${this.request.timeoutMs} ms`))
    } else {
      const opaque = connection.expectResponse(timeoutMs, this)
      const number = { opaque, isOneway: false }
      this.port.write(connection, this.target as SendTarget, this.message, number)
    }
  }

  protected lost(error: ClientError): void {
    this.#disconnected(error, true)
  }

  #disconnected(error: ClientError, isUnsent: boolean): void {
    if (this.target) this.port.recordLatency(this.target, LOST_LATENCY_MS)
    this.#refreshRoute()
    this.#retry(error, isUnsent)
  }

  /**
   * Retries a send. A queue that the application chose is kept, because another would change the message order.
   * @param mayMove whether the broker may have a new master, and has certainly not stored the message
   */
  #retry(error: ClientError, mayMove: boolean): void {
    const { clock } = this.port
    const hasAnother = this.request.selector === undefined && ++this.#attempts <= this.port.retries
    if (this.isSettled || clock.monoMs() >= this.deadlineMs) this.fail(error)
    else if (hasAnother) this.attempt(this.target?.brokerName)
    else if (mayMove) this.awaitMaster(error, this.target)
    else this.fail(error)
  }

  #refreshRoute(): void {
    this.port.routes.refreshAfterError(this.message.topic)
  }

  #resolveStored(status: SendStatus, header: HeaderScan, target: SendTarget): void {
    let result: SendResult
    try {
      // Take the position from the response: for a duplicate, it is that of the first copy.
      const queueId = header.requiredInteger('queueId')
      result = {
        status,
        messageId: this.message.ids[0] ?? '',
        offsetMessageId: header.requiredText('msgId'),
        queue: queueId === target.queue.queueId ? target.queue : { ...target.queue, queueId },
        queueOffset: header.requiredInteger('queueOffset'),
      }
      if (this.message.isTimed) result = { ...result, recallHandle: header.optionalText('recallHandle') }
    } catch (error) {
      // The message is stored at an unknown position, so it must not be sent again.
      this.fail(error)
      return
    }
    const { routes } = this.port
    if (routes.get(this.message.topic)?.isTemplate) routes.expectNewTopic(this.message.topic)
    this.succeed(result)
  }
}

/** A send without a response. */
export class OnewayOperation extends BaseSendOperation<void> {
  #attempts = 0

  protected write(connection: RemotingConnection): void {
    const number = { opaque: connection.allocateOpaque(), isOneway: true }
    this.port.write(connection, this.target as SendTarget, this.message, number)
    const { routes } = this.port
    if (routes.get(this.message.topic)?.isTemplate) routes.expectNewTopic(this.message.topic)
    if (connection.unsentBytes <= ONEWAY_UNSENT_BYTES_MAX) this.succeed()
    else connection.whenWritten(() => this.succeed())
  }

  protected lost(error: ClientError): void {
    const { clock, retries, routes } = this.port
    if (this.target) this.port.recordLatency(this.target, LOST_LATENCY_MS)
    routes.refreshAfterError(this.message.topic)
    const hasAnother = this.request.selector === undefined && ++this.#attempts <= retries
    if (hasAnother && clock.monoMs() < this.deadlineMs) this.attempt(this.target?.brokerName)
    else this.awaitMaster(error, this.target)
  }
}
