import { messageOf } from '../../../base/errors.ts'
import { inTime } from '../../../base/in-time.ts'
import { setNewest } from '../../../base/newest.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Placements } from '../../../cluster/placements.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { mqttModel } from '../../mqtt/model/mqtt-model.ts'
import { bridgeModel } from '../model/topic-bridge.ts'
import type { TopicSpread } from '../model/types/bridge-parts.ts'

/** How long a client waits for the NameServers. After that, their last result holds. */
const WAIT_MS_MAX = 1000

/** How often the topics of subscribers are checked. */
const ROUND_MS = 10_000

/** How long a new subscriber can use the route of a topic. */
const ROUTE_MS_MAX = 2000

const REFUSED_MAX = 100

/**
 * Finds the topics with queues on brokers that share no catalogue with this one, and reports their subscribers.
 * The bridge cannot read those queues.
 */
export class OutsideQueues implements TopicSpread {
  readonly #broker: Broker
  readonly #placements: Placements
  /** The other brokers outside the catalogue. While there is none, no topic is looked up. */
  #outsiders: readonly string[] = []
  /** Those of them in this cluster. A topic that only another cluster has is not meant by a filter of the same name. */
  #neighbours: readonly string[] = []
  #topics: ReadonlySet<string> = new Set()
  #listedMs = Number.NEGATIVE_INFINITY
  #listing: Promise<void> | undefined
  /** The requests that are under way, or have just ended. */
  readonly #lookUps = new Map<string, Promise<void> | undefined>()
  readonly #refused = new Map<string, true>()
  /** Those with subscribers from before they got such queues. */
  #subscribed: ReadonlySet<string> = new Set()

  constructor(broker: Broker, placements: Placements) {
    this.#broker = broker
    this.#placements = placements
    broker.scope.every(ROUND_MS, () => this.#round())
  }

  async lookUp(topic: string): Promise<void> {
    await this.#briefly(this.#placements.load(topic))
  }

  groupsOf(topic: string): readonly string[] {
    return this.#placements.find(topic)?.placement?.queues.map(({ brokerName }) => brokerName) ?? []
  }

  prepare(name: string): Promise<void> | undefined {
    const { host, scope } = this.#broker
    if (host.clock.monoMs() - this.#listedMs > 2 * ROUND_MS)
      return this.#list().then(() => this.prepare(name))
    if (!this.#mayBeOutside(name)) return undefined
    if (!this.#lookUps.has(name)) {
      const ended = (): void => {
        this.#lookUps.set(name, undefined)
        scope.after(ROUTE_MS_MAX, () => this.#lookUps.delete(name))
      }
      this.#lookUps.set(name, this.lookUp(name).then(ended))
    }
    return this.#lookUps.get(name)
  }

  isPartlyRead(name: string): boolean {
    return this.#outsidersOf(name).length > 0
  }

  get partlyRead(): string[] {
    return [...new Set([...this.#subscribed, ...this.#refused.keys()])].filter((name) =>
      this.isPartlyRead(name),
    )
  }

  refuse(topic: string): string {
    const reason = this.#problemOf(topic)
    setNewest(this.#refused, topic, true, REFUSED_MAX)
    this.#broker
      .feature(bridgeModel)
      .access.parts.log.warn({ topic, reason }, 'refused a subscriber that would miss messages')
    return reason
  }

  #problemOf(topic: string): string {
    return `topic ${topic} has queues on ${this.#outsidersOf(topic).join(', ')}, whose messages this broker cannot read without a common catalogue. Run ternmq cluster upgrade`
  }

  #outsidersOf(name: string): readonly string[] {
    if (!this.#mayBeOutside(name)) return []
    const outsiders = this.groupsOf(name).filter((group) => this.#isOutside(group))
    return this.#broker.topics.get(name)
      ? outsiders
      : outsiders.filter((group) => this.#neighbours.includes(group))
  }

  /** Each broker has a system topic with its own name. */
  #mayBeOutside(name: string): boolean {
    const { topics } = this.#broker
    const bridge = this.#broker.feature(bridgeModel)
    if (this.#outsiders.length === 0 || this.#outsiders.includes(name) || topics.isSystem(name)) return false
    return this.#topics.has(name) || bridge.access.destination(name) !== undefined
  }

  #isOutside(group: string): boolean {
    const { catalogue } = this.#broker
    return group !== catalogue.group && !catalogue.get(GROUPS, group)
  }

  async #round(): Promise<void> {
    const { queues, topics } = this.#broker
    const bridge = this.#broker.feature(bridgeModel)
    const { sessions } = this.#broker.feature(mqttModel)
    const hasAudience = queues.isServing && (bridge.exchange.hasBindings || sessions.counts.subscriptions > 0)
    if (hasAudience) await this.#list()
    // a NameServer can refuse to list its topics
    const names =
      hasAudience && this.#outsiders.length > 0
        ? [...this.#topics, ...topics.all().map(({ name }) => name)]
        : []
    const wanted = [...new Set(names)].filter((name) => bridge.topicFeeds.isWanted(name))
    for (const name of wanted) await this.prepare(name)
    const added = wanted.filter((name) => this.isPartlyRead(name) && !this.#subscribed.has(name))
    this.#subscribed = new Set(wanted.filter((name) => this.isPartlyRead(name)))
    if (added.length === 0) return
    const reasons = added.slice(0, 5).map((topic) => this.#problemOf(topic))
    bridge.access.parts.log.warn(
      { topics: added.join(' '), reasons },
      'subscribers miss messages of these topics',
    )
    // their subscriptions stay, because their sessions and queues can have messages
    sessions.disconnectSubscribers(new Set(added))
  }

  #list(): Promise<void> {
    const load = async (): Promise<void> => {
      const all = (await this.#placements.brokers()).filter(({ brokerName }) => this.#isOutside(brokerName))
      const { brokerClusterName } = this.#broker.settings
      this.#outsiders = all.map(({ brokerName }) => brokerName)
      this.#neighbours = all.flatMap(({ brokerName, cluster }) =>
        cluster === brokerClusterName ? brokerName : [],
      )
      this.#topics = new Set(this.#neighbours.length > 0 ? await this.#placements.topicNames() : [])
    }
    this.#listing ??= this.#briefly(load()).then(() => {
      this.#listedMs = this.#broker.host.clock.monoMs()
      this.#listing = undefined
    })
    return this.#listing
  }

  #briefly(request: Promise<unknown>): Promise<unknown> {
    const { clock, log } = this.#broker.host
    return inTime(clock, request, WAIT_MS_MAX).catch((error) =>
      log.debug({ error: messageOf(error) }, 'no NameServer says which brokers have a topic'),
    )
  }
}
