import type { Clock } from '../../base/host.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import type { RemotingConnection } from '../../remoting/remoting-connection.ts'
import { ClientError } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { RouteCache } from '../cluster/route-cache.ts'
import { hasMaster, noMasterError, type TopicRoute } from '../cluster/topic-route.ts'
import type { PreparedMessage } from '../message/prepared-message.ts'
import type { SendResult } from '../message/send-result.ts'
import { LatencyFaults } from './latency-faults.ts'
import { PublishRoute, type SendTarget } from './publish-route.ts'
import { SendFrameWriter } from './send-frame.ts'
import { type GateEntry, type GateLimits, SendGate } from './send-gate.ts'
import {
  OnewayOperation,
  type RequestIdentity,
  SendOperation,
  type SendPort,
  type SendRequest,
  type SendSelector,
} from './send-operation.ts'

export interface SenderOptions extends GateLimits {
  readonly group: string
  /** How often a failed send is retried at another broker. */
  readonly retries: number
  /** Whether to avoid brokers for some time after they were slow or unreachable. */
  readonly isAvoidingSlow: boolean
}

/**
 * Sends prepared messages: selects queues and connections, limits the sends in flight, and retries
 * at other brokers.
 */
export class Sender implements SendPort {
  readonly clock: Clock
  readonly routes: RouteCache
  readonly remoting: RemotingClient
  readonly #instance: ClientInstance
  readonly #options: SenderOptions
  readonly #gate: SendGate
  readonly #latencyFaults = new LatencyFaults()
  readonly #publishRoutes = new WeakMap<TopicRoute, PublishRoute>()
  readonly #writer: SendFrameWriter
  #isClosed = false
  #onIdle: (() => void) | undefined

  constructor(instance: ClientInstance, options: SenderOptions) {
    this.#instance = instance
    this.clock = instance.host.clock
    this.routes = instance.routes
    this.remoting = instance.remoting
    this.#writer = new SendFrameWriter(instance.signer)
    this.#options = options
    this.#gate = new SendGate(options)
  }

  /** Number of sends that are in flight or waiting. */
  get pendingCount(): number {
    return this.#gate.count + this.#gate.waitingCount
  }

  get retries(): number {
    return this.#options.retries
  }

  /**
   * Sends a message and waits for the response of the broker.
   * @throws ClientError; the reason of the signal
   */
  send(message: PreparedMessage, request: SendRequest): Promise<SendResult> {
    if (this.#isClosed) return Promise.reject(new ClientError('closed', 'the producer is closed'))
    return new Promise((resolve, reject) => {
      this.#gate.enter(new SendOperation(this, message, request, { resolve, reject }))
    })
  }

  /**
   * Sends a message without waiting for a response. Resolves when the connection has accepted it.
   * @throws ClientError when there is no route or connection; the reason of the signal
   */
  sendOneway(message: PreparedMessage, request: SendRequest): Promise<void> {
    if (this.#isClosed) return Promise.reject(new ClientError('closed', 'the producer is closed'))
    return new Promise((resolve, reject) => {
      this.#gate.enter(new OnewayOperation(this, message, request, { resolve, reject }))
    })
  }

  /** Accepts no more sends and waits for those in flight. */
  async close(): Promise<void> {
    this.#isClosed = true
    if (this.pendingCount === 0) return
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
    })
  }

  leave(entry: GateEntry): void {
    this.#gate.leave(entry)
    if (this.pendingCount === 0) this.#onIdle?.()
  }

  cachedRoute(topic: string): PublishRoute | undefined {
    const route = this.routes.get(topic)
    if (!route || this.routes.areSendsDelayed(topic)) return undefined
    const known = this.#publishRoutes.get(route)
    if (known) return known
    const start = this.#instance.host.random.u32()
    const made = new PublishRoute(route, { group: this.#options.group, start })
    this.#publishRoutes.set(route, made)
    return made
  }

  target(
    view: PublishRoute,
    selector: SendSelector | undefined,
    avoided: string | undefined,
  ): SendTarget | ClientError {
    const { topic, writeQueues } = view.route
    // Check for a master before calling the selector, which would get no queues without one.
    if (!hasMaster(view.route)) return noMasterError(topic)
    const queue = selector?.(writeQueues)
    const target = queue ? view.targetOf(queue) : view.next(avoided, this.#latencyFaults, this.clock.monoMs())
    if (target) return target
    const chosen = queue && this.routes.brokerNameOf(queue)
    if (chosen !== undefined && view.isWithoutMaster(chosen)) return noMasterError(topic, chosen)
    if (!queue && view.route.leaders.length === 0 && writeQueues.length > 0) return noMasterError(topic)
    // Reload the route, because a broker that has just started is not in it yet.
    this.routes.refreshAfterError(topic)
    const names = queue ? [chosen] : view.route.leaders
    const readOnly = names.find((name) => name !== undefined && view.isReadOnly(name))
    if (readOnly !== undefined)
      throw new ClientError('topicNotExist', `topic ${topic} has no writable queue on ${readOnly}`)
    const what = writeQueues.length === 0 ? 'has no writable queue' : 'does not have the chosen queue'
    throw new ClientError('topicNotExist', `topic ${topic} ${what}`)
  }

  write(
    connection: RemotingConnection,
    target: SendTarget,
    message: PreparedMessage,
    { opaque, isOneway }: RequestIdentity,
  ): void {
    const { fields: targetFields } = target
    const request = { opaque, flag: isOneway ? 2 : 0, nowMs: this.clock.nowMs(), targetFields }
    this.#writer.write(connection.output, message, request)
    connection.markDirty()
  }

  recordLatency(target: SendTarget, latencyMs: number): void {
    if (!this.#options.isAvoidingSlow) return
    this.#latencyFaults.recordLatency(target.address, latencyMs, this.clock.monoMs())
  }
}
