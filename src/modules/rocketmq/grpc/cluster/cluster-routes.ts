import { MqError, messageOf } from '../../../../base/errors.ts'
import { inTime } from '../../../../base/in-time.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import type { PlacedGroup, Placement } from '../../../../cluster/placement.ts'
import type { PlacedTopic, Placements } from '../../../../cluster/placements.ts'
import { checkTopic, groupOfTopic, SystemTopic } from '../../../../protocol/model/names.ts'
import { Permission } from '../../../../protocol/model/permission.ts'
import type { TopicConfig } from '../../../../protocol/model/topic-config.ts'
import type { ForwardedCall } from '../../model/bodies/forwarded-call.ts'
import type { GrpcRoute } from '../../model/bodies/grpc-route.ts'
import type { BrokerRoute, GrpcCluster, WrittenQueues } from '../grpc-parts.ts'
import { OtherBrokers, type OtherRoute } from './other-brokers.ts'
import type { OwnRoute } from './own-route.ts'

/**
 * The other brokers of a topic are loaded again after the first time. Until the second, no call waits for that.
 * A topic that nobody has is not cached.
 */
const FRESH_MS = 1000
const USABLE_MS = 3000

/** Time for the NameServers if the brokers of a topic are known from before, and if they are not. */
const NAMESRV_MS_MAX = 1000
const NAMESRV_NEEDED_MS_MAX = 2500

/** What the NameServers and the other brokers have returned for a topic. */
interface View {
  readonly loadedMs: number
  readonly listed: Placement | undefined
  /** By the name of the broker. Undefined for one that has never responded. */
  readonly others: ReadonlyMap<string, OtherRoute | undefined>
  /** The last result. It holds while this broker has the same values. */
  made?: Made
}

interface Made {
  readonly routes: readonly BrokerRoute[]
  readonly config: TopicConfig | undefined
  readonly readQueueNums: number | undefined
  readonly perm: number | undefined
}

/**
 * The routes of 5.x clients. The NameServers list the brokers of a topic, and each of these returns its gRPC
 * ports and its queues. The table of this broker is read at each call.
 */
export class ClusterRoutes implements GrpcCluster {
  readonly #broker: Broker
  readonly #placements: Placements
  readonly #own: OwnRoute
  readonly #others: OtherBrokers
  /** A view lasts as long as the placement cache has its topic. */
  readonly #views = new WeakMap<PlacedTopic, View>()
  readonly #loading = new Map<string, Promise<View>>()
  /** The brokers that the NameServers have listed for any topic, by name. */
  readonly #known = new Map<string, PlacedGroup>()

  constructor(broker: Broker, { calls, placements }: Pick<Cluster, 'calls' | 'placements'>, own: OwnRoute) {
    this.#broker = broker
    this.#placements = placements
    this.#own = own
    this.#others = new OtherBrokers(broker.host, calls)
  }

  async routeOf(topic: string): Promise<readonly BrokerRoute[]> {
    const view = this.#usable(topic) ?? (await this.#loaded(topic))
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

  unavailableOf(topic: string): WrittenQueues[] {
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
    const { others } = this.#usable(topic) ?? (await this.#loaded(topic))
    const route = others.get(brokerName)
    if (route?.source !== undefined) return this.#others.forward(route.source, call)
    if (route || !others.has(brokerName))
      throw new MqError('notFound', `no broker ${brokerName} serves topic ${topic} for 5.x clients`)
    throw new MqError('busy', `${brokerName} does not respond. Try again`)
  }

  #routesOf(topic: string, { listed, others }: View): BrokerRoute[] {
    const own = this.#own.routeOf(topic)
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

  /** @throws MqError busy, notSupported if a topic without a route may exist */
  #checkMissing(topic: string, all: View['others']): void {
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

  #viewOf(topic: string): View | undefined {
    const placed = this.#placements.find(topic)
    return placed && this.#views.get(placed)
  }

  /** Returns the cached view if it is recent, and keeps it so. */
  #usable(topic: string): View | undefined {
    const { clock, log } = this.#broker.host
    const known = this.#viewOf(topic)
    const ageMs = known ? clock.monoMs() - known.loadedMs : USABLE_MS
    if (ageMs >= USABLE_MS) return undefined
    if (ageMs >= FRESH_MS && !this.#loading.has(topic))
      this.#loaded(topic).catch((error) =>
        log.debug({ topic, error: messageOf(error) }, 'could not renew a route'),
      )
    return known
  }

  /** @throws MqError invalidParameter, busy */
  #loaded(topic: string): Promise<View> {
    checkTopic(topic)
    const loading = this.#loading.get(topic) ?? this.#load(topic).finally(() => this.#loading.delete(topic))
    this.#loading.set(topic, loading)
    return loading
  }

  async #load(topic: string): Promise<View> {
    const before = this.#viewOf(topic)
    let listed: Placement | undefined
    try {
      listed = await this.#listed(topic, before ? NAMESRV_MS_MAX : NAMESRV_NEEDED_MS_MAX)
    } catch (error) {
      if (before) return this.#keep(topic, before)
      const having = [...(await this.#askUnlisted([], topic, undefined))].filter(([, route]) => route?.topic)
      if (having.length === 0 && !this.#own.routeOf(topic).topic) throw error
      return this.#keep(topic, { listed, others: new Map(having) })
    }
    const brokers = listed?.groups ?? []
    const [others, unlisted] = await Promise.all([
      this.#ask(brokers, topic, false),
      this.#askUnlisted(brokers, topic, before),
    ])
    for (const [name, route] of others) others.set(name, route ?? before?.others.get(name))
    for (const [name, route] of unlisted) if (route?.topic) others.set(name, route)
    if (this.#needsCreation(topic, others))
      await this.#create(topic, others, [...(before?.others ?? []), ...unlisted])
    return this.#keep(topic, { listed, others })
  }

  /**
   * A NameServer that has just started does not list all brokers yet. If a route lacked them, message groups would move to
   * other queues, or the topic would be created once more. So a broker stays in the routes while it responds itself.
   */
  async #askUnlisted(
    listed: readonly PlacedGroup[],
    topic: string,
    before: View | undefined,
  ): Promise<View['others']> {
    for (const broker of listed) this.#known.set(broker.brokerName, broker)
    const missing = [...this.#known.values()].filter(
      (broker) => !listed.includes(broker) && (before?.others.has(broker.brokerName) ?? listed.length === 0),
    )
    const routes = await this.#ask(missing, topic, false)
    for (const [name, route] of routes) if (!route) this.#known.delete(name)
    return routes
  }

  /** Another client may be creating the topic through another broker. This route must not lack a part of it. */
  #needsCreation(topic: string, others: View['others']): boolean {
    const { topics } = this.#broker
    if (groupOfTopic(topic) !== undefined || topics.isSystem(topic)) return false
    const routes = [this.#own.routeOf(topic), ...others.values()]
    if (routes.some((route) => route?.topic?.isNew)) return true
    return !topics.get(topic) && [...others.values()].every((route) => route?.ports && !route.topic)
  }

  /** Creates the topic on all brokers that allow it, and adds them to `others`. */
  async #create(
    topic: string,
    others: Map<string, OtherRoute | undefined>,
    asked: readonly (readonly [string, OtherRoute | undefined])[],
  ): Promise<void> {
    // a broker that was silent at the first attempt must not delay each route
    for (const [name, route] of asked) if (!route && !others.has(name)) others.set(name, route)
    const creators = (await this.#listed(SystemTopic.AUTO_CREATE, NAMESRV_NEEDED_MS_MAX))?.groups ?? []
    const lacking = creators.filter(({ brokerName }) => {
      const route = others.get(brokerName)
      return route ? !route.topic : !others.has(brokerName)
    })
    await this.#own.create(topic)
    for (const [name, route] of await this.#ask(lacking, topic, true))
      if (!route || route.topic) others.set(name, route)
    this.#placements.outdate(topic)
  }

  /** A slave asks its master like any other broker. */
  async #ask(
    brokers: readonly PlacedGroup[],
    topic: string,
    creates: boolean,
  ): Promise<Map<string, OtherRoute | undefined>> {
    const { brokerName } = this.#broker.settings
    const { isSlave } = this.#broker.role
    const asked = brokers
      .filter((broker) => isSlave || broker.brokerName !== brokerName)
      .map(async (broker) => [broker.brokerName, await this.#others.routeAt(broker, topic, creates)] as const)
    return new Map(await Promise.all(asked))
  }

  /** @throws MqError busy */
  async #listed(topic: string, limitMs: number): Promise<Placement | undefined> {
    try {
      return await inTime(this.#broker.host.clock, this.#placements.load(topic), limitMs)
    } catch (error) {
      const text = `no NameServer returns the brokers of topic ${topic}: ${messageOf(error)}. Try again`
      throw new MqError('busy', text, { cause: error })
    }
  }

  #keep(topic: string, { listed, others }: Pick<View, 'listed' | 'others'>): View {
    const { host, topics } = this.#broker
    // a NameServer that has just started lists no topic, and so none of its groups that are down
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
