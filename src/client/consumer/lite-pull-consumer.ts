import { type AllocateStrategy, allocateAveragely } from '../../protocol/model/allocate-queues.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { type AbortOptions, abortable } from '../async/abortable.ts'
import {
  booleanRule,
  callback,
  check,
  checkGroupName,
  checkOptions,
  finiteCount,
  messageQueue,
  messageQueues,
  type Rule,
  type RulesOf,
  required,
  signalOf,
  text,
} from '../checks.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import { AssignedQueues } from '../pull/assigned-queues.ts'
import { ConcurrentDeliveries } from '../pull/deliveries.ts'
import { RemoteOffsetStore } from '../pull/offset-store.ts'
import { Rebalancer } from '../pull/rebalancer.ts'
import {
  FILTER_RULE,
  type Filter,
  START_RULE,
  type StartFrom,
  type Subscription,
  startPointOf,
  subscriptionTo,
} from '../pull/subscription.ts'
import { CONSUMER_DEFAULTS } from './consumer-options.ts'
import { PULL_RULES, type PullOptions, PullSession } from './pull-session.ts'
import { RetrySender } from './retry-sender.ts'
import { Settler } from './settler.ts'

/** Options of a lite pull consumer. */
export interface LitePullOptions {
  /** Consumer group, which owns the committed offsets. */
  readonly group: string
  /**
   * Where the group starts in a queue without a committed offset: `earliest`, `latest`, or a time
   * as a Date or milliseconds since 1970. Default: `latest`.
   */
  readonly from?: StartFrom
  /** Whether offsets are committed every 5 s and on `close`. Otherwise only `commit` does it. Default: true. */
  readonly autoCommit?: boolean
  /** Assigns queues to the clients of the group. Default: `allocateAveragely`, in contiguous blocks. */
  readonly strategy?: AllocateStrategy
  /** Maximum number of messages per pull. Brokers limit it too, to 32 by default. Default: 32. */
  readonly pullBatchMax?: number
  /** How long a broker holds a pull request while the queue has no new messages, in milliseconds. Default: 15000. */
  readonly pullSuspendMs?: number
}

const litePullRules: RulesOf<LitePullOptions> = {
  group: required(text),
  from: START_RULE,
  autoCommit: booleanRule,
  strategy: callback,
  pullBatchMax: finiteCount(1),
  pullSuspendMs: finiteCount(0),
}

const seekRule: Rule = {
  expected: "'begin', 'end' or a whole number of at least 0",
  accepts: (value) => value === 'begin' || value === 'end' || finiteCount(0).accepts(value),
}

/**
 * Fetches messages at its own pace: from queues that the program names (`assign`) or that the group
 * assigns (`subscribe`), and from any offset (`seek`). The next `pull`, or `commit`, marks the
 * fetched messages as consumed.
 */
export class LitePullConsumer {
  readonly group: string
  readonly #instance: ClientInstance
  readonly #deliveries: ConcurrentDeliveries
  readonly #assigned: AssignedQueues
  readonly #rebalancer: Rebalancer
  readonly #retrySender: RetrySender
  readonly #session: PullSession
  readonly #subscriptions = new Map<string, Subscription>()
  readonly #onClosed: () => void
  #started: Promise<void> | undefined
  #assigning: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined

  /**
   * @param onClosed called when the consumer is closed
   * @throws ClientError invalidParameter for invalid options
   */
  constructor(instance: ClientInstance, options: LitePullOptions, onClosed: () => void = () => undefined) {
    checkOptions(options, litePullRules)
    const { group, from = 'latest', autoCommit = true, strategy = allocateAveragely } = options
    checkGroupName(group)
    this.group = group
    this.#instance = instance
    this.#onClosed = onClosed
    const { host, brokers } = instance
    const { clock, log } = host
    const start = startPointOf(from)
    this.#deliveries = new ConcurrentDeliveries(clock)
    this.#assigned = new AssignedQueues({
      instance,
      group,
      start,
      deliveries: this.#deliveries,
      offsets: new RemoteOffsetStore(brokers, group, log),
      limits: CONSUMER_DEFAULTS.flow,
      pull: {
        batchMax: options.pullBatchMax ?? CONSUMER_DEFAULTS.pullBatchMax,
        suspendMs: options.pullSuspendMs ?? CONSUMER_DEFAULTS.pullSuspendMs,
        isLite: true,
        isCommitting: false,
      },
      isOrdered: false,
      isAutoCommitting: autoCommit,
      locks: undefined,
      onDropped: () => undefined,
      onLockLost: () => undefined,
    })
    const diagnostics = {
      settings: { autoCommit },
      runningHandlers: () => '',
      consumeDirectly: () => undefined,
    }
    const member = { group, start, strategy, diagnostics } as const
    this.#rebalancer = new Rebalancer(
      instance,
      { ...member, model: 'CLUSTERING', consumeType: 'CONSUME_ACTIVELY' },
      this.#assigned,
    )
    this.#retrySender = new RetrySender(instance, group, 16)
    const settler = new Settler(instance, this.#assigned, this.#retrySender, {
      group,
      isOrdered: false,
      isBroadcast: false,
      retriesMax: 16,
      suspendMs: 1000,
    })
    this.#session = new PullSession({ clock, assigned: this.#assigned, settler, isManual: false })
    this.#deliveries.onReady = this.#session.wake
  }

  /**
   * Subscribes to a topic. The group assigns its queues.
   * @throws ClientError invalidParameter after `assign`, subscriptionParseFailed, connectionLost
   */
  async subscribe(topic: string, filter?: Filter, options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    if (this.#subscriptions.size > 0) throw this.#mixedModeError()
    this.#rebalancer.subscribe(subscriptionTo(topic, filter, this.#instance.host))
    await abortable(
      this.#start().then(() => this.#rebalancer.changed()),
      signal,
    )
  }

  /**
   * Reads exactly these queues, even if other clients read them too.
   * @throws ClientError invalidParameter after `subscribe`, connectionLost when a queue could not
   *   be started: call it again
   */
  async assign(queues: readonly MessageQueue[], filter?: Filter, options?: AbortOptions): Promise<void> {
    check('queues', queues, messageQueues)
    if (filter !== undefined) check('filter', filter, FILTER_RULE)
    const signal = signalOf(options)
    if (this.#rebalancer.topics.length > 0) throw this.#mixedModeError()
    // Run one assignment at a time, because two parallel calls would start a queue twice.
    const assign = (): Promise<void> => this.#assign(queues, filter)
    this.#assigning = this.#assigning.then(assign, assign)
    await abortable(this.#assigning, signal)
  }

  async #assign(queues: readonly MessageQueue[], filter: Filter | undefined): Promise<void> {
    const topics = new Set([...this.#subscriptions.keys(), ...queues.map(({ topic }) => topic)])
    await Promise.all([...topics].map((topic) => this.#instance.routes.load(topic)))
    await this.#start()
    let isDone = true
    for (const topic of topics) {
      const ofTopic = queues.filter((queue) => queue.topic === topic)
      const subscription = subscriptionTo(topic, filter, this.#instance.host)
      if (ofTopic.length > 0) this.#subscriptions.set(topic, subscription)
      else this.#subscriptions.delete(topic)
      isDone = (await this.#assigned.assign(subscription, ofTopic)) && isDone
    }
    if (!isDone)
      throw new ClientError('connectionLost', 'could not start reading all queues: call assign again')
  }

  /**
   * Returns the readable queues of a topic.
   * @throws ClientError topicNotExist, connectionLost
   */
  async queuesOf(topic: string, options?: AbortOptions): Promise<readonly MessageQueue[]> {
    const signal = signalOf(options)
    check('topic', topic, text)
    return (await abortable(this.#instance.routes.load(topic), signal)).readQueues
  }

  /** Queues that are read now. */
  get queues(): readonly MessageQueue[] {
    return this.#assigned.queues
  }

  /**
   * Continues a queue at another offset. Messages that were fetched from it before are forgotten.
   * @throws ClientError invalidParameter when the queue is not assigned, connectionLost
   */
  async seek(queue: MessageQueue, to: number | 'begin' | 'end', options?: AbortOptions): Promise<void> {
    check('queue', queue, messageQueue)
    check('to', to, seekRule)
    const signal = signalOf(options)
    if (!this.#assigned.processQueue(queue)) throw this.#notAssignedError(queue)
    await abortable(this.#seek(queue, to), signal)
  }

  async #seek(queue: MessageQueue, to: number | 'begin' | 'end'): Promise<void> {
    const { brokers } = this.#instance
    const offset =
      to === 'begin' ? await brokers.minOffset(queue) : to === 'end' ? await brokers.maxOffset(queue) : to
    await this.#assigned.seek(queue, offset)
  }

  /**
   * Returns the offset up to which all messages are consumed.
   * @throws ClientError invalidParameter when the queue is not assigned
   */
  position(queue: MessageQueue): number {
    check('queue', queue, messageQueue)
    const processQueue = this.#assigned.processQueue(queue)
    if (!processQueue) throw this.#notAssignedError(queue)
    return processQueue.commitOffset
  }

  /**
   * Returns the committed offset of a queue, or undefined if there is none.
   * @throws ClientError connectionLost
   */
  async committed(queue: MessageQueue, options?: AbortOptions): Promise<number | undefined> {
    check('queue', queue, messageQueue)
    const signal = signalOf(options)
    return abortable(this.#instance.brokers.committedOffset(this.group, queue), signal)
  }

  /**
   * Fetches messages and waits for the first one.
   * @returns no messages after `waitMs` or when the consumer is closed
   * @throws the reason of the signal
   */
  async pull(options: PullOptions = {}): Promise<ReceivedMessage[]> {
    checkOptions(options, PULL_RULES)
    return this.#session.pull(options)
  }

  /**
   * Marks all fetched messages as consumed and commits the offsets.
   * @throws ClientError when it failed for a queue
   */
  async commit(options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    this.#session.ackAll()
    const failure = await abortable(this.#assigned.persist(), signal)
    if (failure) throw failure
  }

  pause(): void {
    this.#assigned.pause()
  }

  resume(): void {
    this.#assigned.resume()
  }

  /** Commits the offsets if `autoCommit` is set, and leaves the group. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #start(): Promise<void> {
    if (this.#closing)
      return Promise.reject(new ClientError('closed', `the consumer of group ${this.group} is closed`))
    this.#started ??= this.#join()
    return this.#started
  }

  /** Joins the group. After a failure, it can be called again. */
  async #join(): Promise<void> {
    try {
      await this.#rebalancer.join()
    } catch (error) {
      this.#started = undefined
      throw clientErrorOf(error)
    }
  }

  async #close(): Promise<void> {
    const isJoined = await this.#started?.then(
      () => true,
      () => false,
    )
    await this.#rebalancer.stop()
    this.#assigned.stop()
    this.#session.close()
    await this.#assigned.close()
    await this.#retrySender.close()
    if (isJoined) await this.#rebalancer.leave()
    this.#onClosed()
  }

  #mixedModeError(): ClientError {
    return new ClientError(
      'invalidParameter',
      `group ${this.group}: use either assign or subscribe, not both`,
    )
  }

  #notAssignedError({ topic, brokerName, queueId }: MessageQueue): ClientError {
    return new ClientError(
      'invalidParameter',
      `queue ${queueId} of ${topic} at ${brokerName} is not assigned to this consumer`,
    )
  }
}
