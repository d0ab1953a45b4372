import { MqError, messageOf } from '../../../base/errors.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { Broker } from '../../../broker/broker.ts'
import { decodeClusterInfo } from '../../../protocol/body/cluster-info.ts'
import { decodeTopicRouteData, type TopicRouteData } from '../../../protocol/body/topic-route-data.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { MessageQueue } from '../../../protocol/model/message-queue.ts'
import { RETRY_TOPIC_LENGTH_MAX } from '../../../protocol/model/names.ts'
import { isReadable } from '../../../protocol/model/permission.ts'
import { routedQueues } from '../../../protocol/model/queue-mapping.ts'
import type { RemotingClient } from '../../../remoting/remoting-client.ts'
import { ServerList } from '../../../remoting/server-list.ts'

/** How long a route is cached. Same as in RocketMQ's brokers and clients. */
const ROUTE_TTL_MS = 30_000

/** How long it is cached when a request to one of its brokers has failed. */
const FAILED_TTL_MS = 1000

/** Maximum number of cached topics. */
const ROUTES_MAX = 10_000

/** How long a route that nobody asks for is kept, in case no NameServer responds later. */
const UNUSED_MS_MAX = 300_000

const QUEUES_PER_STEP = 1024
const QUEUES_PER_SLICE = 16 * QUEUES_PER_STEP

interface Route {
  readonly loadedMs: number
  untilMs: number
  /** Undefined if no broker has the topic. */
  readonly data: Promise<TopicRouteData | undefined>
}

/**
 * The queues of a topic on all brokers of the cluster. The queues of this broker are read from its
 * own table, the others from the NameServers, at most twice a minute per topic.
 */
export class ClusterQueues {
  readonly #broker: Broker
  readonly #client: Pick<RemotingClient, 'invoke'>
  readonly #routes = new Map<string, Route>()
  #namesrvs: ServerList | undefined

  constructor(broker: Broker, client: Pick<RemotingClient, 'invoke'>) {
    this.#broker = broker
    this.#client = client
  }

  /** NameServers as `host:port`. Empty if there is only this broker. */
  set namesrvAddrs(addresses: readonly string[]) {
    const { clock, log } = this.#broker.host
    const onSkipped = (namesrv: string, error: unknown): void =>
      log.warn({ namesrv, error: messageOf(error) }, 'could not get a route from a NameServer')
    this.#namesrvs =
      addresses.length === 0
        ? undefined
        : new ServerList(addresses, { clock, client: this.#client, onSkipped })
  }

  /** Returns the readable queues of a topic. Undefined if no broker has it. */
  async queuesOf(topic: string): Promise<MessageQueue[] | undefined> {
    const { brokerName } = this.#broker.settings
    const counts = ((await this.#route(topic))?.queueDatas ?? [])
      .filter((data) => data.brokerName !== brokerName && isReadable(data.perm))
      .map((data) => [data.brokerName, data.readQueueNums] as const)
    const own = this.#broker.topics.get(topic)
    if (own && isReadable(own.config.perm)) counts.push([brokerName, own.readQueueNums])
    const slices = new WorkSlices(this.#broker.host.clock, QUEUES_PER_SLICE)
    const queues: MessageQueue[] = []
    for (const [name, count] of counts)
      for (let queueId = 0; queueId < count; queueId++) {
        if (queueId > 0 && queueId % QUEUES_PER_STEP === 0 && slices.isDue(QUEUES_PER_STEP))
          await slices.pause()
        queues.push({ topic, brokerName: name, queueId })
      }
    return own || queues.length > 0 ? queues : undefined
  }

  /** Returns the address of a master that has a topic, or of a slave while there is none. */
  async addressOf(topic: string, brokerName: string): Promise<string | undefined> {
    const found = (await this.#route(topic))?.brokerDatas.find((data) => data.brokerName === brokerName)
    return found?.brokerAddrs.get(MASTER_ID) ?? found?.brokerAddrs.values().next().value
  }

  /** Returns the name of the broker that leads a queue of a static topic. */
  async leaderOf(topic: string, id: number): Promise<string | undefined> {
    return routedQueues(topic, (await this.#route(topic))?.topicQueueMappingByBroker)[id]?.leader
  }

  /**
   * Requests the present route of a topic from the NameServers. Undefined if no broker has registered it.
   * @throws MqError if no NameServer responds, or one refuses the request
   */
  async load(topic: string): Promise<TopicRouteData | undefined> {
    const extFields = { topic, acceptStandardJsonOnly: 'true' }
    const response = await this.#namesrvs?.invoke({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields })
    if (!response || response.code === ResponseCode.TOPIC_NOT_EXIST) return undefined
    if (response.code === ResponseCode.SUCCESS) return decodeTopicRouteData(response.body)
    throw new MqError('refused', `${response.remark ?? ''} (code ${response.code})`)
  }

  /**
   * Requests the names of all registered brokers from the NameServers.
   * @throws MqError as `load`
   */
  async brokerNames(): Promise<string[]> {
    const response = await this.#namesrvs?.invoke({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
    if (!response) return []
    if (response.code === ResponseCode.SUCCESS)
      return [...decodeClusterInfo(response.body).brokerAddrTable.keys()]
    throw new MqError('refused', `${response.remark ?? ''} (code ${response.code})`)
  }

  /** Loads the route of a topic again soon. */
  outdate(topic: string): void {
    const known = this.#routes.get(topic)
    if (known) known.untilMs = Math.min(known.untilMs, known.loadedMs + FAILED_TTL_MS)
  }

  #route(topic: string): Promise<TopicRouteData | undefined> {
    if (!this.#namesrvs || topic.length > RETRY_TOPIC_LENGTH_MAX) return Promise.resolve(undefined)
    const nowMs = this.#broker.host.clock.monoMs()
    const known = this.#routes.get(topic)
    if (known && nowMs < known.untilMs) return known.data
    const data = this.#routed(topic, known?.data)
    this.#routes.delete(topic)
    this.#routes.set(topic, { loadedMs: nowMs, untilMs: nowMs + ROUTE_TTL_MS, data })
    for (const [oldest, { untilMs }] of this.#routes) {
      if (this.#routes.size <= ROUTES_MAX && nowMs - untilMs <= UNUSED_MS_MAX) break
      this.#routes.delete(oldest)
    }
    return data
  }

  /** @param before the previous result, which is used if no NameServer responds */
  async #routed(
    topic: string,
    before: Promise<TopicRouteData | undefined> | undefined,
  ): Promise<TopicRouteData | undefined> {
    try {
      return await this.load(topic)
    } catch (error) {
      this.#broker.host.log.warn(
        { topic, error: messageOf(error) },
        'no NameServer returns the route of the topic, so its last known queues are used',
      )
      return before
    }
  }
}
