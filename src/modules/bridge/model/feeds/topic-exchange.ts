import { MqError } from '../../../../base/errors.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import { firstWordOf, topicOfKey, wordOfLevel } from '../../../../protocol/model/topic-spellings.ts'
import { isShort } from '../../../amqp/model/formats/head-limits.ts'
import { topicKeyIn } from '../../../amqp/model/jms-message/reply-address.ts'
import type { BindingFilter } from '../../../amqp/model/route-finder.ts'
import type { Actor, TopicRight } from '../../../amqp/model/types/clients.ts'
import { type Binding, DEFAULT_VHOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { REFUSED } from '../../../amqp/model/types/outcome.ts'
import { textOf } from '../../../amqp/model/types/table.ts'
import { HostError, invalidRequest } from '../../../amqp/model/types/vhost-error.ts'
import { type Route, recordBytesMax } from '../../../amqp/model/types/vhost-extension.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import { toExchangeMessage } from '../records/conversions.ts'
import type { BridgeRights } from '../rights/bridge-rights.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { DefinitionKind } from '../types/bridge-parts.ts'
import type { Destination } from '../types/other-groups.ts'
import type { FedMessage, FeedConsumer, TopicFeeds } from './topic-feeds.ts'

/** A login takes memory that no budget counts. */
const BARRED_LOGINS_MAX = 1000

export function isTopicExchange(host: string, exchange: string): boolean {
  return exchange === TOPIC_EXCHANGE && host === DEFAULT_VHOST
}

/** Whether a client can get a key, and publish under it. One in the form of a reply address would lead elsewhere. */
export function isRoutingKey(key: string | undefined): key is string {
  return isShort(key) && topicKeyIn(key) === undefined
}

/** Connects the default virtual host's `amq.topic` to topics. A routing key's first word names the topic. */
export class TopicExchange implements FeedConsumer {
  readonly #access: TopicAccess
  readonly #feeds: TopicFeeds
  readonly #rights: BridgeRights
  /** The number of bindings, by the first word of their binding key. */
  readonly #bindingCounts = new Map<string, number>()
  /**
   * True for bindings that get no topic messages: their user may not read the topic, or might not when it was made.
   * False for checked bindings with slashes in their first word, which 0.12.0 has checked under another name. That
   * release takes any entry as a bar, and feeds no such binding anyway.
   */
  readonly #barredBindings: JournaledMap<boolean>
  /** False if no entry of `#barredBindings` is true. It saves building a binding's id for each message. */
  #mayHaveBars = true
  /** Who has made each barred binding since the start, for the report of missing grants. */
  readonly #barredLogins = new Map<string, TopicRight>()

  constructor(access: TopicAccess, feeds: TopicFeeds, rights: BridgeRights) {
    this.#rights = rights
    this.#access = access
    this.#feeds = feeds
    this.#barredBindings = new JournaledMap(access.parts.engine, DefinitionKind.BARRED_BINDING)
  }

  /** Returns the topic that stores a message published to `amq.topic`, if any. */
  topicFor(route: Route): Destination | undefined {
    const topic = this.#topicOf(route.message.key)
    if (!topic || route.bypassesTopic) return undefined
    if (route.hasPublisher) return topic
    if (this.#access.parts.settings.hasUsers && !route.wasPermitted) return undefined
    // There is no publisher to report a refusal to, so skip a topic that would refuse the message.
    return this.#access.writer.refusalOf(topic, route.plain) ? undefined : topic
  }

  /** Lets a message go on without its topic if its publisher lacks the grant, and counts that. */
  decideBypass(route: Route): void {
    const { login, message } = route
    const topic = login && !route.bypassesTopic ? this.#topicOf(message.key) : undefined
    if (!login || !topic || !this.#rights.bypasses(login, topic.name, 'Pub')) return
    route.bypassesTopic = true
    this.#rights.missingGrants.count(login, topic.name, 'Pub')
  }

  /** Checks that a message can be stored. Call it only if a topic or an MQTT session gets the message. */
  check(route: Route, actor: Actor): void {
    const { login } = actor
    const { key } = route.message
    if (login && this.#rights.denialTestFor(login, 'write')?.(key))
      throw new HostError(
        'accessRefused',
        `write access to topic '${key}' of MQTT refused for user '${login.name}'`,
      )
    const topic = this.topicFor(route)
    if (topic) {
      actor.checkTopic(topic.name, 'Pub')
      this.#access.writer.check(topic, route.plain)
    } else this.#access.parts.engine.checkPublish(recordBytesMax(route.plain))
  }

  /** Stores the message in its topic, if any. @returns the bit for the topic's durability requirement, or 0 */
  store(route: Route): number {
    const topic = this.topicFor(route)
    if (!topic) return 0
    const mark = this.#feeds.markFor(topic.name, route.message.key)
    return this.#access.writer.writeByKey(topic, route.plain, route.isAtomic, mark)
  }

  get hasBindings(): boolean {
    return this.#bindingCounts.size > 0
  }

  /** A quick pre-check: false if no binding can match a routing key with this first word. */
  mayMatch(word: string): boolean {
    return this.#bindingCounts.has(word) || this.#bindingCounts.has('#') || this.#bindingCounts.has('*')
  }

  subscribesTo(level: string): boolean {
    return this.#bindingCounts.has(wordOfLevel(level))
  }

  onTopicMessage({ hasMqttName, key, level, message: given }: FedMessage): void {
    const { vhosts, log } = this.#access.parts
    if (!this.subscribesTo(level)) return
    const word = wordOfLevel(level)
    const isExact = isRoutingKey(key)
    // Under a shorter key, the message would escape a Deny for its MQTT name.
    if (!isExact && hasMqttName) {
      this.#access.parts.engine.totals.unroutable++
      this.#access.reportUnmapped(key ?? word, 'the message does not reach amq.topic')
      return
    }
    if (!isExact)
      this.#access.reportUnmapped(key ?? word, 'only bindings for its whole topic get the message')
    const message = given.format === SESSION_FORMAT ? toExchangeMessage(this.#access, given, word, 1) : given
    message.key = isExact ? key : word
    const accepts = this.bindingFilterFor(word, isExact)
    const outcome = vhosts.find(DEFAULT_VHOST)?.publisher.forward(TOPIC_EXCHANGE, message, accepts) ?? 0
    if (outcome & REFUSED) log.warn({ topic: level }, 'a full queue has refused a message of a topic')
  }

  /**
   * Accepts the bindings that subscribe to a topic under this first word.
   * @param isExact false for a message that has the topic as its key only because its own name is no routing key
   */
  bindingFilterFor(word: string, isExact = true): BindingFilter {
    return (binding) => {
      if (isExact ? firstWordOf(binding.key) !== word : binding.key !== `${word}.#`) return false
      if (!this.isBarred(binding)) return true
      const login = this.#barredLogins.get(bindingIdOf(binding))
      if (login) this.#rights.missingGrants.count(login, topicOfKey(word), 'Sub')
      return false
    }
  }

  prepareBinding({ key }: Binding): Promise<void> | undefined {
    const topic = this.#topicOf(key)
    const { spread } = this.#access
    if (!topic || !spread) return spread?.prepare(topicOfKey(key))
    return Promise.all([spread.lookUp(topic.name), spread.prepare(topic.name)]).then(() =>
      this.#access.others?.beforeBinding(topic.name),
    )
  }

  /** Checks a new binding's permission and prepares its topic's feed. Add the binding right after this call. */
  admitBinding(binding: Binding, actor: Actor): void {
    const { mappings, settings, vhosts } = this.#access.parts
    const [name, topic] = [topicOfKey(binding.key), this.#topicOf(binding.key)]
    if (name === '*' || name === '#') return
    // An existing binding must keep its records, and this client must not join those who read them.
    const hasRecords = !this.isBarred(binding) && vhosts.find(DEFAULT_VHOST)?.bindings.has(binding)
    if (topic && !hasRecords && actor.login && this.#rights.bypasses(actor.login, name, 'Sub')) {
      this.#bar(binding, actor)
      this.#feeds.prepare(name)
      return
    }
    try {
      actor.checkTopic(name, 'Sub')
    } catch (error) {
      if (topic || !(error instanceof MqError) || error.kind !== 'noPermission') throw error
      this.#bar(binding, actor)
      return
    }
    const { spread } = this.#access
    if (spread?.isPartlyRead(name)) throw invalidRequest(spread.refuse(name))
    const reached = [settings.brokerName, ...(this.#access.others?.groupsOf(name) ?? [])]
    if (topic && (mappings.get(name) || spread?.groupsOf(name).some((group) => !reached.includes(group))))
      throw invalidRequest(
        `topic ${name} is static or has queues on other brokers. To bind it, it must be on ${settings.brokerName} alone, or on the groups of its catalogue`,
      )
    this.#permit(binding)
    if (topic) this.#feeds.prepare(name)
  }

  isBarred(binding: Binding): boolean {
    const { all } = this.#barredBindings
    const needsEntry = this.#access.parts.settings.hasUsers === true && isRespelled(binding)
    if (all.size === 0 || !(needsEntry || this.#mayHaveBars)) return needsEntry
    return all.get(bindingIdOf(binding)) ?? needsEntry
  }

  /** Lets a barred binding get its topic's records from now on, if a client with the permission repeats it. */
  unbarIfPermitted(binding: Binding, actor: Actor): void {
    if (this.isBarred(binding) && actor.login?.topicPermission(topicOfKey(binding.key), 'Sub') === 'allowed')
      this.admitBinding(binding, actor)
  }

  bindingChanged(binding: Binding, isAdded: boolean): void {
    const name = firstWordOf(binding.key)
    const count = (this.#bindingCounts.get(name) ?? 0) + (isAdded ? 1 : -1)
    if (count > 0) this.#bindingCounts.set(name, count)
    else this.#bindingCounts.delete(name)
    if (!this.#access.parts.engine.isServing) return
    // Keep a removed binding barred from its topic if the client has already created it again.
    if (
      !isAdded &&
      this.#barredBindings.all.size > 0 &&
      !this.#access.parts.vhosts.find(DEFAULT_VHOST)?.bindings.has(binding)
    )
      this.#unbar(bindingIdOf(binding))
    this.#feeds.update(topicOfKey(name))
  }

  serving(): void {
    this.#mayHaveBars = [...this.#barredBindings.all.values()].includes(true)
    if (this.#barredBindings.all.size === 0) return
    // The takeover has deleted the bindings of temporary queues, so drop their entries.
    const kept = new Set(
      Array.from(
        this.#access.parts.vhosts.find(DEFAULT_VHOST)?.bindings.from(TOPIC_EXCHANGE) ?? [],
        bindingIdOf,
      ),
    )
    for (const key of this.#barredBindings.all.keys()) if (!kept.has(key)) this.#unbar(key)
  }

  reset(): void {
    this.#mayHaveBars = true
    this.#bindingCounts.clear()
    this.#barredLogins.clear()
  }

  #bar(binding: Binding, { login }: Actor): void {
    this.#mayHaveBars = true
    this.#barredBindings.set(bindingIdOf(binding), true)
    if (login && this.#barredLogins.size < BARRED_LOGINS_MAX)
      this.#barredLogins.set(bindingIdOf(binding), login)
  }

  #permit(binding: Binding): void {
    this.#unbar(bindingIdOf(binding))
    if (isRespelled(binding)) this.#barredBindings.set(bindingIdOf(binding), false)
  }

  #unbar(id: string): void {
    this.#barredBindings.delete(id)
    this.#barredLogins.delete(id)
  }

  #topicOf(key: string): Destination | undefined {
    return this.#access.destination(topicOfKey(key))
  }
}

/** Whether a binding names a topic by its Kafka name, with slashes for the dots. */
function isRespelled({ key }: Binding): boolean {
  return key.includes('/') && topicOfKey(key) !== firstWordOf(key)
}

function bindingIdOf({ arguments: table, destination, key, kind }: Binding): string {
  return textOf([kind, destination, key, table])
}
