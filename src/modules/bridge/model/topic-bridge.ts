import type { Actor } from '../../amqp/model/types/clients.ts'
import { type Binding, DELAYED_TYPE, type ExchangeDefinition } from '../../amqp/model/types/definitions.ts'
import type { HostExtension, Route, StoreMark } from '../../amqp/model/types/host-extension.ts'
import { DEMAND_SHIFT } from '../../amqp/model/types/outcome.ts'
import { DelayedMessages, delayMsOf } from './feeds/delayed-messages.ts'
import { Feeds } from './feeds/feeds.ts'
import { isTopicExchange, TopicExchange } from './feeds/topic-exchange.ts'
import { TopicFeeds } from './feeds/topic-feeds.ts'
import { type BridgeParts, DefinitionKind } from './types/bridge-parts.ts'
import { DefinedMap } from '../../../broker/queues/defined-map.ts'
import type { Destination, Receipt, RemotePosition } from './types/other-groups.ts'
import { QueueMover } from './queue-mover.ts'
import { SessionBridge } from './sessions/session-bridge.ts'
import { TopicStreams } from './streams/topic-streams.ts'
import { TopicAccess } from './topics/topic-access.ts'

/** Connects virtual hosts, sessions and topics (docs/internals/bridge.md). */
export class TopicBridge implements HostExtension {
  readonly access: TopicAccess
  readonly topicFeeds: TopicFeeds
  /** The state of `OtherGroups`, by topic and by outbox. The journal is loaded before that code. */
  readonly remotePositions: DefinedMap<RemotePosition>
  readonly receipts: DefinedMap<Receipt>
  readonly exchange: TopicExchange
  readonly sessions: SessionBridge
  readonly streams: TopicStreams
  readonly delays: DelayedMessages
  readonly mover: QueueMover

  constructor(parts: BridgeParts) {
    const access = new TopicAccess(parts)
    const feeds = new Feeds(access)
    const topicFeeds = new TopicFeeds(access, feeds)
    this.access = access
    this.topicFeeds = topicFeeds
    this.remotePositions = new DefinedMap(parts.engine, DefinitionKind.REMOTE_POSITION)
    this.receipts = new DefinedMap(parts.engine, DefinitionKind.RECEIPT)
    this.exchange = new TopicExchange(access, topicFeeds)
    this.sessions = new SessionBridge(access, topicFeeds, this.exchange)
    topicFeeds.audiences.push(this.exchange, this.sessions)
    this.streams = new TopicStreams(access)
    this.delays = new DelayedMessages(access, feeds)
    this.mover = new QueueMover(access)
    parts.hosts.extension = this
    parts.sessions.crossing = this.sessions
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
    return this.exchange.topicFor(route) || this.sessions.claims(route.message) ? 'also' : undefined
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

  get mark(): StoreMark {
    return { heldCount: this.access.held.openCount, lastTicket: this.delays.sends.tickets.last }
  }

  takeBack({ heldCount, lastTicket }: StoreMark): void {
    this.access.held.takeBack(heldCount)
    this.delays.sends.tickets.takeBack(lastTicket)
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

  bindingChanged(host: string, binding: Binding, isAdded: boolean): void {
    if (isTopicExchange(host, binding.source)) this.exchange.bindingChanged(binding, isAdded)
  }

  exchangeDeleted(host: string, exchange: ExchangeDefinition): void {
    this.delays.deleted(host, exchange)
  }

  #topicOfDelayed(route: Route): Destination | undefined {
    return route.claims.some(({ type }) => type !== DELAYED_TYPE) ? this.exchange.topicFor(route) : undefined
  }
}
