import { MqError } from '../../../../base/errors.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isShort } from '../../../amqp/model/formats/head-limits.ts'
import type { BindingFilter } from '../../../amqp/model/route-finder.ts'
import type { Actor, TopicRight } from '../../../amqp/model/types/clients.ts'
import { type Binding, DEFAULT_VHOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { REFUSED } from '../../../amqp/model/types/outcome.ts'
import { textOf } from '../../../amqp/model/types/table.ts'
import { HostError, invalidRequest } from '../../../amqp/model/types/vhost-error.ts'
import { type Route, recordBytesMax } from '../../../amqp/model/types/vhost-extension.ts'
import { routingKeyOfName } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import { toExchangeMessage } from '../records/conversions.ts'
import type { BridgeRights } from '../rights/bridge-rights.ts'
import { firstWordOf, type TopicAccess } from '../topics/topic-access.ts'
import { DefinitionKind } from '../types/bridge-parts.ts'
import type { Destination } from '../types/other-groups.ts'
import type { FeedConsumer, TopicFeeds } from './topic-feeds.ts'

/** A login takes memory that no budget counts. */
const BARRED_LOGINS_MAX = 1000

export function isTopicExchange(host: string, exchange: string): boolean {
  return exchange === TOPIC_EXCHANGE && host === DEFAULT_VHOST
}

/** Connects the default virtual host's `amq.topic` to topics. A routing key's first word names the topic. */
export class TopicExchange implements FeedConsumer {
  readonly #access: TopicAccess
  readonly #feeds: TopicFeeds
  readonly #rights: BridgeRights
  /** The number of bindings, by the first word of their binding key. */
  readonly #bindingCounts = new Map<string, number>()
  /** Bindings that get no topic messages: their user may not read the topic, or might not when it was made. */
  readonly #barredBindings: JournaledMap<true>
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
    return topic ? this.#access.writer.writeByKey(topic, route.plain, route.isAtomic, this.#access.mark) : 0
  }

  get hasBindings(): boolean {
    return this.#bindingCounts.size > 0
  }

  /** A quick pre-check: false if no binding can match a routing key with this first word. */
  mayMatch(word: string): boolean {
    return this.#bindingCounts.has(word) || this.#bindingCounts.has('#') || this.#bindingCounts.has('*')
  }

  subscribesTo(topic: string): boolean {
    return this.#bindingCounts.has(topic)
  }

  onTopicMessage(given: QueueMessage, topic: string): void {
    const { vhosts, log } = this.#access.parts
    const isOfSession = given.format === SESSION_FORMAT
    const message = isOfSession
      ? toExchangeMessage(vhosts.formats, given, routingKeyOfName(given.key), 1)
      : given
    if (isOfSession && !isShort(message.key)) return
    const outcome =
      vhosts.find(DEFAULT_VHOST)?.publisher.forward(TOPIC_EXCHANGE, message, this.bindingFilterFor(topic)) ??
      0
    if (outcome & REFUSED) log.warn({ topic }, 'a full queue has refused a message of a topic')
  }

  bindingFilterFor(topic: string): BindingFilter {
    return (binding) => {
      if (firstWordOf(binding.key) !== topic) return false
      if (!this.isBarred(binding)) return true
      const login = this.#barredLogins.get(bindingIdOf(binding))
      if (login) this.#rights.missingGrants.count(login, topic, 'Sub')
      return false
    }
  }

  prepareBinding({ key }: Binding): Promise<void> | undefined {
    const topic = this.#topicOf(key)
    const { spread } = this.#access
    if (!topic || !spread) return spread?.prepare(firstWordOf(key))
    return Promise.all([spread.lookUp(topic.name), spread.prepare(topic.name)]).then(() =>
      this.#access.others?.beforeBinding(topic.name),
    )
  }

  /** Checks a new binding's permission and prepares its topic's feed. Add the binding right after this call. */
  admitBinding(binding: Binding, actor: Actor): void {
    const { mappings, settings, vhosts } = this.#access.parts
    const [name, topic] = [firstWordOf(binding.key), this.#topicOf(binding.key)]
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
    this.#unbar(bindingIdOf(binding))
    if (topic) this.#feeds.prepare(name)
  }

  isBarred(binding: Binding): boolean {
    return this.#barredBindings.all.size > 0 && this.#barredBindings.all.has(bindingIdOf(binding))
  }

  /** Lets a barred binding get its topic's records from now on, if a client with the permission repeats it. */
  unbarIfPermitted(binding: Binding, actor: Actor): void {
    if (this.isBarred(binding) && actor.login?.topicPermission(firstWordOf(binding.key), 'Sub') === 'allowed')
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
    this.#feeds.update(name)
  }

  serving(): void {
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
    this.#bindingCounts.clear()
    this.#barredLogins.clear()
  }

  #bar(binding: Binding, { login }: Actor): void {
    this.#barredBindings.set(bindingIdOf(binding), true)
    if (login && this.#barredLogins.size < BARRED_LOGINS_MAX)
      this.#barredLogins.set(bindingIdOf(binding), login)
  }

  #unbar(id: string): void {
    this.#barredBindings.delete(id)
    this.#barredLogins.delete(id)
  }

  #topicOf(key: string): Destination | undefined {
    return this.#access.destination(firstWordOf(key))
  }
}

function bindingIdOf({ arguments: table, destination, key, kind }: Binding): string {
  return textOf([kind, destination, key, table])
}
