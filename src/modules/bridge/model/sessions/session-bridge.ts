import type { Policies } from '../../../../auth/policy.ts'
import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { topicOfKey, wordOfLevel } from '../../../../protocol/model/topic-spellings.ts'
import type { BindingFilter, RouteFinder } from '../../../amqp/model/route-finder.ts'
import { DEFAULT_VHOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { DEMAND_SHIFT, NEEDS_SYNC, REFUSED, ROUTED } from '../../../amqp/model/types/outcome.ts'
import { type Route, recordBytesMax } from '../../../amqp/model/types/vhost-extension.ts'
import {
  type BridgePermit,
  nameOfRoutingKey,
  routingKeyOfName,
  validNameOf,
} from '../../../mqtt/model/types/foreign.ts'
import {
  firstLevelOf,
  matches,
  SESSION_FORMAT,
  topicOfName,
  withoutSharePrefix,
} from '../../../mqtt/model/types/names.ts'
import type { Qos } from '../../../mqtt/model/types/options.ts'
import type { ProtocolBridge, Sender } from '../../../mqtt/model/types/protocol-bridge.ts'
import type { TopicMapping } from '../../../mqtt/model/types/topic-mappings.ts'
import { isRoutingKey, type TopicExchange } from '../feeds/topic-exchange.ts'
import type { FedMessage, FeedConsumer, TopicFeeds } from '../feeds/topic-feeds.ts'
import { toExchangeMessage, toMqttMessage } from '../records/conversions.ts'
import { ROUTED_EVERYWHERE } from '../records/message-origin.ts'
import type { BridgeRights } from '../rights/bridge-rights.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Destination } from '../types/other-groups.ts'

/** The QoS of messages from other protocols. It is not 2, because their producers can repeat a message. */
const BRIDGED_QOS = 1

const OPEN_TOPIC_WARNING =
  'a message does not reach its topic: MQTT has users or an ACL, but anyone can read topics. Add the topic to mqttTopicMappings, or enable authentication'
const CLOSED_EXCHANGE_WARNING =
  'a message does not reach amq.topic: MQTT has users or an ACL. Give AMQP users too, and grant write to the client or to mqttTopicUser'

const MISSED_SUBSCRIBERS = 'MQTT subscribers do not get the message'

const ALL_BINDINGS: BindingFilter = () => true

/** Connects MQTT sessions with the `amq.topic` exchange and with log topics (docs/jms/protocols.md). */
export class SessionBridge implements ProtocolBridge, FeedConsumer {
  mappings: readonly TopicMapping[] = []
  isGuarded = (): boolean => false
  readonly #access: TopicAccess
  readonly #feeds: TopicFeeds
  readonly #exchange: TopicExchange
  readonly #rights: BridgeRights

  constructor(access: TopicAccess, feeds: TopicFeeds, exchange: TopicExchange, rights: BridgeRights) {
    this.#rights = rights
    this.#access = access
    this.#feeds = feeds
    this.#exchange = exchange
  }

  onPublish(message: QueueMessage, qos: Qos, sender: Sender): number {
    const { permit } = sender
    const named = this.topicFor(message.key, permit)
    const topic = named && !this.bypasses(permit, named.name, 'Pub') ? named : undefined
    if (topic) {
      if (!permit.mayUseTopic(topic.name, 'Pub'))
        throw new MqError('noPermission', `the client has no Pub permission for topic ${topic.name}`)
      this.#access.writer.check(topic, message)
    } else if (named) this.#rights.missingGrants.count(permit, named.name, 'Pub')
    else this.#reportMissedTopic(message.key, permit)
    const route = this.#exchange.hasBindings ? this.#checkedRoute(message, qos, permit, topic) : undefined
    const outcome = topic ? ROUTED | (this.#write(topic, message, qos, sender.bornHost) << DEMAND_SHIFT) : 0
    return route ? outcome | this.#store(route, message) : outcome
  }

  onDuplicate(name: string, { permit }: Sender): number {
    const topic = this.topicFor(name, permit)
    if (topic) return this.#access.writer.demandForDuplicate(topic) << DEMAND_SHIFT
    return this.#exchange.hasBindings ? NEEDS_SYNC : 0
  }

  /** Looks up the topics of new filters. Call it before adding the first of them. @throws MqError busy */
  prepareFilters(filters: readonly string[]): void {
    const { spread } = this.#access
    const levels = new Set(filters.map((filter) => topicOfName(withoutSharePrefix(filter))))
    const waits = [...levels].filter((level) => level !== '#' && level !== '+' && spread?.prepare(level))
    if (waits.length > 0) throw new MqError('busy', 'the brokers of a topic are being looked up. Try again')
  }

  admitFilter(filter: string, permit: BridgePermit): boolean {
    const level = topicOfName(filter)
    if (this.#access.spread?.isPartlyRead(level) && permit.mayUseTopic(level, 'Sub')) {
      this.#access.spread.refuse(level)
      return false
    }
    const name = this.topicNamedBy(filter)?.name
    if (name === undefined) return true
    if (!this.bypasses(permit, name, 'Sub') && !permit.mayUseTopic(name, 'Sub')) return false
    this.#feeds.prepare(name)
    return true
  }

  bypasses(permit: BridgePermit, topic: string, action: 'Pub' | 'Sub'): boolean {
    return this.#rights.bypasses(permit, topic, action)
  }

  countMissed(permit: BridgePermit, name: string): void {
    const topic = topicOfName(name)
    if (!permit.hasOpenTopics && permit.topicPermission(topic, 'Sub') === 'missing')
      this.#rights.missingGrants.count(permit, topic, 'Sub')
  }

  isTopicDenied(policies: Policies, name: string, ip: string): boolean {
    return this.#rights.isTopicDenied(policies, topicOfName(name), ip)
  }

  filtersChanged(firstLevel: string): void {
    this.#feeds.update(topicOfName(firstLevel))
  }

  subscribesTo(level: string): boolean {
    return this.#access.parts.sessions.hasFilters(level)
  }

  onTopicMessage({ isAsPublished, isRecord, isRetained, key, level, message }: FedMessage): void {
    const { sessions } = this.#access.parts
    if (!isRetained && !this.subscribesTo(level)) return
    if (message.format === SESSION_FORMAT) {
      // The publisher has not used the other spelling, so its subscribers get the message as readers of the topic.
      message.exchange = isAsPublished ? '' : 'topic'
      sessions.deliver(message, BRIDGED_QOS, true)
      return
    }
    const name = validNameOf(key ?? '') ?? this.#access.reportUnmapped(key ?? level, MISSED_SUBSCRIBERS)
    const retains = isRetained && this.#mayRetain(level)
    if (name === undefined || !(retains || sessions.hasMatch(name, true))) return
    const converted = toMqttMessage(this.#access, message, name, isAsPublished ? 'both' : 'topic', isRecord)
    if (retains) sessions.deliverRetained(converted, BRIDGED_QOS)
    else sessions.deliver(converted, BRIDGED_QOS, true)
  }

  /** Whether an MQTT subscriber matches and may read an `amq.topic` message. Only then does it count as routed. */
  hasPermittedSubscriber({ key }: QueueMessage): boolean {
    const { sessions } = this.#access.parts
    const name = sessions.counts.subscriptions > 0 ? nameOfRoutingKey(key) : undefined
    if (!name || !sessions.hasSubscriberWithPermit(name, (permit) => permit.mayUseExchange('read', key)))
      return false
    if (validNameOf(key, name) !== undefined) return true
    // If a topic takes the message, `deliver` counts it.
    if (!this.#access.destination(topicOfKey(key))) this.#access.reportUnmapped(key, MISSED_SUBSCRIBERS)
    return false
  }

  /** Delivers an `amq.topic` message to MQTT sessions. Call it only if sessions or a topic have claimed it. */
  deliver(route: Route): void {
    const { sessions } = this.#access.parts
    const message = route.plain
    const name = sessions.counts.subscriptions > 0 ? nameOfRoutingKey(message.key) : undefined
    if (!name || !sessions.hasMatch(name, false)) return
    const origin = this.#exchange.topicFor(route) ? 'both' : 'exchange'
    if (validNameOf(message.key, name) === undefined)
      this.#access.reportUnmapped(message.key, MISSED_SUBSCRIBERS)
    else sessions.deliver(toMqttMessage(this.#access, message, name, origin, false), BRIDGED_QOS, false)
  }

  /** While anyone can write topics, a record must not replace a retained message that MQTT's rules protect. */
  #mayRetain(topic: string): boolean {
    const { log, settings } = this.#access.parts
    if (settings.hasUsers || !this.isGuarded()) return true
    log.warn({ topic }, 'a record is not retained: MQTT has users or an ACL, but anyone can write topics')
    return false
  }

  topicNamedBy(nameOrFilter: string): Destination | undefined {
    return this.#access.destination(topicOfName(nameOrFilter))
  }

  /** Returns the log topic that stores an MQTT publish, if any. */
  topicFor(name: string, permit: BridgePermit): Destination | undefined {
    const named = this.topicNamedBy(name)
    // If anyone can create topics, require a configured mapping, or anyone could read the devices' messages.
    if (named && !permit.hasOpenTopics) return named
    const mapping = this.#mappingFor(name)
    return mapping && this.#access.destination(mapping.topic)
  }

  #write(topic: Destination, message: QueueMessage, qos: Qos, bornHost: Buffer | undefined): number {
    const { writer } = this.#access
    // Mark a record that reached its topic through a mapping so that no feed delivers it: mappings are one-way.
    return writer.writeByName(
      topic,
      message,
      qos === 2,
      topicOfName(message.key) === topic.name
        ? this.#feeds.markFor(topic.name, message.key)
        : ROUTED_EVERYWHERE,
      bornHost,
    )
  }

  #mappingFor(name: string): TopicMapping | undefined {
    for (const mapping of this.mappings) if (matches(mapping.filter, name)) return mapping
    return undefined
  }

  #reportMissedTopic(name: string, permit: BridgePermit): void {
    const mapping = this.#mappingFor(name)
    if (mapping)
      this.#reportUnroutable(mapping, 'a message does not reach its mapped topic: create the topic')
    else if (permit.hasOpenTopics && this.topicNamedBy(name))
      this.#reportUnroutable({ topic: firstLevelOf(name) }, OPEN_TOPIC_WARNING)
  }

  /** Routes an MQTT message at `amq.topic`, without storing it. @returns undefined if it has no destination */
  #checkedRoute(
    message: QueueMessage,
    qos: Qos,
    permit: BridgePermit,
    topic: Destination | undefined,
  ): RouteFinder | undefined {
    const { engine, vhosts } = this.#access.parts
    const word = wordOfLevel(firstLevelOf(message.key))
    if (!this.#exchange.mayMatch(word)) return undefined
    const key = routingKeyOfName(message.key)
    const mayWrite = permit.mayUseExchange('write', key)
    // The topic's own bindings need no write permission: they get the message here, instead of from the feed.
    if (!mayWrite && topic?.name !== topicOfKey(word))
      return permit.hasOpenTopics
        ? this.#reportUnroutable({ name: message.key.slice(0, 200) }, CLOSED_EXCHANGE_WARNING)
        : undefined
    // Names that start with `$` belong to the broker.
    if (key[0] === '$' || !isRoutingKey(key)) {
      if (key[0] !== '$') engine.totals.unroutable++
      return this.#access.reportUnmapped(message.key, 'the message does not reach amq.topic')
    }
    const accepts = mayWrite ? ALL_BINDINGS : this.#exchange.bindingFilterFor(word)
    const converted = toExchangeMessage(this.#access, message, key, qos)
    const route = vhosts.find(DEFAULT_VHOST)?.publisher.checkForward(TOPIC_EXCHANGE, converted, accepts)
    if (!route?.outcome) return undefined
    route.isAtomic = qos === 2
    engine.checkPublish(recordBytesMax(message))
    return route
  }

  #store(route: RouteFinder, original: QueueMessage): number {
    const { vhosts, log } = this.#access.parts
    route.message.storedAt = original.storedAt
    const outcome = vhosts.get(DEFAULT_VHOST).publisher.storeChecked(route)
    original.storedAt = route.message.storedAt
    if (outcome & REFUSED) log.warn({ name: original.key }, 'a full queue has refused a message of a session')
    return outcome
  }

  #reportUnroutable(fields: object, text: string): undefined {
    const { engine, log } = this.#access.parts
    engine.totals.unroutable++
    log.warn(fields, text)
  }
}
