import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { retryTopicOf } from '../../protocol/model/names.ts'
import { type AbortOptions, abortable } from '../async/abortable.ts'
import { callback, check, checkGroupName, checkOptions, drainMsOf, signalOf } from '../checks.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import { definedOptions } from '../defined-options.ts'
import type { Reject, Retry } from '../message/outcomes.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import { AssignedQueues } from '../pull/assigned-queues.ts'
import { ConsumerLocks } from '../pull/consumer-locks.ts'
import { ConcurrentDeliveries, type DeliveryQueue, OrderedDeliveries } from '../pull/deliveries.ts'
import {
  LocalOffsetStore,
  MemoryOffsetStore,
  type OffsetStore,
  RemoteOffsetStore,
} from '../pull/offset-store.ts'
import type { CachedMessage } from '../pull/process-queue.ts'
import { Rebalancer } from '../pull/rebalancer.ts'
import type { ConsumerDiagnostics } from '../pull/running-info.ts'
import { type Filter, startPointOf, subscriptionTo } from '../pull/subscription.ts'
import { CONSUMER_DEFAULTS, CONSUMER_RULES, type ConsumerOptions } from './consumer-options.ts'
import { type Handler, HandlerRunner } from './handler-runner.ts'
import { PULL_RULES, type PullOptions, PullSession } from './pull-session.ts'
import { Replier } from './replier.ts'
import { RetrySender } from './retry-sender.ts'
import { Settler } from './settler.ts'

/**
 * Consumes messages as a member of a group, in one of three ways: `run(handler)`, `for await (const
 * message of consumer)`, or `pull()`. The first use joins the group, `close` leaves it.
 */
export class Consumer {
  readonly group: string
  readonly #instance: ClientInstance
  readonly #options: ConsumerOptions
  readonly #deliveries: DeliveryQueue
  readonly #assigned: AssignedQueues
  readonly #rebalancer: Rebalancer
  readonly #retrySender: RetrySender
  readonly #settler: Settler
  readonly #replier: Replier
  #runner: HandlerRunner<CachedMessage> | undefined
  #session: PullSession | undefined
  #started: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #resolveClosed: () => void = () => undefined
  readonly #whenClosed: Promise<void>
  readonly #onClosed: () => void

  /**
   * @param onClosed called when the consumer is closed
   * @throws ClientError invalidParameter, subscriptionParseFailed for invalid options
   */
  constructor(instance: ClientInstance, options: ConsumerOptions, onClosed: () => void = () => undefined) {
    checkOptions(options, CONSUMER_RULES)
    checkGroupName(options.group)
    this.#instance = instance
    this.#options = options
    this.group = options.group
    this.#onClosed = onClosed
    this.#whenClosed = new Promise((resolve) => {
      this.#resolveClosed = resolve
    })
    const { clock } = instance.host
    const { ordered = false } = options
    this.#deliveries = ordered ? new OrderedDeliveries(clock) : new ConcurrentDeliveries(clock)
    const topics = typeof options.topic === 'string' ? [options.topic] : (options.topic ?? [])
    const subscriptions = topics.map((topic) => subscriptionTo(topic, options.filter, instance.host))
    // Subscribe to the group's retry topic, through which failed messages come back.
    if (!this.#isBroadcast)
      subscriptions.push(subscriptionTo(retryTopicOf(this.group), undefined, instance.host))
    // Creating the assigned queues starts timers that only `close` ends, so nothing after this line may throw.
    this.#assigned = this.#makeAssignedQueues()
    this.#rebalancer = this.#makeRebalancer()
    const retriesMax = options.retriesMax ?? (ordered ? Number.MAX_SAFE_INTEGER : 16)
    this.#replier = new Replier(instance)
    this.#retrySender = new RetrySender(instance, this.group, Math.min(retriesMax, 2_147_483_647))
    this.#settler = new Settler(instance, this.#assigned, this.#retrySender, {
      group: this.group,
      isOrdered: ordered,
      isBroadcast: this.#isBroadcast,
      retriesMax,
      suspendMs: options.suspendMs ?? CONSUMER_DEFAULTS.suspendMs,
    })
    for (const subscription of subscriptions) this.#rebalancer.subscribe(subscription)
  }

  /**
   * Subscribes to a topic, or replaces its filter.
   * @throws ClientError invalidParameter, subscriptionParseFailed
   */
  async subscribe(topic: string, filter?: Filter, options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    this.#rebalancer.subscribe(subscriptionTo(topic, filter, this.#instance.host))
    if (this.#started)
      await abortable(
        this.#started.then(() => this.#rebalancer.changed()),
        signal,
      )
  }

  /**
   * Joins the group. Resolves after the first assignment of queues. The other methods call it when
   * needed.
   * @throws ClientError invalidParameter when this client already has a consumer of the group,
   *   connectionLost, subscriptionParseFailed when a broker rejects a filter
   */
  async start(options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    if (this.#closing) throw new ClientError('closed', `the consumer of group ${this.group} is closed`)
    this.#started ??= this.#join()
    await abortable(this.#started, signal)
  }

  /**
   * Calls the handler for each message, up to `concurrency` at a time. If it throws, the message is
   * retried.
   * @returns when the consumer is closed
   * @throws ClientError as `start`
   */
  async run(handler: Handler, options?: AbortOptions): Promise<void> {
    check('handler', handler, callback)
    const signal = signalOf(options)
    signal?.throwIfAborted()
    if (this.#runner || this.#session) throw this.#alreadyInUseError()
    const { concurrency, handlerTimeoutMs } = { ...CONSUMER_DEFAULTS, ...definedOptions(this.#options) }
    const { instruments, host } = this.#instance
    const { clock } = host
    this.#runner = new HandlerRunner(
      {
        clock,
        handler,
        instruments,
        source: this.#assigned,
        settler: this.#settler,
        replies: this.#replier,
        timed: recordHandlerTime,
      },
      { group: this.group, concurrency, handlerTimeoutMs },
    )
    this.#deliveries.onReady = this.#runner.pump
    try {
      await this.start()
    } catch (error) {
      this.#runner = undefined
      throw error
    }
    // A consumer that was started earlier may already hold messages, so start handlers for them.
    this.#runner.pump()
    const abort = (): void => void this.close()
    if (signal?.aborted) abort()
    else signal?.addEventListener('abort', abort, { once: true })
    await this.#whenClosed
    signal?.removeEventListener('abort', abort)
  }

  /**
   * Fetches messages and waits for the first one. Acknowledges those of the previous call, unless
   * `manualAck` is set.
   * @returns no messages after `waitMs` or when the consumer is closed
   * @throws ClientError as `start`; the reason of the signal
   */
  async pull(options: PullOptions = {}): Promise<ReceivedMessage[]> {
    checkOptions(options, PULL_RULES)
    const session = this.#openSession()
    await this.start(options)
    return session.pull(options)
  }

  /**
   * Iterates over the messages until the consumer is closed. The next step acknowledges the message
   * before it. If the loop ends early, its last message is delivered again unless `ack` was called.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<ReceivedMessage, void, undefined> {
    const session = this.#openSession()
    await this.start()
    let current: ReceivedMessage | undefined
    try {
      for (;;) {
        const [message] = await session.pull({ max: 1 })
        if (!message) return
        current = message
        yield message
      }
    } finally {
      if (current && this.#options.manualAck !== true) session.putBack(current)
    }
  }

  /**
   * Acknowledges a message of `pull` or `for await`.
   * @throws ClientError invalidParameter when the message is already settled
   */
  ack(message: ReceivedMessage): void {
    this.#openSession().ack(message)
  }

  /**
   * Returns a message of `pull` or `for await` for another delivery.
   * @throws ClientError as `ack`
   */
  async retry(message: ReceivedMessage, delay?: Retry, options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    await abortable(this.#openSession().retry(message, delay), signal)
  }

  /**
   * Moves a message of `pull` or `for await` to the dead-letter queue.
   * @throws ClientError as `ack`
   */
  async reject(message: ReceivedMessage, reason?: Reject, options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    await abortable(this.#openSession().reject(message, reason), signal)
  }

  /** Queues that are assigned to this consumer now. */
  get queues(): readonly MessageQueue[] {
    return this.#assigned.queues
  }

  /** Number of fetched messages that are not settled. */
  get unsettledCount(): number {
    return this.#assigned.unsettledCount
  }

  /** Stops fetching and handling further messages until `resume`. */
  pause(): void {
    this.#assigned.pause()
  }

  resume(): void {
    this.#assigned.resume()
  }

  /**
   * Commits the offsets now. This also happens every 5 s.
   * @throws ClientError when it failed for a queue; it is retried within 5 s
   */
  async commit(options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    const failure = await abortable(this.#assigned.persist(), signal)
    if (failure) throw failure
  }

  /**
   * Stops fetching, waits for running handlers, commits the offsets and leaves the group.
   * @param drainMs how long to wait for handlers, in milliseconds. Then their signals abort, and
   *   their messages are delivered again.
   */
  async close(options: { drainMs?: number } = {}): Promise<void> {
    const drainMs = drainMsOf(options) ?? this.#options.drainMs ?? CONSUMER_DEFAULTS.drainMs
    this.#closing ??= this.#close(drainMs)
    await this.#closing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Joins the group. After a failure, `start` can be called again. */
  async #join(): Promise<void> {
    try {
      await this.#rebalancer.join()
    } catch (error) {
      this.#started = undefined
      throw clientErrorOf(error)
    }
  }

  async #close(drainMs: number): Promise<void> {
    try {
      // A consumer that failed to join has no group to leave.
      const isJoined = await this.#started?.then(
        () => true,
        () => false,
      )
      await this.#rebalancer.stop()
      this.#assigned.stop()
      this.#session?.close()
      await this.#runner?.stop(drainMs)
      await this.#assigned.close()
      await this.#retrySender.close()
      await this.#replier.close()
      if (isJoined) await this.#rebalancer.leave()
    } finally {
      this.#onClosed()
      this.#resolveClosed()
    }
  }

  get #isBroadcast(): boolean {
    return this.#options.mode === 'broadcast'
  }

  #openSession(): PullSession {
    if (this.#runner) throw this.#alreadyInUseError()
    if (!this.#session) {
      this.#session = new PullSession({
        clock: this.#instance.host.clock,
        assigned: this.#assigned,
        settler: this.#settler,
        isManual: this.#options.manualAck === true,
      })
      this.#deliveries.onReady = this.#session.wake
    }
    return this.#session
  }

  #alreadyInUseError(): ClientError {
    return new ClientError(
      'invalidParameter',
      `the consumer of group ${this.group} is already in use: choose one of run, pull and for await`,
    )
  }

  #makeAssignedQueues(): AssignedQueues {
    const { ordered = false, from = 'latest', flow, pullBatchMax, pullSuspendMs } = this.#options
    const { group } = this
    const instance = this.#instance
    const isShared = !this.#isBroadcast
    return new AssignedQueues({
      instance,
      group,
      deliveries: this.#deliveries,
      offsets: this.#makeOffsets(),
      limits: {
        ...CONSUMER_DEFAULTS.flow,
        ...definedOptions(flow ?? {}),
        ...(ordered && { spanMax: Number.POSITIVE_INFINITY }),
      },
      pull: {
        batchMax: pullBatchMax ?? CONSUMER_DEFAULTS.pullBatchMax,
        suspendMs: pullSuspendMs ?? CONSUMER_DEFAULTS.pullSuspendMs,
        isLite: false,
        isCommitting: isShared,
      },
      start: startPointOf(from),
      isOrdered: ordered,
      isAutoCommitting: true,
      locks: ordered && isShared ? new ConsumerLocks(instance, group) : undefined,
      onLockLost: () => this.#rebalancer.membersChanged(),
      onDropped: (dropped) =>
        this.#runner?.abort(
          ({ queue }) => queue === dropped,
          new ClientError('closed', 'the queue was assigned to another consumer'),
        ),
    })
  }

  #makeRebalancer(): Rebalancer {
    const { from = 'latest', strategy = CONSUMER_DEFAULTS.strategy } = this.#options
    const settings = {
      group: this.group,
      model: this.#isBroadcast ? 'BROADCASTING' : 'CLUSTERING',
      consumeType: 'CONSUME_PASSIVELY',
      start: startPointOf(from),
      strategy,
      diagnostics: this.#makeDiagnostics(),
    } as const
    return new Rebalancer(this.#instance, settings, this.#assigned)
  }

  #makeDiagnostics(): ConsumerDiagnostics {
    const options = { ...CONSUMER_DEFAULTS, ...definedOptions(this.#options) }
    const { ordered = false, concurrency, retriesMax = -1, suspendMs, handlerTimeoutMs } = options
    const flow = { ...CONSUMER_DEFAULTS.flow, ...definedOptions(options.flow ?? {}) }
    return {
      settings: {
        ordered,
        concurrency,
        maxReconsumeTimes: retriesMax,
        suspendCurrentQueueTimeMillis: suspendMs,
        consumeTimeout: handlerTimeoutMs / 60_000,
        pullBatchSize: options.pullBatchMax,
        pullThresholdForQueue: flow.countMax,
        pullThresholdSizeForQueue: Math.ceil(flow.bytesMax / 1024 ** 2),
        consumeConcurrentlyMaxSpan: flow.spanMax,
      },
      runningHandlers: () => this.#runner?.runningHandlers() ?? '',
      consumeDirectly: (message) => this.#runner?.consumeDirectly(message, ordered),
    }
  }

  #makeOffsets(): OffsetStore {
    const { brokers, host } = this.#instance
    const { offsetsFile } = this.#options
    if (!this.#isBroadcast) return new RemoteOffsetStore(brokers, this.group, host.log)
    if (offsetsFile === undefined) return new MemoryOffsetStore()
    return new LocalOffsetStore(host.disk, offsetsFile, host.log)
  }
}

function recordHandlerTime({ queue: { counts } }: CachedMessage, elapsedMs: number): void {
  counts.timedHandlers++
  counts.timedMs += elapsedMs
}
