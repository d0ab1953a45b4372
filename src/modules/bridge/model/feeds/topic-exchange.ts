import { MqError } from '../../../../base/errors.ts'
import { DefinedMap } from '../../../../broker/queues/defined-map.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { isShort } from '../../../amqp/model/formats/host-head.ts'
import type { BindingFilter } from '../../../amqp/model/route-finder.ts'
import type { Actor } from '../../../amqp/model/types/clients.ts'
import { type Binding, DEFAULT_HOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { unmet } from '../../../amqp/model/types/host-error.ts'
import { type Route, recordBytesMax } from '../../../amqp/model/types/host-extension.ts'
import { REFUSED } from '../../../amqp/model/types/outcome.ts'
import { textOf } from '../../../amqp/model/types/table.ts'
import { keyOfName } from '../../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../../mqtt/model/types/names.ts'
import { forExchange } from '../records/conversions.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { DefinitionKind } from '../types/bridge-parts.ts'
import type { Destination } from '../types/other-groups.ts'
import type { Audience, TopicFeeds } from './topic-feeds.ts'

export function isTopicExchange(host: string, exchange: string): boolean {
  return exchange === TOPIC_EXCHANGE && host === DEFAULT_HOST
}

/** Connects `amq.topic` of the default host with the topics that the first words of its keys name. */
export class TopicExchange implements Audience {
  readonly #access: TopicAccess
  readonly #feeds: TopicFeeds
  /** The number of bindings, by their first word. */
  readonly #counts = new Map<string, number>()
  /** Bindings that were made before their topic, by a user who may not read it. */
  readonly #barred: DefinedMap<true>

  constructor(access: TopicAccess, feeds: TopicFeeds) {
    this.#access = access
    this.#feeds = feeds
    this.#barred = new DefinedMap(access.parts.engine, DefinitionKind.BARRED_BINDING)
  }

  /** The topic that gets a message which has reached the exchange. */
  topicFor(route: Route): Destination | undefined {
    const topic = this.#topicOf(route.message.key)
    if (!topic || route.hasPublisher) return topic
    if (this.#access.parts.settings.hasUsers && !route.wasPermitted) return undefined
    // nobody would get the refusal
    return this.#access.writer.refusalOf(topic, route.plain) ? undefined : topic
  }

  /** For a message that a topic or sessions get. */
  check(route: Route, actor: Actor): void {
    const topic = this.topicFor(route)
    if (topic) {
      actor.checkTopic(topic.name, 'Pub')
      this.#access.writer.check(topic, route.plain)
    } else this.#access.parts.engine.checkPublish(recordBytesMax(route.plain))
  }

  /** @returns as `RecordWriter.write` */
  store(route: Route): number {
    const topic = this.topicFor(route)
    return topic ? this.#access.writer.writeByKey(topic, route.plain, route.isAtomic, this.#access.mark) : 0
  }

  get hasBindings(): boolean {
    return this.#counts.size > 0
  }

  /** False if no binding matches a key with this first word. */
  mayMatch(word: string): boolean {
    return this.#counts.has(word) || this.#counts.has('#') || this.#counts.has('*')
  }

  wants(topic: string): boolean {
    return this.#counts.has(topic)
  }

  take(given: QueueMessage, topic: string): void {
    const { hosts, log } = this.#access.parts
    const isOfSession = given.format === SESSION_FORMAT
    const message = isOfSession ? forExchange(hosts.formats, given, keyOfName(given.key), 1) : given
    if (isOfSession && !isShort(message.key)) return
    const outcome =
      hosts.find(DEFAULT_HOST)?.publisher.forward(TOPIC_EXCHANGE, message, this.subscribersOf(topic)) ?? 0
    if (outcome & REFUSED) log.warn({ topic }, 'a full queue has refused a message of a topic')
  }

  subscribersOf(topic: string): BindingFilter {
    const barred = this.#barred.all
    return (binding) =>
      firstWordOf(binding.key) === topic && (barred.size === 0 || !barred.has(keyOf(binding)))
  }

  prepareBinding({ key }: Binding): Promise<void> | undefined {
    const topic = this.#topicOf(key)
    const { spread } = this.#access
    if (!topic || !spread) return spread?.prepare(firstWordOf(key))
    return Promise.all([spread.lookUp(topic.name), spread.prepare(topic.name)]).then(() =>
      this.#access.others?.beforeBinding(topic.name),
    )
  }

  /** The binding must be added right after this. */
  admitBinding(binding: Binding, actor: Actor): void {
    const { mappings, settings } = this.#access.parts
    const [name, topic] = [firstWordOf(binding.key), this.#topicOf(binding.key)]
    if (name === '*' || name === '#') return
    try {
      actor.checkTopic(name, 'Sub')
      this.#barred.delete(keyOf(binding))
    } catch (error) {
      if (topic || !(error instanceof MqError) || error.kind !== 'noPermission') throw error
      this.#barred.set(keyOf(binding), true)
      return
    }
    const { spread } = this.#access
    if (spread?.isPartlyRead(name)) throw unmet(spread.refuse(name))
    if (!topic) return
    const reached = [settings.brokerName, ...(this.#access.others?.groupsOf(name) ?? [])]
    if (mappings.get(name) || spread?.groupsOf(name).some((group) => !reached.includes(group)))
      throw unmet(
        `topic ${name} is static or has queues on other brokers. To bind it, it must be on ${settings.brokerName} alone, or on the groups of its catalogue`,
      )
    this.#feeds.prepare(name)
  }

  bindingChanged(binding: Binding, isAdded: boolean): void {
    const name = firstWordOf(binding.key)
    const count = (this.#counts.get(name) ?? 0) + (isAdded ? 1 : -1)
    if (count > 0) this.#counts.set(name, count)
    else this.#counts.delete(name)
    if (!this.#access.parts.engine.isServing) return
    // the client may have created the queue and the binding again
    if (
      !isAdded &&
      this.#barred.all.size > 0 &&
      !this.#access.parts.hosts.find(DEFAULT_HOST)?.bindings.has(binding)
    )
      this.#barred.delete(keyOf(binding))
    this.#feeds.update(name)
  }

  serving(): void {
    if (this.#barred.all.size === 0) return
    // the takeover has deleted the bindings of temporary queues
    const kept = new Set(
      Array.from(this.#access.parts.hosts.find(DEFAULT_HOST)?.bindings.from(TOPIC_EXCHANGE) ?? [], keyOf),
    )
    for (const key of this.#barred.all.keys()) if (!kept.has(key)) this.#barred.delete(key)
  }

  reset(): void {
    this.#counts.clear()
  }

  #topicOf(key: string): Destination | undefined {
    return this.#access.destination(firstWordOf(key))
  }
}

function firstWordOf(key: string): string {
  const end = key.indexOf('.')
  return end < 0 ? key : key.slice(0, end)
}

function keyOf({ arguments: table, destination, key, kind }: Binding): string {
  return textOf([kind, destination, key, table])
}
