import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isShort } from '../../../amqp/model/formats/host-head.ts'
import type { BindingFilter, RouteFinder } from '../../../amqp/model/route-finder.ts'
import { DEFAULT_HOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { type Route, recordBytesMax } from '../../../amqp/model/types/host-extension.ts'
import { DEMAND_SHIFT, NEEDS_SYNC, REFUSED, ROUTED } from '../../../amqp/model/types/outcome.ts'
import type { Crossing, Sender } from '../../../mqtt/model/types/crossing.ts'
import { type ForeignPermit, keyOfName, nameOfKey, type Origin } from '../../../mqtt/model/types/foreign.ts'
import { firstLevelOf, matches, SESSION_FORMAT, withoutShare } from '../../../mqtt/model/types/names.ts'
import type { Qos } from '../../../mqtt/model/types/options.ts'
import type { TopicMapping } from '../../../mqtt/model/types/topic-mappings.ts'
import type { TopicExchange } from '../feeds/topic-exchange.ts'
import type { Audience, TopicFeeds } from '../feeds/topic-feeds.ts'
import { forExchange, forSessions } from '../records/conversions.ts'
import { ROUTED_EVERYWHERE } from '../records/message-origin.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Destination } from '../types/other-groups.ts'

/** A producer of another protocol can repeat a message. */
const FOREIGN_QOS = 1

const OPEN_TOPIC =
  'a message does not reach its topic: MQTT has users or an ACL, but anyone can read topics. Add the topic to mqttTopicMappings, or enable authentication'
const CLOSED_EXCHANGE =
  'a message does not reach amq.topic: MQTT has users or an ACL. Give AMQP users too, and grant write to the client or to mqttTopicUser'

const ALL_BINDINGS: BindingFilter = () => true

/** Connects sessions with `amq.topic` and with topics (docs/mqtt/topics.md). */
export class SessionBridge implements Crossing, Audience {
  mappings: readonly TopicMapping[] = []
  readonly #access: TopicAccess
  readonly #feeds: TopicFeeds
  readonly #exchange: TopicExchange

  constructor(access: TopicAccess, feeds: TopicFeeds, exchange: TopicExchange) {
    this.#access = access
    this.#feeds = feeds
    this.#exchange = exchange
  }

  published(message: QueueMessage, qos: Qos, { permit }: Sender): number {
    const topic = this.topicFor(message.key, permit)
    if (topic) {
      if (!permit.mayUseTopic(topic.name, 'Pub'))
        throw new MqError('noPermission', `the client has no Pub permission for topic ${topic.name}`)
      this.#access.writer.check(topic, message)
    } else this.#noteMissedTopic(message.key, permit)
    const route = this.#exchange.hasBindings ? this.#checkedRoute(message, qos, permit, topic) : undefined
    const outcome = topic ? ROUTED | (this.#write(topic, message, qos) << DEMAND_SHIFT) : 0
    return route ? outcome | this.#store(route, message) : outcome
  }

  repeated(name: string, { permit }: Sender): number {
    const topic = this.topicFor(name, permit)
    if (topic) return this.#access.writer.demandAgain(topic) << DEMAND_SHIFT
    return this.#exchange.hasBindings ? NEEDS_SYNC : 0
  }

  /** Call this before the first of these filters is added. @throws MqError busy */
  prepareFilters(filters: readonly string[]): void {
    const { spread } = this.#access
    const levels = new Set(filters.map((filter) => firstLevelOf(withoutShare(filter))))
    const waits = [...levels].filter((level) => level !== '#' && level !== '+' && spread?.prepare(level))
    if (waits.length > 0) throw new MqError('busy', 'the brokers of a topic are being looked up. Try again')
  }

  admitFilter(filter: string, permit: ForeignPermit): boolean {
    const level = firstLevelOf(filter)
    if (this.#access.spread?.isPartlyRead(level) && permit.mayUseTopic(level, 'Sub')) {
      this.#access.spread.refuse(level)
      return false
    }
    const name = this.topicNamedBy(filter)?.name
    if (name === undefined) return true
    if (!permit.mayUseTopic(name, 'Sub')) return false
    this.#feeds.prepare(name)
    return true
  }

  filtersChanged(firstLevel: string): void {
    this.#feeds.update(firstLevel)
  }

  wants(topic: string): boolean {
    return this.#access.parts.sessions.hasFilters(topic)
  }

  take(message: QueueMessage, _topic: string, isOriginal: boolean): void {
    if (message.format === SESSION_FORMAT) this.#access.parts.sessions.deliver(message, FOREIGN_QOS, true)
    else if (isOriginal) this.#deliver(message, nameOfKey(message.key), 'both', true)
    // both dots and slashes separate the levels of a tag
    else this.#deliver(message, nameOfKey(message.key.replaceAll('/', '.')), 'topic', true)
  }

  /** Whether a subscriber may read a message of the exchange. Others must not keep it from being returned. */
  claims({ key }: QueueMessage): boolean {
    const { sessions } = this.#access.parts
    if (sessions.counts.subscriptions === 0 || !isCrossing(key)) return false
    return sessions.hasPermitted(nameOfKey(key), (permit) => permit.mayUseExchange('read', key))
  }

  /** For a message that sessions or a topic have claimed. */
  deliver(route: Route): void {
    const message = route.plain
    if (this.#access.parts.sessions.counts.subscriptions > 0)
      this.#deliver(message, nameOfKey(message.key), this.#exchange.topicFor(route) ? 'both' : 'exchange')
  }

  #deliver(message: QueueMessage, name: string, origin: Origin, isLiteral = false): void {
    const { hosts, sessions } = this.#access.parts
    if (sessions.hasMatch(name, isLiteral))
      sessions.deliver(forSessions(hosts.formats, message, name, origin), FOREIGN_QOS, isLiteral)
  }

  topicNamedBy(nameOrFilter: string): Destination | undefined {
    return this.#access.destination(firstLevelOf(nameOrFilter))
  }

  /** The topic that gets a publish. */
  topicFor(name: string, permit: ForeignPermit): Destination | undefined {
    const named = this.topicNamedBy(name)
    // otherwise anyone could create a topic to read the messages of devices
    if (named && !permit.hasOpenTopics) return named
    const mapping = this.#mappingFor(name)
    return mapping && this.#access.destination(mapping.topic)
  }

  #write(topic: Destination, message: QueueMessage, qos: Qos): number {
    const { mark, writer } = this.#access
    // a mapping works in one direction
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

  #noteMissedTopic(name: string, permit: ForeignPermit): void {
    const mapping = this.#mappingFor(name)
    if (mapping) this.#missed(mapping, 'a message does not reach its mapped topic: create the topic')
    else if (permit.hasOpenTopics && this.topicNamedBy(name))
      this.#missed({ topic: firstLevelOf(name) }, OPEN_TOPIC)
  }

  /** @returns undefined if the exchange has no destination for it */
  #checkedRoute(
    message: QueueMessage,
    qos: Qos,
    permit: ForeignPermit,
    topic: Destination | undefined,
  ): RouteFinder | undefined {
    const { engine, hosts } = this.#access.parts
    const word = firstLevelOf(message.key).replaceAll('.', '/')
    if (!isCrossing(message.key) || !this.#exchange.mayMatch(word)) return undefined
    const key = keyOfName(message.key)
    const mayWrite = permit.mayUseExchange('write', key)
    // the feed leaves the record out, so its subscribers get it here
    if (!mayWrite && topic?.name !== word)
      return permit.hasOpenTopics
        ? this.#missed({ name: message.key.slice(0, 200) }, CLOSED_EXCHANGE)
        : undefined
    if (!isShort(key))
      return this.#missed({}, 'a message does not reach amq.topic: its name is too long for a key')
    const accepts = mayWrite ? ALL_BINDINGS : this.#exchange.subscribersOf(word)
    const converted = forExchange(hosts.formats, message, key, qos)
    const route = hosts.find(DEFAULT_HOST)?.publisher.checkForward(TOPIC_EXCHANGE, converted, accepts)
    if (!route?.outcome) return undefined
    route.isAtomic = qos === 2
    engine.checkPublish(recordBytesMax(message))
    return route
  }

  #store(route: RouteFinder, original: QueueMessage): number {
    const { hosts, log } = this.#access.parts
    route.message.storedAt = original.storedAt
    const outcome = hosts.get(DEFAULT_HOST).publisher.storeChecked(route)
    original.storedAt = route.message.storedAt
    if (outcome & REFUSED) log.warn({ name: original.key }, 'a full queue has refused a message of a session')
    return outcome
  }

  #missed(fields: object, text: string): undefined {
    const { engine, log } = this.#access.parts
    engine.totals.unroutable++
    log.warn(fields, text)
  }
}

/** Names with `$` belong to the broker. */
function isCrossing(nameOrKey: string): boolean {
  return nameOrKey !== '' && nameOrKey[0] !== '$'
}
