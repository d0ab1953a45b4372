import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { decodeTopicRouteData, type TopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { OWN_ROUTE_FIELDS } from '../../protocol/frame/group-state.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { ClientError, clientErrorOf, refusalOf } from '../client-error.ts'
import type { NamesrvList } from './namesrv-list.ts'
import {
  brokerNameOf,
  hasMaster,
  isSameRoute,
  lacksMaster,
  type TopicRoute,
  templateRouteOf,
  topicRouteOf,
} from './topic-route.ts'

const REFRESH_INTERVAL_MS = 30_000

/**
 * A route is dropped after this many periodic refreshes that did not find its topic, unless it was used meanwhile. It
 * is not dropped at once, because its brokers may come back.
 */
const ROUTE_MISSES_MAX = 3

/** Longest time that `awaitRoute` waits, and its first pause. Each further pause is twice as long. */
const AWAIT_MS_MAX = 3000
const AWAIT_PAUSE_MS = 2

/** A route younger than this is considered fresh, and is not reloaded after an error or for waiting sends. */
const FRESH_MS = 500

/**
 * Delay and number of attempts to load the route of a topic that a first message should have
 * created. Later the regular refresh finds it.
 */
const NEW_TOPIC_DELAY_MS = 500
const NEW_TOPIC_ATTEMPTS = 6

/** Interval at which `load` retries for a topic that this client has just created by sending to it. */
const NEW_TOPIC_PAUSE_MS = 100

/** Maximum time that sends wait for a starting consumer, whose broker may not respond. */
const SEND_DELAY_MS_MAX = 1000

/** Heap bytes budgeted per queue in a route. Half of it is left for the rest of the program. */
const QUEUE_BYTES = 128

interface CachedRoute {
  route: TopicRoute
  /** Number of periodic refreshes that did not find the topic since the route was last used. */
  misses: number
}

export interface RouteCacheParts {
  readonly clock: Clock
  readonly log: Logger
  readonly namesrv: NamesrvList
  /** The process's heap limit, which bounds the number of cached queues. */
  readonly heapBytesMax?: number | undefined
}

/**
 * Routes of the topics that a client uses. They are loaded on first use, every 30 s, and after
 * errors. Routes of deleted topics are dropped. Others stay, so that sends work while all NameServers
 * are down.
 */
export class RouteCache {
  /** Called for each changed route. */
  onChanged: (route: TopicRoute) => void = () => undefined
  readonly #clock: Clock
  readonly #log: Logger
  readonly #namesrv: NamesrvList
  readonly #routes = new Map<string, CachedRoute>()
  readonly #loadedMs = new Map<string, number>()
  readonly #pendingFetches = new Map<string, Promise<TopicRoute>>()
  /** Route reloads in progress that sends are waiting for, by topic. */
  readonly #reloads = new Map<string, Promise<void>>()
  readonly #newTopicTimers = new Map<string, Timer>()
  /** Topics whose sends wait for a starting consumer. */
  readonly #sendDelays = new Map<string, Promise<void>>()
  /** Addresses by broker name, computed from the routes on demand. */
  #brokers: Map<string, ReadonlyMap<number, string>> | undefined
  #timer: Timer | undefined
  #isClosed = false

  readonly #queueCountMax: number
  #queueCount = 0

  constructor({ clock, log, namesrv, heapBytesMax = Number.POSITIVE_INFINITY }: RouteCacheParts) {
    this.#queueCountMax = Math.floor(heapBytesMax / QUEUE_BYTES)
    this.#clock = clock
    this.#log = log
    this.#namesrv = namesrv
    this.#timer = clock.after(REFRESH_INTERVAL_MS, this.#refreshAll)
  }

  /** Returns the cached route of a topic. */
  get(topic: string): TopicRoute | undefined {
    const cached = this.#routes.get(topic)
    if (cached) cached.misses = 0
    return cached?.route
  }

  /**
   * Returns the route of an existing topic. If this client has just created the topic by sending to
   * it, waits until a NameServer has the route.
   * @throws ClientError topicNotExist, connectionLost
   */
  async load(topic: string): Promise<TopicRoute> {
    for (;;) {
      const known = this.get(topic)
      if (known && !known.isTemplate) return known
      try {
        return await this.#fetch(topic, false)
      } catch (error) {
        const isAbsent = clientErrorOf(error).code === 'topicNotExist'
        if (!isAbsent || !this.#newTopicTimers.has(topic) || this.#isClosed) throw error
      }
      await this.#pause(NEW_TOPIC_PAUSE_MS)
    }
  }

  /** Like `load`, but bypasses the cache. */
  async loadNow(topic: string): Promise<TopicRoute> {
    return this.#fetch(topic, false)
  }

  /**
   * Returns the route of a topic that exists or can be created by sending to it.
   * @throws ClientError topicNotExist, connectionLost
   */
  async loadForSend(topic: string): Promise<TopicRoute> {
    await this.#sendDelays.get(topic)
    return this.get(topic) ?? this.#fetch(topic, true)
  }

  /**
   * Waits briefly until a NameServer's route shows a topic change, so that sends use the new route. Never rejects,
   * because the change is made anyway.
   */
  async awaitRoute(topic: string, hasChange: (data: TopicRouteData) => boolean): Promise<void> {
    const untilMs = this.#clock.monoMs() + AWAIT_MS_MAX
    try {
      for (let pauseMs = AWAIT_PAUSE_MS; !this.#isClosed; pauseMs *= 2) {
        const data = await this.#askNamesrv(topic)
        const isDone = data !== undefined && hasChange(data)
        if (isDone && this.#routes.has(topic)) this.#storeRoute(topicRouteOf(topic, data))
        const leftMs = untilMs - this.#clock.monoMs()
        if (isDone || leftMs <= 0) return
        await this.#pause(Math.min(pauseMs, leftMs))
      }
    } catch (error) {
      this.#log.debug({ topic, error: messageOf(error) }, 'could not load the route')
    }
  }

  /** Delays sends to a topic until the promise settles, for at most `SEND_DELAY_MS_MAX`. */
  hold(topic: string, until: Promise<unknown>): void {
    const before = this.#sendDelays.get(topic)
    const held = new Promise<void>((resolve) => {
      const timer = this.#clock.after(SEND_DELAY_MS_MAX, resolve)
      const release = (): void => {
        timer.cancel()
        resolve()
      }
      until.then(release, release)
    })
    const all = Promise.all([before, held]).then(() => {
      if (this.#sendDelays.get(topic) === all) this.#sendDelays.delete(topic)
    })
    this.#sendDelays.set(topic, all)
  }

  /** Whether sends to a topic must wait before they get its route. */
  areSendsDelayed(topic: string): boolean {
    return this.#sendDelays.size > 0 && this.#sendDelays.has(topic)
  }

  /** Reloads the route after an error of a broker, unless it is fresh. */
  refreshAfterError(topic: string): void {
    const loadedMs = this.#loadedMs.get(topic)
    if (loadedMs !== undefined && this.#clock.monoMs() - loadedMs < FRESH_MS) return
    void this.#refresh(topic)
  }

  /**
   * Loads the route again as soon as it is not fresh any more. All sends that wait for this continue
   * in their order. Also resolves if the route could not be loaded.
   */
  reload(topic: string): Promise<void> {
    const known = this.#reloads.get(topic)
    if (known) return known
    const reloaded = this.#reload(topic).finally(() => this.#reloads.delete(topic))
    this.#reloads.set(topic, reloaded)
    return reloaded
  }

  /**
   * Returns the route for sends as soon as a broker of the topic has a master, or after `timeoutMs`.
   * @throws as `loadForSend`
   */
  async loadWithMaster(topic: string, timeoutMs: number): Promise<TopicRoute> {
    let route = await this.loadForSend(topic)
    const untilMs = this.#clock.monoMs() + timeoutMs
    while (!hasMaster(route) && this.#clock.monoMs() < untilMs) {
      await this.reload(topic)
      route = this.get(topic) ?? route
    }
    return route
  }

  /** Loads a new topic's route soon. Called after a send that creates the topic through the template route (TBW102). */
  expectNewTopic(topic: string): void {
    if (!this.#newTopicTimers.has(topic)) this.#loadNewTopic(topic, NEW_TOPIC_ATTEMPTS)
  }

  /** Returns the name of the broker that handles a queue now. */
  brokerNameOf(queue: MessageQueue): string {
    return brokerNameOf(this.get(queue.topic), queue)
  }

  /** Returns the address of a broker's master. */
  masterOf(brokerName: string): string | undefined {
    return this.#addressesOf(brokerName)?.get(0)
  }

  /** Whether this broker group has slaves that could replace its master. */
  hasSlaves(brokerName: string): boolean {
    return [...(this.#addressesOf(brokerName)?.keys() ?? [])].some((id) => id !== 0)
  }

  /**
   * Returns the address of the broker with this id. Fallbacks, in order: id + 1 if a slave was asked for, the master,
   * any slave.
   */
  addressOf(brokerName: string, brokerId: number): string | undefined {
    const addresses = this.#addressesOf(brokerName)
    const ofId = addresses?.get(brokerId) ?? (brokerId > 0 ? addresses?.get(brokerId + 1) : undefined)
    return ofId ?? addresses?.get(0) ?? addresses?.values().next().value
  }

  /** Returns the addresses of all brokers in all routes. */
  brokerAddresses(isMasterEnough: boolean): Set<string> {
    const addresses = new Set<string>()
    for (const { route } of this.#routes.values()) {
      for (const { brokerAddrs } of route.data.brokerDatas) {
        for (const [id, address] of brokerAddrs) if (id === 0 || !isMasterEnough) addresses.add(address)
      }
    }
    return addresses
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const timer of this.#newTopicTimers.values()) timer.cancel()
  }

  #addressesOf(brokerName: string): ReadonlyMap<number, string> | undefined {
    this.#brokers ??= new Map(
      [...this.#routes.values()].flatMap(({ route }) =>
        route.data.brokerDatas.map((broker) => [broker.brokerName, broker.brokerAddrs]),
      ),
    )
    return this.#brokers.get(brokerName)
  }

  /** Fetches a route. Parallel calls for one topic share one request. */
  #fetch(topic: string, mayBeNew: boolean): Promise<TopicRoute> {
    const key = mayBeNew ? `new ${topic}` : topic
    const loading = this.#pendingFetches.get(key)
    if (loading) return loading
    const fetched = this.#requestRoute(topic, mayBeNew).finally(() => this.#pendingFetches.delete(key))
    this.#pendingFetches.set(key, fetched)
    return fetched
  }

  async #requestRoute(topic: string, mayBeNew: boolean): Promise<TopicRoute> {
    const data = await this.#askNamesrv(topic)
    if (data) {
      const route = this.#storeRoute(topicRouteOf(topic, data))
      // Switch to the next NameServer, which may be able to reach the missing master.
      if (lacksMaster(route)) this.#namesrv.skip()
      return route
    }
    const template = mayBeNew ? await this.#askNamesrv(SystemTopic.AUTO_CREATE) : undefined
    const known = this.#routes.get(topic)?.route
    // Keep a real route over the template, because a parallel request may have found the new topic.
    if (template)
      return known?.isTemplate === false ? known : this.#storeRoute(templateRouteOf(topic, template))
    throw new ClientError('topicNotExist', `topic ${topic} does not exist`, {
      responseCode: ResponseCode.TOPIC_NOT_EXIST,
    })
  }

  async #askNamesrv(topic: string): Promise<TopicRouteData | undefined> {
    const extFields = { topic, ...OWN_ROUTE_FIELDS }
    const response = await this.#namesrv.invoke({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields })
    if (response.code === ResponseCode.TOPIC_NOT_EXIST) return undefined
    if (response.code !== ResponseCode.SUCCESS) throw refusalOf(response, `route of topic ${topic}`)
    return decodeTopicRouteData(response.body)
  }

  #storeRoute(route: TopicRoute): TopicRoute {
    const { topic } = route
    this.#countQueues(route)
    this.#loadedMs.set(topic, this.#clock.monoMs())
    const cached = this.#routes.get(topic) ?? { route, misses: 0 }
    const isSame = this.#routes.has(topic) && isSameRoute(cached.route, route)
    if (!isSame) cached.route = route
    this.#routes.delete(topic) // keep the newest route last, because its addresses take precedence
    this.#routes.set(topic, cached)
    if (isSame)
      for (const { brokerAddrs, brokerName } of route.data.brokerDatas)
        this.#brokers?.set(brokerName, brokerAddrs)
    else this.#brokers = undefined
    if (!isSame && !this.#isClosed) this.onChanged(route)
    return cached.route
  }

  /** Counts a route's queues against the limit that protects the heap. @throws ClientError badBody if it is exceeded */
  #countQueues(route: TopicRoute): void {
    const count = this.#queueCount + queueCountOf(route) - queueCountOf(this.#routes.get(route.topic)?.route)
    if (count > this.#queueCountMax) {
      throw new ClientError(
        'badBody',
        `with topic ${route.topic}, the routes of this client would list ${count} queues, but its heap has room for ${this.#queueCountMax}. Raise --max-old-space-size of Node.js`,
      )
    }
    this.#queueCount = count
  }

  async #reload(topic: string): Promise<void> {
    const freshMs = (this.#loadedMs.get(topic) ?? 0) + FRESH_MS - this.#clock.monoMs()
    if (freshMs > 0) await this.#pause(freshMs)
    await this.#refresh(topic)
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.after(delayMs, resolve)
    })
  }

  /**
   * Reloads a topic's route. If the topic is not found, the old route stays, because its brokers may come back.
   * @returns whether a NameServer has responded that it does not have the topic
   */
  async #refresh(topic: string): Promise<boolean> {
    try {
      // Refresh template routes too, because the brokers that can create a new topic also change.
      return (await this.#fetch(topic, this.#routes.get(topic)?.route.isTemplate === true)).isTemplate
    } catch (error) {
      this.#loadedMs.set(topic, this.#clock.monoMs())
      this.#log.debug({ topic, error: messageOf(error) }, 'could not refresh the route')
      return clientErrorOf(error).code === 'topicNotExist'
    }
  }

  readonly #refreshAll = async (): Promise<void> => {
    for (const [topic, cached] of [...this.#routes]) {
      if (this.#isClosed) return
      cached.misses = (await this.#refresh(topic)) ? cached.misses + 1 : 0
      if (cached.misses < ROUTE_MISSES_MAX) continue
      this.#queueCount -= queueCountOf(this.#routes.get(topic)?.route)
      this.#routes.delete(topic)
      this.#brokers = undefined
    }
    for (const topic of this.#loadedMs.keys()) if (!this.#routes.has(topic)) this.#loadedMs.delete(topic)
    if (!this.#isClosed) this.#timer = this.#clock.after(REFRESH_INTERVAL_MS, this.#refreshAll)
  }

  #loadNewTopic(topic: string, attemptsLeft: number): void {
    if (this.#isClosed) return
    const attempt = async (): Promise<void> => {
      await this.#refresh(topic)
      const isFound = this.#routes.get(topic)?.route.isTemplate === false
      if (isFound || attemptsLeft <= 1) this.#newTopicTimers.delete(topic)
      else this.#loadNewTopic(topic, attemptsLeft - 1)
    }
    this.#newTopicTimers.set(
      topic,
      this.#clock.after(NEW_TOPIC_DELAY_MS, () => void attempt()),
    )
  }
}

function queueCountOf(route: TopicRoute | undefined): number {
  return route ? route.readQueues.length + route.writeQueues.length : 0
}
