import type { VhostLogin } from '../../../access/vhost-login.ts'
import type { HeapEstimators } from '../../../base/heap-budget.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { Destinations } from '../../../broker/admin/reports/destinations.ts'
import type { UpgradeFeature } from '../../../broker/admin/upgrade-feature.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import { JournaledMap } from '../../../broker/queues/journaled-map.ts'
import type { TimerFeature } from '../../../broker/send/timer/timer-state.ts'
import type { UpgradeRequest } from '../../../protocol/body/upgrade-obstacles.ts'
import { amqpModel } from '../../amqp/model/amqp-model.ts'
import type { Actor } from '../../amqp/model/types/clients.ts'
import { type Binding, DELAYED_TYPE, type ExchangeDefinition } from '../../amqp/model/types/definitions.ts'
import { DEMAND_SHIFT } from '../../amqp/model/types/outcome.ts'
import type {
  DenialTest,
  Jobs,
  Route,
  Savepoint,
  VhostExtension,
} from '../../amqp/model/types/vhost-extension.ts'
import { mqttModel } from '../../mqtt/model/mqtt-model.ts'
import { DelayedMessages, delayMsOf } from './feeds/delayed-messages.ts'
import { Feeds } from './feeds/feeds.ts'
import { ScheduledJobs } from './feeds/scheduled-jobs.ts'
import { isTopicExchange, TopicExchange } from './feeds/topic-exchange.ts'
import { TopicFeeds } from './feeds/topic-feeds.ts'
import { QueueMover } from './queue-mover.ts'
import { BridgeRights } from './rights/bridge-rights.ts'
import { SessionBridge } from './sessions/session-bridge.ts'
import { TopicStreams } from './streams/topic-streams.ts'
import { TopicAccess } from './topics/topic-access.ts'
import { DUE_TOPIC_PREFIX } from './topics/vhost-topics.ts'
import { DefinitionKind } from './types/bridge-parts.ts'
import type { Destination, OutboxReceipt, RemotePosition } from './types/other-groups.ts'
import { vhostSpaceHolders } from './vhost-space-holders.ts'

/** Passes messages between virtual hosts, MQTT sessions and log topics (src/modules/bridge/README.md). */
export class TopicBridge implements VhostExtension, TimerFeature, UpgradeFeature {
  readonly access: TopicAccess
  readonly rights: BridgeRights
  readonly topicFeeds: TopicFeeds
  /** How far each topic was read at other groups. It is kept here, as the journal loads before `OtherGroups`. */
  readonly remotePositions: JournaledMap<RemotePosition>
  readonly receipts: JournaledMap<OutboxReceipt>
  readonly exchange: TopicExchange
  readonly sessions: SessionBridge
  readonly streams: TopicStreams
  readonly delays: DelayedMessages
  readonly mover: QueueMover
  readonly estimates: HeapEstimators = { definitions: () => this.delays.sends.memoryBytes }
  readonly #broker: Broker

  constructor(broker: Broker) {
    const { vhosts } = broker.feature(amqpModel)
    const { sessions } = broker.feature(mqttModel)
    const parts = {
      ...broker,
      log: new RateLimitedLog(broker.log, broker.clock),
      engine: broker.queues,
      vhosts,
      sessions,
    }
    this.#broker = broker
    broker.addBefore(sessions, { holders: () => vhostSpaceHolders(vhosts, broker.retention.sizes) })
    const access = new TopicAccess(parts)
    const feeds = new Feeds(access)
    const topicFeeds = new TopicFeeds(access, feeds)
    this.access = access
    this.rights = new BridgeRights(broker, access)
    this.topicFeeds = topicFeeds
    this.remotePositions = new JournaledMap(parts.engine, DefinitionKind.REMOTE_POSITION)
    this.receipts = new JournaledMap(parts.engine, DefinitionKind.RECEIPT)
    this.exchange = new TopicExchange(access, topicFeeds, this.rights)
    this.sessions = new SessionBridge(access, topicFeeds, this.exchange, this.rights)
    topicFeeds.consumers.push(this.exchange, this.sessions)
    this.streams = new TopicStreams(access)
    this.delays = new DelayedMessages(access, feeds)
    Destinations.of(broker).delayers = () => this.delays.delayers()
    this.mover = new QueueMover(access)
    parts.vhosts.extension = this
    parts.sessions.bridge = this.sessions
    parts.engine.listen({
      serving: () => {
        topicFeeds.serving()
        this.exchange.serving()
        this.delays.serving()
        feeds.dropUnused()
      },
      reset: () => {
        for (const part of [feeds, this.exchange, this.streams]) part.reset()
      },
      deleted: (queue) => this.streams.deleted(queue),
    })
  }

  claim(route: Route, { name, type }: ExchangeDefinition): 'also' | 'instead' | undefined {
    if (type === DELAYED_TYPE) return delayMsOf(route.headers) > 0 ? 'instead' : undefined
    if (!isTopicExchange(route.host, name)) return undefined
    this.exchange.decideBypass(route)
    return this.exchange.topicFor(route) || this.sessions.hasPermittedSubscriber(route.message)
      ? 'also'
      : undefined
  }

  check(route: Route, actor: Actor): void {
    if (route.isDelayed) this.delays.checkSend(route, this.#topicOfDelayed(route))
    for (const exchange of route.claims) {
      if (exchange.type === DELAYED_TYPE) this.delays.check(route, exchange)
      else this.exchange.check(route, actor)
    }
    for (const queue of route.streams) this.streams.check(queue, route.plain)
  }

  store(route: Route): void {
    if (route.isDelayed) {
      this.delays.storeSend(route, this.#topicOfDelayed(route) !== undefined)
      return
    }
    for (const exchange of route.claims) {
      if (exchange.type === DELAYED_TYPE) this.delays.store(route, exchange)
      else route.outcome |= this.exchange.store(route) << DEMAND_SHIFT
    }
    for (const queue of route.streams) route.outcome |= this.streams.store(queue, route) << DEMAND_SHIFT
  }

  get mark(): Savepoint {
    return { heldCount: this.access.held.openCount, lastTicket: this.delays.sends.tickets.last }
  }

  rollBackTo({ heldCount, lastTicket }: Savepoint): void {
    this.access.held.rollBackTo(heldCount)
    this.delays.sends.tickets.rollBackTo(lastTicket)
  }

  deliver(route: Route): void {
    if (route.isDelayed) return
    for (const { type } of route.claims) if (type !== DELAYED_TYPE) this.sessions.deliver(route)
  }

  prepareBinding(host: string, binding: Binding): Promise<void> | undefined {
    return isTopicExchange(host, binding.source) ? this.exchange.prepareBinding(binding) : undefined
  }

  checkBinding(host: string, binding: Binding, actor: Actor): void {
    if (isTopicExchange(host, binding.source)) this.exchange.admitBinding(binding, actor)
  }

  bindingRepeated(host: string, binding: Binding, actor: Actor): void {
    if (isTopicExchange(host, binding.source)) this.exchange.unbarIfPermitted(binding, actor)
  }

  isBarred(binding: Binding): boolean {
    return this.exchange.isBarred(binding)
  }

  bindingChanged(host: string, binding: Binding, isAdded: boolean): void {
    if (isTopicExchange(host, binding.source)) this.exchange.bindingChanged(binding, isAdded)
  }

  exchangeDeleted(host: string, exchange: ExchangeDefinition): void {
    this.delays.deleted(host, exchange)
  }

  hasTopic(name: string): boolean {
    return this.access.destination(name) !== undefined
  }

  bypassesTopic(login: VhostLogin, topic: string, action: 'Pub' | 'Sub'): boolean {
    return this.rights.bypasses(login, topic, action)
  }

  denialTestFor(login: VhostLogin, action: 'read' | 'write'): DenialTest | undefined {
    return this.rights.denialTestFor(login, action)
  }

  toolInfo(): [string, string][] {
    return this.rights.toolInfo()
  }

  async upgradeEffects(upgrade: UpgradeRequest): Promise<Record<string, string>> {
    return this.rights.upgradeEffects(upgrade)
  }

  beforeUpgrade(upgrade: UpgradeRequest): Promise<void> {
    return this.rights.beforeUpgrade(upgrade)
  }

  jobsOf(host: string): Jobs {
    return new ScheduledJobs(this.#broker, this.delays, host)
  }

  hasDurableTimers(topic: string): boolean {
    return topic.startsWith(DUE_TOPIC_PREFIX)
  }

  cancelledTimers(topic: string): number {
    return topic.startsWith(DUE_TOPIC_PREFIX) ? this.delays.sends.cancelledIn(topic).length : 0
  }

  #topicOfDelayed(route: Route): Destination | undefined {
    return route.claims.some(({ type }) => type !== DELAYED_TYPE) ? this.exchange.topicFor(route) : undefined
  }
}

export const bridgeModel: FeatureFactory<TopicBridge> = {
  name: 'bridge',
  create: (broker) => new TopicBridge(broker),
}
