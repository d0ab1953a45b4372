import { MqError, messageOf } from '../../../../base/errors.ts'
import { withTimeout } from '../../../../base/with-timeout.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import type { PlacedGroup, Placement } from '../../../../cluster/placement.ts'
import type { PlacedTopic, PlacementCache } from '../../../../cluster/placements.ts'
import { checkTopic, groupOfTopic, SystemTopic } from '../../../../protocol/model/names.ts'
import { Permission } from '../../../../protocol/model/permission.ts'
import type { TopicConfig } from '../../../../protocol/model/topic-config.ts'
import type { ForwardedCall } from '../../model/bodies/forwarded-call.ts'
import type { GrpcRoute } from '../../model/bodies/grpc-route.ts'
import type { BrokerRoute, GrpcCluster, WriteQueues } from '../grpc-parts.ts'
import { OtherBrokers, type OtherRoute } from './other-brokers.ts'
import type { OwnRoute } from './own-route.ts'

/**
 * After `FRESH_MS`, a cached route is reloaded in the background; after `USABLE_MS`, calls wait for the reload. Topics
 * that no broker has are not cached.
 */
const FRESH_MS = 1000
const USABLE_MS = 3000

/** Timeout for a NameServer query if the topic's brokers are cached. Otherwise `NAMESRV_UNCACHED_MS_MAX` applies. */
const NAMESRV_MS_MAX = 1000
const NAMESRV_UNCACHED_MS_MAX = 2500

/** What the NameServers and the other brokers have returned for a topic. */
interface RouteView {
  readonly loadedMs: number
  readonly listed: Placement | undefined
  /** The other brokers' routes, by broker name. Undefined for a broker that has never responded. */
  readonly others: ReadonlyMap<string, OtherRoute | undefined>
  /** The routes last built from this view. Valid while this broker's topic configuration is unchanged. */
  made?: BuiltRoutes
}

interface BuiltRoutes {
  readonly routes: readonly BrokerRoute[]
  readonly config: TopicConfig | undefined
  readonly readQueueNums: number | undefined
  readonly perm: number | undefined
}

/**
 * Builds topic routes for 5.x clients. The NameServers list a topic's brokers, and each broker returns its gRPC ports
 * and queues. This broker's own topic table is read at each call.
 */
export class ClusterRoutes implements GrpcCluster {
  readonly #broker: Broker
  readonly #placements: PlacementCache
  readonly #ownRoute: OwnRoute
  readonly #otherBrokers: OtherBrokers
  /** Cached route data. An entry lives as long as its topic stays in the placement cache. */
  readonly #views = new WeakMap<PlacedTopic, RouteView>()
  readonly #loading = new Map<string, Promise<RouteView>>()
  /** The brokers that the NameServers have listed for any topic, by name. */
  readonly #knownBrokers = new Map<string, PlacedGroup>()

  constructor(broker: Broker, { calls, placements }: Pick<Cluster, 'calls' | 'placements'>, own: OwnRoute) {
    this.#broker = broker
    this.#placements = placements
    this.#ownRoute = own
    this.#otherBrokers = new OtherBrokers(broker.host, calls)
  }

  async routeOf(topic: string): Promise<readonly BrokerRoute[]> {
    const view = this.#recentView(topic) ?? (await this.#loadOnce(topic))
    const { topics } = this.#broker
    const own = topics.get(topic)
    const perm = own && topics.routedPermOf(own)
    const { made } = view
    const isSame = made?.config === own?.config && made?.readQueueNums === own?.readQueueNums
    if (made && isSame && made.perm === perm) return made.routes
    const routes = this.#routesOf(topic, view)
    view.made = { routes, config: own?.config, readQueueNums: own?.readQueueNums, perm }
    return routes
  }

  unavailableOf(topic: string): WriteQueues[] {
    const { listed, others } = this.#viewOf(topic) ?? {}
    if (!listed || !others) return []
    const silent = listed.queues.filter(({ brokerName }) => others.has(brokerName) && !others.get(brokerName))
    const leaderless = [...listed.leaderless]
      .filter(([name]) => name !== this.#broker.settings.brokerName && !others.get(name)?.ports)
      .map(([brokerName, writeQueueNums]) => ({ brokerName, writeQueueNums, perm: Permission.WRITE }))
    return [...leaderless, ...silent.filter(({ brokerName }) => !listed.leaderless.has(brokerName))]
  }

  async forward(
    to: { readonly brokerName: string; readonly topic: string },
    call: ForwardedCall,
  ): Promise<Buffer> {
    const { brokerName, topic } = to
    const { others } = this.#recentView(topic) ?? (await this.#loadOnce(topic))
    const route = others.get(brokerName)
    if (route?.source !== undefined) return this.#otherBrokers.forward(route.source, call)
    if (route || !others.has(brokerName))
      throw new MqError('notFound', `no broker ${brokerName} serves topic ${topic} for 5.x clients`)
    throw new MqError('busy', `${brokerName} does not respond. Try again`)
  }

  #routesOf(topic: string, { listed, others }: RouteView): BrokerRoute[] {
    const own = this.#ownRoute.routeOf(topic)
    const all = new Map(others)
    if (!own.isSlave) all.set(this.#broker.settings.brokerName, own)
    if ([...all.values()].some((route) => route?.topic?.isStatic))
      throw new MqError(
        'notSupported',
        `topic ${topic} is static, which 5.x clients cannot use: use a 4.x client, or an ordinary topic`,
      )
    const routes = [...all].flatMap(([name, route]) => brokerRouteOf(name, route, listed) ?? [])
    if (routes.length === 0) this.#checkMissing(topic, all)
    return routes.sort((one, other) => (one.brokerName < other.brokerName ? -1 : 1))
  }

  /** Checks that a topic without a route really does not exist. @throws MqError busy, notSupported if it may */
  #checkMissing(topic: string, all: RouteView['others']): void {
    const { role, settings, topics } = this.#broker
    for (const [name, route] of all)
      if (!route)
        throw new MqError('busy', `${name} may have topic ${topic}, but does not respond. Try again`)
    if (role.isSlave && topics.get(topic))
      throw new MqError('busy', 'this broker is a slave, and finds no master with a gRPC port. Try again')
    for (const [name, route] of all)
      if (!route?.ports)
        throw new MqError(
          'notSupported',
          `topic ${topic} is on ${name}, which does not serve 5.x clients now. The log of ${settings.brokerName} says why`,
        )
  }

  #viewOf(topic: string): RouteView | undefined {
    const placed = this.#placements.find(topic)
    return placed && this.#views.get(placed)
  }

  /** Returns the cached view if it is recent enough, and refreshes it in the background when it ages. */
  #recentView(topic: string): RouteView | undefined {
    const { clock, log } = this.#broker.host
    const known = this.#viewOf(topic)
    const ageMs = known ? clock.monoMs() - known.loadedMs : USABLE_MS
    if (ageMs >= USABLE_MS) return undefined
    if (ageMs >= FRESH_MS && !this.#loading.has(topic))
      this.#loadOnce(topic).catch((error) =>
        log.debug({ topic, error: messageOf(error) }, 'could not renew a route'),
      )
    return known
  }

  /** Loads a topic's route data. Concurrent callers share one load. @throws MqError invalidParameter, busy */
  #loadOnce(topic: string): Promise<RouteView> {
    checkTopic(topic)
    const loading = this.#loading.get(topic) ?? this.#load(topic).finally(() => this.#loading.delete(topic))
    this.#loading.set(topic, loading)
    return loading
  }

  async #load(topic: string): Promise<RouteView> {
    const before = this.#viewOf(topic)
    let listed: Placement | undefined
    try {
      listed = await this.#queryNameServers(topic, before ? NAMESRV_MS_MAX : NAMESRV_UNCACHED_MS_MAX)
    } catch (error) {
      if (before) return this.#cacheView(topic, before)
      const having = [...(await this.#queryUnlistedBrokers([], topic, undefined))].filter(
        ([, route]) => route?.topic,
      )
      if (having.length === 0 && !this.#ownRoute.routeOf(topic).topic) throw error
      return this.#cacheView(topic, { listed, others: new Map(having) })
    }
    const brokers = listed?.groups ?? []
    const [others, unlisted] = await Promise.all([
      this.#queryBrokers(brokers, topic, false),
      this.#queryUnlistedBrokers(brokers, topic, before),
    ])
    for (const [name, route] of others) others.set(name, route ?? before?.others.get(name))
    for (const [name, route] of unlisted) if (route?.topic) others.set(name, route)
    if (this.#needsCreation(topic, others))
      await this.#createTopic(topic, others, [...(before?.others ?? []), ...unlisted])
    return this.#cacheView(topic, { listed, others })
  }

  /**
   * Queries known brokers that the NameServers no longer list, as after a NameServer restart. Dropping them from a
   * route would move message groups to other queues, or create the topic again. So they stay while they respond.
   */
  async #queryUnlistedBrokers(
    listed: readonly PlacedGroup[],
    topic: string,
    before: RouteView | undefined,
  ): Promise<RouteView['others']> {
    for (const broker of listed) this.#knownBrokers.set(broker.brokerName, broker)
    const missing = [...this.#knownBrokers.values()].filter(
      (broker) => !listed.includes(broker) && (before?.others.has(broker.brokerName) ?? listed.length === 0),
    )
    const routes = await this.#queryBrokers(missing, topic, false)
    for (const [name, route] of routes) if (!route) this.#knownBrokers.delete(name)
    return routes
  }

  /** Whether to create the topic. Also true for a recently created one, which may not exist on all brokers yet. */
  #needsCreation(topic: string, others: RouteView['others']): boolean {
    const { topics } = this.#broker
    if (groupOfTopic(topic) !== undefined || topics.isSystem(topic)) return false
    const routes = [this.#ownRoute.routeOf(topic), ...others.values()]
    if (routes.some((route) => route?.topic?.isNew)) return true
    return !topics.get(topic) && [...others.values()].every((route) => route?.ports && !route.topic)
  }

  /** Creates the topic on all brokers that allow it, and adds them to `others`. */
  async #createTopic(
    topic: string,
    others: Map<string, OtherRoute | undefined>,
    asked: readonly (readonly [string, OtherRoute | undefined])[],
  ): Promise<void> {
    // Skip brokers that did not respond to the first query, or they would delay every route.
    for (const [name, route] of asked) if (!route && !others.has(name)) others.set(name, route)
    const creators =
      (await this.#queryNameServers(SystemTopic.AUTO_CREATE, NAMESRV_UNCACHED_MS_MAX))?.groups ?? []
    const lacking = creators.filter(({ brokerName }) => {
      const route = others.get(brokerName)
      return route ? !route.topic : !others.has(brokerName)
    })
    await this.#ownRoute.create(topic)
    for (const [name, route] of await this.#queryBrokers(lacking, topic, true))
      if (!route || route.topic) others.set(name, route)
    this.#placements.outdate(topic)
  }

  /** Asks the other brokers for their routes. A slave also asks its own master. */
  async #queryBrokers(
    brokers: readonly PlacedGroup[],
    topic: string,
    creates: boolean,
  ): Promise<Map<string, OtherRoute | undefined>> {
    const { brokerName } = this.#broker.settings
    const { isSlave } = this.#broker.role
    const asked = brokers
      .filter((broker) => isSlave || broker.brokerName !== brokerName)
      .map(
        async (broker) =>
          [broker.brokerName, await this.#otherBrokers.routeAt(broker, topic, creates)] as const,
      )
    return new Map(await Promise.all(asked))
  }

  /** Asks the NameServers which brokers have a topic. @throws MqError busy */
  async #queryNameServers(topic: string, limitMs: number): Promise<Placement | undefined> {
    try {
      return await withTimeout(this.#broker.host.clock, this.#placements.load(topic), limitMs)
    } catch (error) {
      const text = `no NameServer returns the brokers of topic ${topic}: ${messageOf(error)}. Try again`
      throw new MqError('busy', text, { cause: error })
    }
  }

  #cacheView(topic: string, { listed, others }: Pick<RouteView, 'listed' | 'others'>): RouteView {
    const { host, topics } = this.#broker
    // If the NameServers list no brokers, as after their restart, keep the old list, which has groups that are down.
    const view = { listed: listed ?? this.#viewOf(topic)?.listed, others, loadedMs: host.clock.monoMs() }
    const exists = topics.get(topic) !== undefined || [...others.values()].some((route) => route?.topic)
    const placed = this.#placements.find(topic)
    if (exists) this.#views.set(this.#placements.retain(topic), view)
    else if (placed) this.#views.delete(placed)
    return view
  }
}

function brokerRouteOf(
  brokerName: string,
  route: GrpcRoute | undefined,
  listed: Placement | undefined,
): BrokerRoute | undefined {
  if (!route?.ports || !route.topic) return undefined
  const { messageType, perm, readQueueNums, writeQueueNums } = route.topic
  const allowed = listed?.isWiped(brokerName) ? perm & ~Permission.WRITE : perm
  return { brokerName, ...route.ports, readQueueNums, writeQueueNums, perm: allowed, messageType }
}
