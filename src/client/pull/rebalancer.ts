import { messageOf } from '../../base/errors.ts'
import type { ConsumeMessageDirectlyResult } from '../../protocol/body/consume-result.ts'
import type { ConsumerRunningInfo } from '../../protocol/body/consumer-running-info.ts'
import type { ConsumerData, ConsumeType, MessageModel } from '../../protocol/body/heartbeat-data.ts'
import type { AllocateStrategy } from '../../protocol/model/allocate-queues.ts'
import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import { ExpressionType } from '../../protocol/model/subscription-data.ts'
import { Wakeup } from '../async/wakeup.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { HeartbeatMember } from '../cluster/heartbeats.ts'
import type { GroupListener } from '../cluster/push-handlers.ts'
import type { TopicRoute } from '../cluster/topic-route.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import type { AssignedQueues } from './assigned-queues.ts'
import { checkQueueCount, QueueLimitError } from './queue-limit.ts'
import { type ConsumerDiagnostics, runningProperties } from './running-info.ts'
import { consumeFromWhereOf, type StartPoint, type Subscription, startIn } from './subscription.ts'

/** Interval between rebalances if no change is reported. */
const REBALANCE_INTERVAL_MS = 20_000

/** Delay after a failed rebalance. */
const FAILED_DELAY_MS = 1000

/** Interval for checking whether a missing topic exists. */
export const ABSENT_DELAY_MS = 5000

export interface MemberSettings {
  readonly group: string
  readonly model: MessageModel
  readonly consumeType: ConsumeType
  readonly start: StartPoint
  readonly strategy: AllocateStrategy
  readonly diagnostics: ConsumerDiagnostics
}

/**
 * Makes a client a member of its group: sends heartbeats, and assigns the queues of its topics
 * together with the other clients.
 */
export class Rebalancer implements HeartbeatMember, GroupListener {
  readonly #instance: ClientInstance
  readonly #settings: MemberSettings
  readonly #assigned: AssignedQueues
  readonly #subscriptions = new Map<string, Subscription>()
  /** Topics whose route has been requested since the subscription, so that end offsets are recorded only once. */
  readonly #seenTopics = new Set<string>()
  readonly #wakeup: Wakeup
  #startMs = 0
  #isClosed = false
  #running: Promise<void> | undefined

  constructor(instance: ClientInstance, settings: MemberSettings, assigned: AssignedQueues) {
    this.#instance = instance
    this.#settings = settings
    this.#assigned = assigned
    this.#wakeup = new Wakeup(instance.host.clock)
  }

  get topics(): string[] {
    return [...this.#subscriptions.keys()]
  }

  subscription(topic: string): Subscription | undefined {
    return this.#subscriptions.get(topic)
  }

  /** Adds or replaces a topic. It takes effect when `changed` is called. */
  subscribe(subscription: Subscription): void {
    this.#subscriptions.set(subscription.topic, subscription)
  }

  /**
   * Joins the group and assigns the first queues. Topics that do not exist yet are found later.
   * @throws ClientError invalidParameter when this client already has a consumer of the group,
   *   connectionLost, QueueLimitError
   */
  async join(): Promise<void> {
    this.#instance.addGroup(this.#settings.group, this)
    this.#startMs = this.#instance.host.clock.nowMs()
    this.#instance.heartbeats.addMember(this)
    try {
      await Promise.all(this.topics.map((topic) => this.#loadRoute(topic)))
      await this.#checkFilters()
      await this.#instance.heartbeats.sendToAll()
      this.#running = this.#keepBalanced(await this.#rebalance(true))
    } catch (error) {
      if (error instanceof QueueLimitError)
        for (const each of this.#subscriptions.values()) await this.#assigned.assign(each, [])
      await this.leave()
      throw error
    }
  }

  /** Called after topics were added. Sends heartbeats and assigns their queues. */
  async changed(): Promise<void> {
    await Promise.all(this.topics.map((topic) => this.#loadRoute(topic)))
    await this.#checkFilters()
    await this.#instance.heartbeats.sendToAll()
    this.#wakeup.wake()
  }

  /** Stops rebalancing. Call it before the assigned queues are closed. */
  async stop(): Promise<void> {
    this.#isClosed = true
    this.#wakeup.wake()
    await this.#running
  }

  /** Leaves the group. The brokers notify the other clients. */
  async leave(): Promise<void> {
    const { group: consumerGroup } = this.#settings
    this.#instance.heartbeats.removeMember(this)
    this.#instance.removeGroup(consumerGroup)
    await this.#instance.unregister({ consumerGroup })
  }

  consumerData(): ConsumerData {
    const { group, model, consumeType, start } = this.#settings
    return {
      groupName: group,
      consumeType,
      messageModel: model,
      consumeFromWhere: consumeFromWhereOf(start),
      unitMode: false,
      subscriptionDataSet: [...this.#subscriptions.values()].map(({ data }) => data),
    }
  }

  membersChanged(): void {
    this.#wakeup.wake()
  }

  routeChanged(topic: string): void {
    if (this.#subscriptions.has(topic)) this.#wakeup.wake()
  }

  offsetsReset(topic: string, offsets: ReadonlyMap<MessageQueue, number>): void {
    if (!this.#subscriptions.has(topic)) return
    for (const [queue, offset] of offsets) void this.#assigned.seek(queue, offset)
  }

  runningInfo(isVerbose: boolean): ConsumerRunningInfo {
    const { diagnostics } = this.#settings
    const data = this.consumerData()
    const { settings } = diagnostics
    return {
      properties: runningProperties(this.#instance, data, { settings, startMs: this.#startMs }),
      subscriptionSet: data.subscriptionDataSet,
      mqTable: this.#assigned.queueInfos(),
      mqPopTable: new Map(),
      statusTable: this.#assigned.statusTable(),
      userConsumerInfo: new Map(),
      ...(isVerbose && { jstack: diagnostics.runningHandlers() }),
    }
  }

  commitOffsets(topic: string): ReadonlyMap<MessageQueue, number> {
    return this.#assigned.commitOffsets(topic)
  }

  consumeDirectly(message: ReceivedMessage): Promise<ConsumeMessageDirectlyResult> | undefined {
    return this.#settings.diagnostics.consumeDirectly(message)
  }

  async #keepBalanced(firstDelayMs: number): Promise<void> {
    let delayMs = firstDelayMs
    while (!this.#isClosed) {
      await this.#wakeup.sleep(delayMs)
      if (!this.#isClosed) delayMs = await this.#rebalance()
    }
  }

  /**
   * @returns the delay until the next rebalance
   * @throws QueueLimitError only at the start. Later, that error is logged
   */
  async #rebalance(isStart = false): Promise<number> {
    let delayMs = REBALANCE_INTERVAL_MS
    for (const subscription of [...this.#subscriptions.values()]) {
      if (this.#isClosed) break
      try {
        const isDone = await this.#rebalanceTopic(subscription)
        if (!isDone) delayMs = Math.min(delayMs, FAILED_DELAY_MS)
      } catch (error) {
        if (isStart && error instanceof QueueLimitError) throw error
        delayMs = Math.min(delayMs, this.#failed(subscription, error))
      }
    }
    return delayMs
  }

  /** Handles a failed rebalance of a topic. @returns the delay until the next attempt */
  #failed({ topic }: Subscription, error: unknown): number {
    const isAbsent = clientErrorOf(error).code === 'topicNotExist'
    const fields = { group: this.#settings.group, topic, error: messageOf(error) }
    const { log } = this.#instance.host
    if (isAbsent) log.debug(fields, 'the topic does not exist yet')
    else log.warn(fields, 'rebalancing failed; retrying')
    return isAbsent ? ABSENT_DELAY_MS : FAILED_DELAY_MS
  }

  async #rebalanceTopic(subscription: Subscription): Promise<boolean> {
    const { topic } = subscription
    const { routes, clientId, events, host } = this.#instance
    const { model, strategy, group } = this.#settings
    const route = await routes.load(topic)
    let wanted = route.readQueues
    if (model === 'CLUSTERING') {
      const clientIds = await this.#clientIds(route)
      // Do not use a member list without this client: the broker lacks its heartbeat, and all queues would go to
      // others.
      if (!clientIds.includes(clientId)) return false
      wanted = strategy({ clientId, queues: route.readQueues, clientIds })
    }
    const ofOtherTopics = this.#assigned.queues.filter((queue) => queue.topic !== topic)
    checkQueueCount(host, 'pull', ofOtherTopics.length + wanted.length)
    const before = new Set(this.#assigned.queues.map(messageQueueKey))
    const isDone = await this.#assigned.assign(subscription, wanted)
    const queues = this.#assigned.queues.filter((queue) => queue.topic === topic)
    const now = this.#assigned.queues.map(messageQueueKey)
    if (before.size !== now.length || now.some((key) => !before.has(key))) {
      events.emit('rebalanced', { group, topic, queues })
    }
    return isDone
  }

  /** Returns the clients of the group that are connected to one of the topic's brokers. */
  async #clientIds({ topic, data }: TopicRoute): Promise<string[]> {
    const { routes, heartbeats, brokers, host } = this.#instance
    const { brokerDatas } = data
    const broker = brokerDatas[host.random.u32() % Math.max(brokerDatas.length, 1)]
    const address = broker && routes.addressOf(broker.brokerName, 0)
    if (address === undefined) throw new ClientError('connectionLost', `topic ${topic} has no broker`)
    await heartbeats.connection(address)
    return brokers.consumerIds(this.#settings.group, address)
  }

  /** Lets a broker of each topic check the filters that are not tags, because only brokers can parse them. */
  async #checkFilters(): Promise<void> {
    const { routes, brokers, clientId } = this.#instance
    const { group } = this.#settings
    for (const { topic, data } of this.#subscriptions.values()) {
      const brokerName = routes.get(topic)?.data.brokerDatas[0]?.brokerName
      const address = brokerName === undefined ? undefined : routes.addressOf(brokerName, 0)
      if (data.expressionType === ExpressionType.TAG || address === undefined) continue
      await brokers.checkSubscription(address, { clientId, group, subscriptionData: data })
    }
  }

  /**
   * Loads a topic's route. This client's sends to the topic wait until the queues' end offsets are recorded, so that
   * the consumer misses none of them.
   */
  #loadRoute(topic: string): Promise<void> {
    const isNew = !this.#seenTopics.has(topic)
    this.#seenTopics.add(topic)
    const loading = this.#recordEndOffsets(topic, isNew)
    if (isNew && startIn(topic, this.#settings.start).at === 'latest')
      this.#instance.routes.hold(topic, loading)
    return loading
  }

  /** Records the end offsets of a topic's queues. Ignores a topic that does not exist yet. */
  async #recordEndOffsets(topic: string, isNew: boolean): Promise<void> {
    const { routes } = this.#instance
    let queues: readonly MessageQueue[] = []
    try {
      queues = (await routes.load(topic)).readQueues
    } catch (error) {
      if (clientErrorOf(error).code !== 'topicNotExist') throw error
    }
    if (isNew) await this.#assigned.recordEndOffsets(topic, queues)
  }
}
