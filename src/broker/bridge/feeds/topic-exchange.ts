import { MqError } from '../../../base/errors.ts'
import { groupOfTopic, PUBLIC_STREAM_PREFIX } from '../../../protocol/model/names.ts'
import type { Actor } from '../../exchanges/model/clients.ts'
import { type Binding, DEFAULT_HOST } from '../../exchanges/model/definitions.ts'
import { unmet } from '../../exchanges/model/host-error.ts'
import type { Route } from '../../exchanges/model/host-extension.ts'
import { REFUSED } from '../../exchanges/model/outcome.ts'
import { textOf } from '../../exchanges/model/table.ts'
import type { Topic } from '../../metadata/topic-table.ts'
import type { QueueMessage } from '../../queues/model/queue-message.ts'
import { DefinitionKind, type TopicSpread } from '../model/bridge-parts.ts'
import { DefinedMap } from '../model/defined-map.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Feeds } from './feeds.ts'

const NAME = 'amq.topic'

export function isTopicExchange(host: string, exchange: string): boolean {
  return exchange === NAME && host === DEFAULT_HOST
}

/** Whether exchanges and queues may use a topic. Those of the broker, of groups and of streams have other permissions. */
export function isOrdinary({ isSystem, name }: Topic): boolean {
  return !isSystem && groupOfTopic(name) === undefined && !name.startsWith(PUBLIC_STREAM_PREFIX)
}

/** Connects `amq.topic` of the default host with the topics that the first words of its keys name. */
export class TopicExchange {
  spread: TopicSpread | undefined
  readonly #access: TopicAccess
  readonly #feeds: Feeds
  /** The number of bindings, by their first word. */
  readonly #counts = new Map<string, number>()
  /** Bindings that were made before their topic, by a user who may not read it. */
  readonly #barred: DefinedMap<true>

  constructor(access: TopicAccess, feeds: Feeds) {
    const { engine, topics } = access.parts
    this.#access = access
    this.#feeds = feeds
    this.#barred = new DefinedMap(engine, DefinitionKind.BARRED_BINDING)
    topics.follow((configs) => {
      for (const { topicName } of configs) if (this.#counts.has(topicName)) this.#open(topicName)
    })
    topics.followRemovals(({ name }) => feeds.close(name))
  }

  claims({ hasPublisher, message }: Route): boolean {
    const topic = this.#topicOf(message.key)
    if (!topic || hasPublisher) return topic !== undefined
    // nobody has a permission for such a message, and nobody would get its refusal
    return !this.#access.parts.settings.hasUsers && !this.#access.writer.refusalOf(topic, message)
  }

  check(message: QueueMessage, actor: Actor): void {
    const topic = this.#topicOf(message.key)
    if (!topic) return
    actor.checkTopic(topic.name, 'Pub')
    this.#access.writer.check(topic, message)
  }

  /** @returns as `RecordWriter.write` */
  store(message: QueueMessage): number {
    const topic = this.#topicOf(message.key)
    return topic ? this.#access.writer.writeByKey(topic, message) : 0
  }

  prepareBinding({ key }: Binding): Promise<void> | undefined {
    const topic = this.#topicOf(key)
    return topic && this.spread?.lookUp(topic.name)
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
    }
    if (!topic) return
    if (mappings.get(name) || this.spread?.isElsewhere(name))
      throw unmet(
        `topic ${name} is static or has queues on other brokers. To bind it, it must be on ${settings.brokerName} alone`,
      )
    if (!this.#counts.has(name)) this.#feeds.skipAll(topic)
  }

  bindingChanged(binding: Binding, isAdded: boolean): void {
    const name = firstWordOf(binding.key)
    const count = (this.#counts.get(name) ?? 0) + (isAdded ? 1 : -1)
    if (count > 0) this.#counts.set(name, count)
    else this.#counts.delete(name)
    if (!this.#access.parts.engine.isServing) return
    if (isAdded) this.#open(name)
    else this.#barred.delete(keyOf(binding))
    if (count === 0 && this.#topicOf(name)) this.#feeds.close(name)
  }

  serving(): void {
    for (const name of this.#counts.keys()) this.#open(name)
    if (this.#barred.all.size === 0) return
    // the takeover has deleted the bindings of temporary queues
    const kept = new Set(
      Array.from(this.#access.parts.hosts.find(DEFAULT_HOST)?.bindings.from(NAME) ?? [], keyOf),
    )
    for (const key of this.#barred.all.keys()) if (!kept.has(key)) this.#barred.delete(key)
  }

  reset(): void {
    this.#counts.clear()
  }

  #open(name: string): void {
    const { engine, hosts, log } = this.#access.parts
    const topic = this.#topicOf(name)
    if (!topic || !engine.isServing) return
    const { reader } = this.#access
    const barred = this.#barred.all
    const accepts = (binding: Binding): boolean =>
      firstWordOf(binding.key) === name && (barred.size === 0 || !barred.has(keyOf(binding)))
    this.#feeds.open(topic, (record) => {
      if (reader.isRouted(record)) return
      const message = reader.convert(record, NAME, name)
      const outcome = hosts.find(DEFAULT_HOST)?.publisher.forward(NAME, message, accepts) ?? 0
      if (outcome & REFUSED) log.warn({ topic: name }, 'a full queue has refused a message of a topic')
    })
  }

  #topicOf(key: string): Topic | undefined {
    const topic = this.#access.parts.topics.get(firstWordOf(key))
    return topic && isOrdinary(topic) ? topic : undefined
  }
}

function firstWordOf(key: string): string {
  const end = key.indexOf('.')
  return end < 0 ? key : key.slice(0, end)
}

function keyOf({ arguments: table, destination, key, kind }: Binding): string {
  return textOf([kind, destination, key, table])
}
