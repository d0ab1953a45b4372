import { messageOf } from '../../../base/errors.ts'
import { setNewest } from '../../../base/newest.ts'
import { withTimeout } from '../../../base/with-timeout.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { PlacementCache } from '../../../cluster/placements.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { mqttModel } from '../../mqtt/model/mqtt-model.ts'
import { bridgeModel } from '../model/topic-bridge.ts'
import type { RemoteQueueLookup } from '../model/types/bridge-parts.ts'

/** How long a client waits for the NameServers. After that, their previous result is used. */
const WAIT_MS_MAX = 1000

/** How often the subscribed topics are checked. */
const CHECK_INTERVAL_MS = 10_000

/** How long a topic's cached route is valid for new subscribers. */
const ROUTE_MS_MAX = 2000

const REFUSED_TOPICS_MAX = 100

/**
 * Finds topics that have queues on brokers outside this broker's catalogue, and reports their subscribers. The bridge
 * cannot read those queues.
 */
export class OutsideQueues implements RemoteQueueLookup {
  readonly #broker: Broker
  readonly #placements: PlacementCache
  /** The brokers outside the catalogue. While there are none, no topic is looked up. */
  #outsiders: readonly string[] = []
  /** The brokers outside the catalogue that have this cluster's name. Other clusters' topics match no filter. */
  #outsidersInCluster: readonly string[] = []
  #topics: ReadonlySet<string> = new Set()
  #listedMs = Number.NEGATIVE_INFINITY
  #listRefresh: Promise<void> | undefined
  /** The route lookups that are running, or have just finished. */
  readonly #lookUps = new Map<string, Promise<void> | undefined>()
  readonly #refusedTopics = new Map<string, true>()
  /** The topics that already had subscribers when they got queues outside the catalogue. */
  #subscribedTopics: ReadonlySet<string> = new Set()

  constructor(broker: Broker, placements: PlacementCache) {
    this.#broker = broker
    this.#placements = placements
    broker.scope.every(CHECK_INTERVAL_MS, () => this.#checkSubscribedTopics())
  }

  async lookUp(topic: string): Promise<void> {
    await this.#withTimeout(this.#placements.load(topic))
  }

  groupsOf(topic: string): readonly string[] {
    return this.#placements.find(topic)?.placement?.queues.map(({ brokerName }) => brokerName) ?? []
  }

  prepare(name: string): Promise<void> | undefined {
    const { host, scope } = this.#broker
    if (host.clock.monoMs() - this.#listedMs > 2 * CHECK_INTERVAL_MS)
      return this.#refreshLists().then(() => this.prepare(name))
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
    return [...new Set([...this.#subscribedTopics, ...this.#refusedTopics.keys()])].filter((name) =>
      this.isPartlyRead(name),
    )
  }

  refuse(topic: string): string {
    const reason = this.#problemOf(topic)
    setNewest(this.#refusedTopics, topic, true, REFUSED_TOPICS_MAX)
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
      : outsiders.filter((group) => this.#outsidersInCluster.includes(group))
  }

  /** Whether a topic may have outside queues. The system topic named after each broker does not count. */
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

  async #checkSubscribedTopics(): Promise<void> {
    const { queues, topics } = this.#broker
    const bridge = this.#broker.feature(bridgeModel)
    const { sessions } = this.#broker.feature(mqttModel)
    const hasAudience = queues.isServing && (bridge.exchange.hasBindings || sessions.counts.subscriptions > 0)
    if (hasAudience) await this.#refreshLists()
    // Add the local topics, because a NameServer can refuse to list its topics.
    const names =
      hasAudience && this.#outsiders.length > 0
        ? [...this.#topics, ...topics.all().map(({ name }) => name)]
        : []
    const wanted = [...new Set(names)].filter((name) => bridge.topicFeeds.isWanted(name))
    for (const name of wanted) await this.prepare(name)
    const added = wanted.filter((name) => this.isPartlyRead(name) && !this.#subscribedTopics.has(name))
    this.#subscribedTopics = new Set(wanted.filter((name) => this.isPartlyRead(name)))
    if (added.length === 0) return
    const reasons = added.slice(0, 5).map((topic) => this.#problemOf(topic))
    bridge.access.parts.log.warn(
      { topics: added.join(' '), reasons },
      'subscribers miss messages of these topics',
    )
    // Disconnect the MQTT subscribers but keep their subscriptions, because their sessions can hold messages.
    sessions.disconnectSubscribers(new Set(added))
  }

  #refreshLists(): Promise<void> {
    const load = async (): Promise<void> => {
      const all = (await this.#placements.brokers()).filter(({ brokerName }) => this.#isOutside(brokerName))
      const { brokerClusterName } = this.#broker.settings
      this.#outsiders = all.map(({ brokerName }) => brokerName)
      this.#outsidersInCluster = all.flatMap(({ brokerName, cluster }) =>
        cluster === brokerClusterName ? brokerName : [],
      )
      this.#topics = new Set(this.#outsidersInCluster.length > 0 ? await this.#placements.topicNames() : [])
    }
    this.#listRefresh ??= this.#withTimeout(load()).then(() => {
      this.#listedMs = this.#broker.host.clock.monoMs()
      this.#listRefresh = undefined
    })
    return this.#listRefresh
  }

  #withTimeout(request: Promise<unknown>): Promise<unknown> {
    const { clock, log } = this.#broker.host
    return withTimeout(clock, request, WAIT_MS_MAX).catch((error) =>
      log.debug({ error: messageOf(error) }, 'no NameServer says which brokers have a topic'),
    )
  }
}
