import type { ConsumeMessageDirectlyResult } from '../../protocol/body/consume-result.ts'
import type { ConsumerRunningInfo, PopProcessQueueInfo } from '../../protocol/body/consumer-running-info.ts'
import type { ConsumerData } from '../../protocol/body/heartbeat-data.ts'
import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import { type AbortOptions, abortable } from '../async/abortable.ts'
import { Wakeup } from '../async/wakeup.ts'
import {
  callback,
  check,
  checkGroupName,
  checkOptions,
  count,
  drainMsOf,
  finiteCount,
  milliseconds,
  oneOf,
  type RulesOf,
  receivedMessage,
  required,
  signalOf,
  text,
} from '../checks.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { HeartbeatMember } from '../cluster/heartbeats.ts'
import type { GroupListener } from '../cluster/push-handlers.ts'
import { definedOptions } from '../defined-options.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import { ABSENT_DELAY_MS } from '../pull/rebalancer.ts'
import { runningProperties } from '../pull/running-info.ts'
import { FILTER_RULE, type Filter, type Subscription, subscriptionTo } from '../pull/subscription.ts'
import { CONSUMER_DEFAULTS } from './consumer-options.ts'
import type { Handler } from './handler-runner.ts'
import { PopCalls, type PoppedMessage } from './pop-calls.ts'
import { PopRunner } from './pop-runner.ts'
import { PULL_RULES, type PullOptions } from './pull-session.ts'

/** Options of a pop consumer. */
export interface PopOptions {
  /** Consumer group. Its clients share the messages. */
  readonly group: string
  /** The topic to consume. */
  readonly topic: string
  /** Selects messages: tags separated by `||`, or an `sql` template. Default: all messages. */
  readonly filter?: Filter
  /**
   * How long a fetched message is hidden from other clients, in milliseconds. If it is not
   * acknowledged by then, it is delivered again. Default: 60000.
   */
  readonly invisibleMs?: number
  /** Where a new group starts. `latest` is the end of the queues at the first fetch. Default: `earliest`. */
  readonly from?: 'latest' | 'earliest'
  /** Maximum number of handlers of `run` at the same time. Default: 20. */
  readonly concurrency?: number
  /** How often `run` retries a failed message before it goes to the dead-letter queue. Default: 16. */
  readonly retriesMax?: number
  /** How long `close` waits for running handlers, in milliseconds. Default: 10000. */
  readonly drainMs?: number
}

const popRules: RulesOf<PopOptions> = {
  group: required(text),
  topic: required(text),
  filter: FILTER_RULE,
  invisibleMs: finiteCount(1),
  from: oneOf('latest', 'earliest'),
  concurrency: count(1),
  retriesMax: count(0),
  drainMs: milliseconds,
}

/** Longest long poll if the topic is on one broker. The limit lets the consumer notice newly added brokers. */
const POLL_MS_MAX = 15_000

/** Longest long poll if the topic is on several brokers, as messages at the other brokers wait meanwhile. */
const SHARED_POLL_MS_MAX = 500

/** Maximum number of messages that brokers return per pop. */
const POP_COUNT_MAX = 32

/**
 * Fetches messages from all queues of a topic (RocketMQ 5's pop). Queues are not assigned to
 * clients, so a hanging client does not block a queue. A message that is not acknowledged within
 * `invisibleMs` is delivered again.
 */
export class PopConsumer implements HeartbeatMember, GroupListener {
  readonly group: string
  readonly #instance: ClientInstance
  readonly #requests: PopCalls
  readonly #subscription: Subscription
  readonly #options: PopOptions
  readonly #invisibleMs: number
  #isFromEnd: boolean
  /** Fetched, unsettled messages, each with the time at which the client stops tracking it. */
  readonly #unsettled = new Map<
    ReceivedMessage,
    { readonly popped: PoppedMessage; readonly untilMs: number }
  >()
  #nextSweepMs = 0
  readonly #onClosed: () => void
  readonly #closed = new AbortController()
  /** Lets `run` sleep between its checks of whether the topic exists. */
  readonly #topicWait: Wakeup
  #runner: PopRunner | undefined
  #closing: Promise<void> | undefined
  /** Round-robin counter that selects the first broker of a fetch. */
  #brokerRotation: number
  #hasJoinedGroup = false
  readonly #startMs: number
  #lastPopMs = 0

  /**
   * @param onClosed called when the consumer is closed
   * @throws ClientError invalidParameter, subscriptionParseFailed for invalid options
   */
  constructor(instance: ClientInstance, options: PopOptions, onClosed: () => void = () => undefined) {
    checkOptions(options, popRules)
    const { group, topic, filter, invisibleMs = 60_000, from = 'earliest' } = options
    checkGroupName(group)
    this.group = group
    this.#options = options
    this.#instance = instance
    this.#requests = new PopCalls(instance)
    this.#subscription = subscriptionTo(topic, filter, instance.host)
    this.#invisibleMs = invisibleMs
    this.#isFromEnd = from === 'latest'
    this.#onClosed = onClosed
    this.#topicWait = new Wakeup(instance.host.clock)
    this.#brokerRotation = instance.host.random.u32() % 1000
    this.#startMs = instance.host.clock.nowMs()
  }

  /**
   * Calls the handler for each message, up to `concurrency` at a time. The message is acknowledged
   * when the function returns or its promise resolves. If it throws, the message is retried with a
   * growing delay; `Retry` sets the delay, `Reject` moves the message to the dead-letter queue. A
   * handler may take `invisibleMs`: then its signal aborts, and the message is delivered again. If
   * the topic does not exist yet, the consumer waits for it and receives all its messages.
   * @returns when the consumer is closed
   * @throws ClientError invalidParameter when it is already running, connectionLost; the reason of
   *   the signal
   */
  async run(handler: Handler, options?: AbortOptions): Promise<void> {
    check('handler', handler, callback)
    const signal = signalOf(options)
    signal?.throwIfAborted()
    if (this.#closing) throw new ClientError('closed', `the consumer of group ${this.group} is closed`)
    if (this.#runner)
      throw new ClientError('invalidParameter', `the consumer of group ${this.group} is already running`)
    const { concurrency, retriesMax } = {
      ...CONSUMER_DEFAULTS,
      retriesMax: 16,
      ...definedOptions(this.#options),
    }
    const settings = { concurrency, retriesMax, invisibleMs: this.#invisibleMs }
    const work = new PopRunner(this.#instance, this, handler, settings)
    this.#runner = work
    let exists: boolean
    try {
      exists = await abortable(this.#hasTopic(), signal)
    } catch (error) {
      this.#runner = undefined
      throw error
    }
    const abort = (): void => void this.close()
    signal?.addEventListener('abort', abort, { once: true })
    if (!exists) await this.#waitForTopic()
    await work.run()
    signal?.removeEventListener('abort', abort)
    await this.#closing
  }

  /** Whether the topic exists. @throws ClientError connectionLost */
  async #hasTopic(): Promise<boolean> {
    try {
      await this.#instance.routes.load(this.topic)
      return true
    } catch (error) {
      if (clientErrorOf(error).code !== 'topicNotExist') throw error
      return false
    }
  }

  /** Waits until the topic exists or the consumer is closed. */
  async #waitForTopic(): Promise<void> {
    // Start from the beginning: the topic is new, so all its messages are newer than this consumer.
    this.#isFromEnd = false
    do await this.#topicWait.sleep(ABSENT_DELAY_MS)
    while (!this.#closed.signal.aborted && !(await this.#hasTopic().catch(() => false)))
  }

  /** The subscribed topic. */
  get topic(): string {
    return this.#subscription.topic
  }

  /**
   * Fetches messages and waits for the first one. Settle each of them with `ack` or `postpone`.
   * @returns no messages after `waitMs` or when the consumer is closed
   * @throws ClientError topicNotExist, connectionLost and other errors of brokers; the reason of
   *   the signal
   */
  async pull(options: PullOptions = {}): Promise<ReceivedMessage[]> {
    checkOptions(options, PULL_RULES)
    const { max = POP_COUNT_MAX, waitMs, signal } = options
    signal?.throwIfAborted()
    const { clock } = this.#instance.host
    const deadlineMs = waitMs === undefined ? Number.POSITIVE_INFINITY : clock.monoMs() + waitMs
    for (let round = 0; ; round++) {
      if (this.#closed.signal.aborted) return []
      const restMs = Math.max(0, Math.floor(deadlineMs - clock.monoMs()))
      const taking = this.#popFromBrokers(Math.min(max, POP_COUNT_MAX), restMs, round)
      const taken = await this.#unlessClosed(abortable(taking, signal), taking)
      this.#forgetExpired()
      for (const popped of taken) this.#trackUnsettled(popped, this.#invisibleMs)
      if (taken.length > 0 || restMs === 0) return taken.map(({ message }) => message)
    }
  }

  /**
   * Acknowledges a message.
   * @throws ClientError invalidParameter when it is already settled, connectionLost
   */
  async ack(message: ReceivedMessage, options?: AbortOptions): Promise<void> {
    const signal = signalOf(options)
    const popped = this.#poppedMessageOf(message)
    await abortable(this.#requests.acknowledge(this.group, popped), signal)
    this.forget(message)
  }

  /**
   * Whether the group allows no further retry of a message that is still hidden. Afterwards, the broker
   * stores the dead letter itself.
   * @internal
   */
  isLastAttempt(message: ReceivedMessage): boolean {
    const held = this.#unsettled.get(message)
    if (!held?.popped.isLastAttempt) return false
    return this.#instance.host.clock.monoMs() < held.untilMs - this.#invisibleMs
  }

  /**
   * Stops tracking an unsettled message, without a request to the broker.
   * @internal
   */
  forget(message: ReceivedMessage): void {
    this.#unsettled.delete(message)
  }

  /**
   * Delivers a message again after this delay. Until then it stays hidden from other clients, and
   * can still be acknowledged.
   * @throws ClientError as `ack`
   */
  async postpone(message: ReceivedMessage, delayMs: number, options?: AbortOptions): Promise<void> {
    check('delayMs', delayMs, finiteCount(0))
    const signal = signalOf(options)
    const popped = this.#poppedMessageOf(message)
    const handle = await abortable(this.#requests.changeInvisible(this.group, popped, delayMs), signal)
    this.#trackUnsettled({ ...popped, handle }, delayMs)
  }

  /**
   * Stops fetching and waits for running handlers. Messages that are not acknowledged are delivered
   * again, to other clients of the group.
   * @param drainMs how long to wait for handlers, in milliseconds
   */
  async close(options: { drainMs?: number } = {}): Promise<void> {
    const drainMs = drainMsOf(options) ?? this.#options.drainMs ?? CONSUMER_DEFAULTS.drainMs
    this.#closing ??= this.#close(drainMs)
    await this.#closing
  }

  async #close(drainMs: number): Promise<void> {
    this.#closed.abort()
    this.#topicWait.wake()
    await this.#runner?.stop(drainMs)
    const isLast = this.#instance.heartbeats.removeMember(this)
    this.#instance.removePopConsumer(this.group, this)
    this.#unsettled.clear()
    if (isLast) await this.#instance.unregister({ consumerGroup: this.group })
    this.#onClosed()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  consumerData(): ConsumerData {
    return {
      groupName: this.group,
      consumeType: 'CONSUME_POP',
      messageModel: 'CLUSTERING',
      consumeFromWhere: this.#isFromEnd ? 'CONSUME_FROM_LAST_OFFSET' : 'CONSUME_FROM_FIRST_OFFSET',
      unitMode: false,
      subscriptionDataSet: [this.#subscription.data],
    }
  }

  /**
   * Called when an operator requests the state of this client.
   * @internal
   */
  runningInfo(isVerbose: boolean): ConsumerRunningInfo {
    const data = this.consumerData()
    const { concurrency, retriesMax: maxReconsumeTimes = 16 } = {
      ...CONSUMER_DEFAULTS,
      ...definedOptions(this.#options),
    }
    const settings = { concurrency, maxReconsumeTimes, popInvisibleTime: this.#invisibleMs }
    return {
      properties: runningProperties(this.#instance, data, { settings, startMs: this.#startMs }),
      subscriptionSet: data.subscriptionDataSet,
      mqTable: new Map(),
      mqPopTable: this.#waitingByQueue(),
      statusTable: new Map(),
      userConsumerInfo: new Map(),
      ...(isVerbose && { jstack: this.#runner?.runningHandlers() ?? '' }),
    }
  }

  consumeDirectly(message: ReceivedMessage): Promise<ConsumeMessageDirectlyResult> | undefined {
    return this.#runner?.consumeDirectly(message)
  }

  /** Returns no offsets, because a pop consumer has none. */
  commitOffsets(): ReadonlyMap<MessageQueue, number> {
    return new Map()
  }

  offsetsReset(): void {}

  membersChanged(): void {}

  routeChanged(): void {}

  #waitingByQueue(): Map<MessageQueue, PopProcessQueueInfo> {
    const counts = new Map<string, { queue: MessageQueue; count: number }>()
    for (const { queue } of this.#unsettled.keys()) {
      const key = messageQueueKey(queue)
      counts.set(key, { queue, count: (counts.get(key)?.count ?? 0) + 1 })
    }
    const lastPopTimestamp = this.#lastPopMs
    return new Map(
      [...counts.values()].map(({ queue, count }) => [
        queue,
        { droped: false, lastPopTimestamp, waitAckCount: count },
      ]),
    )
  }

  /** Asks the brokers in turn for available messages. If there are none, waits at one of them. */
  async #popFromBrokers(max: number, restMs: number, round: number): Promise<PoppedMessage[]> {
    const { routes, heartbeats } = this.#instance
    const { data } = await routes.load(this.#subscription.topic)
    // Stop here, because a closed consumer must not join its group again.
    if (this.#closed.signal.aborted) return []
    if (!this.#hasJoinedGroup) {
      this.#hasJoinedGroup = true
      heartbeats.addMember(this)
      this.#instance.addPopConsumer(this.group, this)
    }
    this.#lastPopMs = this.#instance.host.clock.nowMs()
    const { brokerDatas } = data
    const isAlone = brokerDatas.length === 1
    let failure: unknown
    for (let left = brokerDatas.length; left > 0 && !(isAlone && restMs > 0); left--) {
      try {
        const taken = await this.#pop(
          brokerDatas[this.#brokerRotation++ % brokerDatas.length]?.brokerName,
          max,
          0,
        )
        if (taken.length > 0) return taken
      } catch (error) {
        failure = error
        routes.refreshAfterError(this.#subscription.topic)
      }
    }
    if (restMs === 0) {
      if (failure) throw failure
      return []
    }
    const pollMs = Math.min(restMs, isAlone ? POLL_MS_MAX : SHARED_POLL_MS_MAX)
    return this.#pop(brokerDatas[round % brokerDatas.length]?.brokerName, max, pollMs)
  }

  async #pop(brokerName: string | undefined, max: number, pollMs: number): Promise<PoppedMessage[]> {
    if (this.#closed.signal.aborted) return []
    const address = brokerName === undefined ? undefined : this.#instance.routes.addressOf(brokerName, 0)
    if (brokerName === undefined || address === undefined) {
      throw new ClientError('connectionLost', `topic ${this.#subscription.topic} has no broker`)
    }
    return this.#requests.pop(brokerName, address, {
      group: this.group,
      subscription: this.#subscription,
      max,
      pollMs,
      invisibleMs: this.#invisibleMs,
      isFromEnd: this.#isFromEnd,
    })
  }

  /** Waits for a pop until the consumer closes or the call aborts. Messages that arrive later are released at once. */
  async #unlessClosed(
    wanted: Promise<PoppedMessage[]>,
    taking: Promise<PoppedMessage[]>,
  ): Promise<PoppedMessage[]> {
    try {
      return await abortable(wanted, this.#closed.signal)
    } catch (error) {
      void taking.then((late) => this.#release(late)).catch(() => undefined)
      if (this.#closed.signal.aborted) return []
      throw error
    }
  }

  async #release(popped: readonly PoppedMessage[]): Promise<void> {
    await Promise.all(popped.map((one) => this.#requests.changeInvisible(this.group, one, 0)))
  }

  /** Tracks a fetched message. The broker still accepts its ack for a while after it has become visible again. */
  #trackUnsettled(popped: PoppedMessage, forMs: number): void {
    const untilMs = this.#instance.host.clock.monoMs() + forMs + this.#invisibleMs
    this.#unsettled.set(popped.message, { popped, untilMs })
  }

  /** Forgets messages that were never acknowledged. They are delivered again as new objects. */
  #forgetExpired(): void {
    const nowMs = this.#instance.host.clock.monoMs()
    if (nowMs < this.#nextSweepMs) return
    this.#nextSweepMs = nowMs + this.#invisibleMs
    for (const [message, { untilMs }] of this.#unsettled) if (untilMs < nowMs) this.forget(message)
  }

  #poppedMessageOf(message: ReceivedMessage): PoppedMessage {
    const held = this.#unsettled.get(message)
    if (held) return held.popped
    check('message', message, receivedMessage)
    throw new ClientError(
      'invalidParameter',
      `message ${message.messageId} is not open: it was settled, or was not fetched by this consumer`,
    )
  }
}
