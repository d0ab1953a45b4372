import { messageOf } from '../../../../base/errors.ts'
import type { Host } from '../../../../base/host.ts'
import { withTimeout } from '../../../../base/with-timeout.ts'
import type { PlacedTopic, PlacementCache } from '../../../../cluster/placements.ts'

/** How often the brokers are listed, and the routes of the topics in use are loaded again. */
const REFRESH_INTERVAL_MS = 10_000

/** Maximum age of the broker list that is used to answer a client's request for a topic. */
const LIST_MS_MAX = 1000

/** How long a client waits for the NameServers. */
const WAIT_MS_MAX = 1000

const TOPICS_MAX = 20_000
const REQUESTS_AT_ONCE = 16

interface SpreadTopicsParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly brokerName: string
  readonly placements: PlacementCache
  /** Whether a broker name belongs to this Kafka cluster. */
  readonly isPeer: (brokerName: string) => boolean
  /** Whether the catalogue maps a topic's queues at the other broker groups to Kafka partitions. */
  readonly isShared: (topic: string) => boolean
  /** Whether this broker knows a topic. */
  readonly has: (topic: string) => boolean
}

interface CachedPlacement {
  /** The topic's cached queue placement. Undefined until a NameServer has listed the topic. */
  placed: PlacedTopic | undefined
  /** Whether a client asked for the topic in this refresh round. Unused topics are dropped from the cache. */
  isUsed: boolean
}

/**
 * Finds topics that have queues on other brokers which are not Kafka partitions, by polling the NameServers for the
 * topics in use. No placement is requested while no such broker is listed. While the NameServers do not respond, the
 * last result holds, and an unknown topic counts as local.
 */
export class SpreadTopics {
  readonly #parts: SpreadTopicsParts
  readonly #cache = new Map<string, CachedPlacement>()
  #hasOtherBrokers = false
  #hasNonPeerBrokers = false
  #brokerListing: Promise<void> = Promise.resolve()
  #listedMs = Number.NEGATIVE_INFINITY
  #lastRefreshMs = Number.NEGATIVE_INFINITY
  /** Whether the last NameServer request failed or timed out. Clients then do not wait for the next one. */
  #isNameServerDown = false
  #isRefreshing = false

  constructor(parts: SpreadTopicsParts) {
    this.#parts = parts
  }

  /** Whether a topic has queues that are not Kafka partitions. Uses the cache; a miss is loaded at the next refresh. */
  isElsewhere(topic: string): boolean {
    if (!this.#mayBeElsewhere(topic)) return false
    const known = this.#cache.get(topic)
    if (known) known.isUsed = true
    else if (this.#parts.has(topic)) this.#cachePlacement(topic, undefined)
    const { brokerName: own, isPeer, isShared } = this.#parts
    const queues = known?.placed?.placement?.queues ?? []
    return queues.some(({ brokerName }) => brokerName !== own && !(isPeer(brokerName) && isShared(topic)))
  }

  #mayBeElsewhere(topic: string): boolean {
    return this.#hasNonPeerBrokers || (this.#hasOtherBrokers && !this.#parts.isShared(topic))
  }

  /** Resolves when `isElsewhere` has a result for these topics, or the NameServers do not respond. */
  async lookUp(topics: Iterable<string>): Promise<void> {
    if (this.#isNameServerDown) return
    await withTimeout(this.#parts.host.clock, this.#loadUnknown(topics), WAIT_MS_MAX).catch(
      this.#onLookupFailed,
    )
  }

  /** Called once per second. Without clients, refresh rounds continue until the cache is empty. */
  tick(hasClients: boolean): void {
    if (!hasClients && this.#cache.size === 0 && !this.#isNameServerDown) return
    const nowMs = this.#parts.host.clock.monoMs()
    if (this.#isRefreshing || nowMs - this.#lastRefreshMs < REFRESH_INTERVAL_MS) return
    this.#lastRefreshMs = nowMs
    this.#isRefreshing = true
    void this.#refreshAll()
      .catch(this.#onLookupFailed)
      .then(() => {
        this.#isRefreshing = false
      })
  }

  async #refreshAll(): Promise<void> {
    await this.#listBrokers()
    for (const [topic, known] of this.#cache) {
      if (!known.isUsed) this.#cache.delete(topic)
      known.isUsed = false
    }
    await this.#load([...this.#cache.keys()])
    this.#isNameServerDown = false
  }

  /** Loads the placement of uncached topics, and of topics that this broker lacks and may be about to create. */
  async #loadUnknown(topics: Iterable<string>): Promise<void> {
    await this.#listBrokers()
    if (!this.#hasOtherBrokers) return
    const unknown: string[] = []
    let count = 0
    for (const topic of topics) {
      if (!this.#mayBeElsewhere(topic)) continue
      if (++count > TOPICS_MAX) break
      if (!this.#cache.has(topic) || !this.#parts.has(topic)) unknown.push(topic)
    }
    await this.#load(unknown)
  }

  #listBrokers(): Promise<void> {
    const { brokerName, host, isPeer, placements } = this.#parts
    const nowMs = host.clock.monoMs()
    if (nowMs - this.#listedMs < LIST_MS_MAX) return this.#brokerListing
    this.#listedMs = nowMs
    this.#brokerListing = placements.brokerNames().then((names) => {
      this.#hasOtherBrokers = names.some((name) => name !== brokerName)
      this.#hasNonPeerBrokers = names.some((name) => !isPeer(name))
      if (!this.#hasOtherBrokers) this.#cache.clear()
    })
    return this.#brokerListing
  }

  async #load(topics: readonly string[]): Promise<void> {
    const { placements } = this.#parts
    const loadOne = async (topic: string): Promise<void> => {
      await placements.load(topic)
      this.#cachePlacement(topic, placements.find(topic))
    }
    for (let at = 0; at < topics.length; at += REQUESTS_AT_ONCE)
      await Promise.all(topics.slice(at, at + REQUESTS_AT_ONCE).map(loadOne))
  }

  #cachePlacement(topic: string, placed: PlacedTopic | undefined): void {
    const known = this.#cache.get(topic)
    if (known) known.placed = placed
    else if (this.#cache.size < TOPICS_MAX) this.#cache.set(topic, { placed, isUsed: true })
  }

  readonly #onLookupFailed = (error: unknown): void => {
    this.#isNameServerDown = true
    this.#parts.host.log.debug({ error: messageOf(error) }, 'no NameServer says which brokers have a topic')
  }
}
