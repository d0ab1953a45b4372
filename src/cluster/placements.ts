import { MqError, messageOf } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { decodeClusterInfo } from '../protocol/body/cluster-info.ts'
import { decodeTopicList } from '../protocol/body/topic-list.ts'
import { type BrokerData, decodeTopicRouteData } from '../protocol/body/topic-route-data.ts'
import { OWN_ROUTE_FIELDS } from '../protocol/frame/group-state.ts'
import type { RemotingCommand } from '../protocol/frame/remoting-command.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { MASTER_ID } from '../protocol/model/master-id.ts'
import { RETRY_TOPIC_LENGTH_MAX } from '../protocol/model/names.ts'
import type { RemotingClient } from '../remoting/remoting-client.ts'
import { ServerList } from '../remoting/server-list.ts'
import { Placement } from './placement.ts'

/** How long a cached topic placement is reused. Same as in RocketMQ's brokers and clients. */
const TTL_MS = 30_000

/** How long a cached topic placement is reused if it may be wrong. */
const OUTDATED_TTL_MS = 1000

/** How long an unused entry is kept, in case no NameServer responds later. */
const UNUSED_MS_MAX = TTL_MS + 300_000

const TOPICS_MAX = 20_000

/** A topic in the cache. The object stays the same until its eviction, so it can be the key of a `WeakMap`. */
export interface PlacedTopic {
  /** The last result of the NameServers. Undefined if no broker has registered the topic. */
  readonly placement: Placement | undefined
}

interface Entry extends PlacedTopic {
  placement: Placement | undefined
  usedMs: number
  /** The last background refresh of the topic's placement. Its promise never rejects. */
  refresh: { readonly atMs: number; ttlMs: number; readonly done: Promise<unknown> } | undefined
}

/** The cache of which brokers have a topic, for all protocols. The NameServers are its source. */
export class PlacementCache {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #namesrvs: ServerList | undefined
  /** The cached topics, least recently loaded first. */
  readonly #entries = new Map<string, Entry>()

  /** @param namesrvAddrs `host:port`. Empty if there is only this broker */
  constructor(
    host: Pick<Host, 'clock' | 'log'>,
    client: Pick<RemotingClient, 'invoke'>,
    namesrvAddrs: readonly string[],
  ) {
    this.#host = host
    const onSkipped = (namesrv: string, error: unknown): void =>
      host.log.warn({ namesrv, error: messageOf(error) }, 'could not get a route from a NameServer')
    if (namesrvAddrs.length > 0)
      this.#namesrvs = new ServerList(namesrvAddrs, { clock: host.clock, client, onSkipped })
  }

  /** Returns a placement that is at most 30 s old, or the last known one while no NameServer responds. */
  async of(topic: string): Promise<Placement | undefined> {
    if (!this.#namesrvs || topic.length > RETRY_TOPIC_LENGTH_MAX) return undefined
    const { clock, log } = this.#host
    const atMs = clock.monoMs()
    let entry = this.#entries.get(topic)
    if (!entry?.refresh || atMs - entry.refresh.atMs >= entry.refresh.ttlMs) {
      entry = this.#touchEntry(topic)
      const done = this.#load(topic).catch((error) =>
        log.warn(
          { topic, error: messageOf(error) },
          'no NameServer returns the route of the topic, so its last known queues are used',
        ),
      )
      entry.refresh = { atMs, ttlMs: TTL_MS, done }
    }
    await entry.refresh?.done
    return entry.placement
  }

  /**
   * Requests the present placement. A topic that no broker has gets no entry, so unknown names evict nothing.
   * @throws MqError if no NameServer responds, or one refuses the request
   */
  async load(topic: string): Promise<Placement | undefined> {
    const before = this.find(topic)?.placement
    const placement = await this.#load(topic)
    // Reload this placement soon, because the topic may be only partly created.
    if (!placement || !before?.hasSameQueues(placement)) this.outdate(topic)
    return placement
  }

  /** Returns a topic's cache entry, without asking a NameServer. */
  find(topic: string): PlacedTopic | undefined {
    return this.#entries.get(topic)
  }

  /** Returns the entry of a topic that exists, even if no NameServer lists it, and postpones its eviction. */
  retain(topic: string): PlacedTopic {
    return this.#touchEntry(topic)
  }

  /** Expires a topic's cached placement soon, such as after its creation or a failed request to one of its brokers. */
  outdate(topic: string): void {
    const refresh = this.#entries.get(topic)?.refresh
    if (refresh) refresh.ttlMs = OUTDATED_TTL_MS
  }

  /**
   * Requests the names of all registered brokers.
   * @throws MqError as `load`
   */
  async brokerNames(): Promise<string[]> {
    return (await this.brokers()).map(({ brokerName }) => brokerName)
  }

  /** Like `brokerNames`, without those that have no master or leader now. */
  async masterNames(): Promise<string[]> {
    return (await this.brokers()).flatMap(({ brokerAddrs, brokerName }) =>
      brokerAddrs.has(MASTER_ID) ? brokerName : [],
    )
  }

  /** Requests the names of all topics from a NameServer. @throws MqError as `load` */
  async topicNames(): Promise<readonly string[]> {
    const response = await this.#namesrvs?.invoke({ code: RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER })
    return response ? decodeTopicList(bodyOf(response)).topics : []
  }

  /** Requests all registered brokers from a NameServer. @throws MqError as `load` */
  async brokers(): Promise<BrokerData[]> {
    const response = await this.#namesrvs?.invoke({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
    return response ? [...decodeClusterInfo(bodyOf(response)).brokerAddrTable.values()] : []
  }

  async #load(topic: string): Promise<Placement | undefined> {
    const extFields = { topic, ...OWN_ROUTE_FIELDS }
    const response = await this.#namesrvs?.invoke({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields })
    const isListed = response !== undefined && response.code !== ResponseCode.TOPIC_NOT_EXIST
    const placement = isListed ? new Placement(topic, decodeTopicRouteData(bodyOf(response))) : undefined
    if (placement || this.#entries.has(topic)) this.#touchEntry(topic).placement = placement
    return placement
  }

  #touchEntry(topic: string): Entry {
    const entries = this.#entries
    const nowMs = this.#host.clock.monoMs()
    const entry = entries.get(topic) ?? { placement: undefined, usedMs: nowMs, refresh: undefined }
    entry.usedMs = nowMs
    entries.delete(topic)
    entries.set(topic, entry)
    for (const [oldest, { usedMs }] of entries) {
      if (entries.size <= TOPICS_MAX && nowMs - usedMs <= UNUSED_MS_MAX) break
      entries.delete(oldest)
    }
    return entry
  }
}

/** Returns the body of a successful response. @throws MqError refused for any other */
function bodyOf({ body, code, remark = '' }: RemotingCommand): Buffer {
  if (code === ResponseCode.SUCCESS) return body
  throw new MqError('refused', `${remark} (code ${code})`)
}
