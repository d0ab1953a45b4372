import type { Policies } from '../../../../auth/policy.ts'
import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isShort } from '../../../amqp/model/formats/head-limits.ts'
import type { BindingFilter, RouteFinder } from '../../../amqp/model/route-finder.ts'
import { DEFAULT_VHOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { DEMAND_SHIFT, NEEDS_SYNC, REFUSED, ROUTED } from '../../../amqp/model/types/outcome.ts'
import { type Route, recordBytesMax } from '../../../amqp/model/types/vhost-extension.ts'
import {
  type BridgePermit,
  nameOfRoutingKey,
  type Origin,
  routingKeyOfName,
} from '../../../mqtt/model/types/foreign.ts'
import { firstLevelOf, matches, SESSION_FORMAT, withoutSharePrefix } from '../../../mqtt/model/types/names.ts'
import type { Qos } from '../../../mqtt/model/types/options.ts'
import type { ProtocolBridge, Sender } from '../../../mqtt/model/types/protocol-bridge.ts'
import type { TopicMapping } from '../../../mqtt/model/types/topic-mappings.ts'
import type { TopicExchange } from '../feeds/topic-exchange.ts'
import type { FeedConsumer, TopicFeeds } from '../feeds/topic-feeds.ts'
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

const ALL_BINDINGS: BindingFilter = () => true

/** Connects MQTT sessions with the `amq.topic` exchange and with log topics (docs/mqtt/topics.md). */
export class SessionBridge implements ProtocolBridge, FeedConsumer {
  mappings: readonly TopicMapping[] = []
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

  onPublish(message: QueueMessage, qos: Qos, { permit }: Sender): number {
    const named = this.topicFor(message.key, permit)
    const topic = named && !this.bypasses(permit, named.name, 'Pub') ? named : undefined
    if (topic) {
      if (!permit.mayUseTopic(topic.name, 'Pub'))
        throw new MqError('noPermission', `the client has no Pub permission for topic ${topic.name}`)
      this.#access.writer.check(topic, message)
    } else if (named) this.#rights.missingGrants.count(permit, named.name, 'Pub')
    else this.#reportMissedTopic(message.key, permit)
    const route = this.#exchange.hasBindings ? this.#checkedRoute(message, qos, permit, topic) : undefined
    const outcome = topic ? ROUTED | (this.#write(topic, message, qos) << DEMAND_SHIFT) : 0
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
    const levels = new Set(filters.map((filter) => firstLevelOf(withoutSharePrefix(filter))))
    const waits = [...levels].filter((level) => level !== '#' && level !== '+' && spread?.prepare(level))
    if (waits.length > 0) throw new MqError('busy', 'the brokers of a topic are being looked up. Try again')
  }

  admitFilter(filter: string, permit: BridgePermit): boolean {
    const level = firstLevelOf(filter)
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
    const topic = firstLevelOf(name)
    if (!permit.hasOpenTopics && permit.topicPermission(topic, 'Sub') === 'missing')
      this.#rights.missingGrants.count(permit, topic, 'Sub')
  }

  isTopicDenied(policies: Policies, name: string, ip: string): boolean {
    return this.#rights.isTopicDenied(policies, firstLevelOf(name), ip)
  }

  filtersChanged(firstLevel: string): void {
    this.#feeds.update(firstLevel)
  }

  subscribesTo(topic: string): boolean {
    return this.#access.parts.sessions.hasFilters(topic)
  }

  onTopicMessage(message: QueueMessage, _topic: string, isOriginal: boolean): void {
    if (message.format === SESSION_FORMAT) this.#access.parts.sessions.deliver(message, BRIDGED_QOS, true)
    else if (isOriginal) this.#deliver(message, nameOfRoutingKey(message.key), 'both', true)
    // In a tag, both dots and slashes separate MQTT topic levels.
    else this.#deliver(message, nameOfRoutingKey(message.key.replaceAll('/', '.')), 'topic', true)
  }

  /** Whether an MQTT subscriber matches and may read an `amq.topic` message. Only then does it count as routed. */
  hasPermittedSubscriber({ key }: QueueMessage): boolean {
    const { sessions } = this.#access.parts
    if (sessions.counts.subscriptions === 0 || !isBridgeable(key)) return false
    return sessions.hasSubscriberWithPermit(nameOfRoutingKey(key), (permit) =>
      permit.mayUseExchange('read', key),
    )
  }

  /** Delivers an `amq.topic` message to MQTT sessions. Call it only if sessions or a topic have claimed it. */
  deliver(route: Route): void {
    const message = route.plain
    if (this.#access.parts.sessions.counts.subscriptions > 0)
      this.#deliver(
        message,
        nameOfRoutingKey(message.key),
        this.#exchange.topicFor(route) ? 'both' : 'exchange',
      )
  }

  #deliver(message: QueueMessage, name: string, origin: Origin, isLiteral = false): void {
    const { vhosts, sessions } = this.#access.parts
    if (sessions.hasMatch(name, isLiteral))
      sessions.deliver(toMqttMessage(vhosts.formats, message, name, origin), BRIDGED_QOS, isLiteral)
  }

  topicNamedBy(nameOrFilter: string): Destination | undefined {
    return this.#access.destination(firstLevelOf(nameOrFilter))
  }

  /** Returns the log topic that stores an MQTT publish, if any. */
  topicFor(name: string, permit: BridgePermit): Destination | undefined {
    const named = this.topicNamedBy(name)
    // If anyone can create topics, require a configured mapping, or anyone could read the devices' messages.
    if (named && !permit.hasOpenTopics) return named
    const mapping = this.#mappingFor(name)
    return mapping && this.#access.destination(mapping.topic)
  }

  #write(topic: Destination, message: QueueMessage, qos: Qos): number {
    const { mark, writer } = this.#access
    // Mark a record that reached its topic through a mapping so that no feed delivers it: mappings are one-way.
    return writer.writeByName(
      topic,
      message,
      qos === 2,
      firstLevelOf(message.key) === topic.name ? mark : ROUTED_EVERYWHERE,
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
    const word = firstLevelOf(message.key).replaceAll('.', '/')
    if (!isBridgeable(message.key) || !this.#exchange.mayMatch(word)) return undefined
    const key = routingKeyOfName(message.key)
    const mayWrite = permit.mayUseExchange('write', key)
    // The topic's own bindings need no write permission: they get the message here, instead of from the feed.
    if (!mayWrite && topic?.name !== word)
      return permit.hasOpenTopics
        ? this.#reportUnroutable({ name: message.key.slice(0, 200) }, CLOSED_EXCHANGE_WARNING)
        : undefined
    if (!isShort(key))
      return this.#reportUnroutable({}, 'a message does not reach amq.topic: its name is too long for a key')
    const accepts = mayWrite ? ALL_BINDINGS : this.#exchange.bindingFilterFor(word)
    const converted = toExchangeMessage(vhosts.formats, message, key, qos)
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

/** Whether a message can pass between MQTT and `amq.topic`. Names that start with `$` belong to the broker. */
function isBridgeable(nameOrKey: string): boolean {
  return nameOrKey !== '' && nameOrKey[0] !== '$'
}
