import { type ClusterInfo, decodeClusterInfo } from '../protocol/body/cluster-info.ts'
import type { TopicRouteData } from '../protocol/body/topic-route-data.ts'
import type { CommandParts, RemotingCommand } from '../protocol/frame/remoting-command.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import {
  ALL_GROUPS_FIELD,
  CHANGED_GROUPS_FIELD,
  EXPLICIT_VALUES_FIELD,
  SCOPE_FIELD,
} from '../protocol/model/change-scope.ts'
import type { MessageQueue } from '../protocol/model/message-queue.ts'
import { SystemTopic } from '../protocol/model/names.ts'
import { PERMISSION_DEFAULT } from '../protocol/model/permission.ts'
import { type AbortOptions, abortable } from './async/abortable.ts'
import {
  check,
  checkOptions,
  checkTopicName,
  finiteCount,
  messageQueue,
  type RulesOf,
  required,
  signalOf,
  text,
} from './checks.ts'
import { ClientError, clientErrorOf, refusalOf } from './client-error.ts'
import type { Boundary } from './cluster/broker-requests.ts'
import type { ClientInstance } from './cluster/client-instance.ts'

/** Request timeout, as in mqadmin. A busy RocketMQ broker can need over 3 s for GET_BROKER_RUNTIME_INFO. */
const TIMEOUT_MS = 5000

/** Timeout for slow requests, such as for a group's offsets in 100,000 queues, which the broker reads in slices. */
const PROGRESS_TIMEOUT_MS = 15_000

/** Codes of the requests that get the longer timeout. For some, the broker waits 10 s for its webhook or bucket. */
const SLOW_CODES: readonly number[] = [
  RequestCode.QUERY_MESSAGE,
  31_157, // TERN_IMPORT_DEVICES of the module mqtt
  RequestCode.GET_CONSUME_STATS,
  RequestCode.DELETE_EXPIRED_COMMITLOG,
  RequestCode.TERN_TEST_ALERT,
  RequestCode.TERN_CHECK_TIER,
  RequestCode.TERN_PLAN_OPERATION,
  RequestCode.TERN_START_OPERATION,
]

/** An admin request: its code, header fields and body. */
export type AdminRequest = Pick<CommandParts, 'code' | 'extFields' | 'body'>

/** A topic to create, and the brokers that get it. */
export interface NewTopic {
  /** Name of the topic. */
  readonly topic: string
  /** Number of read queues and of write queues on each broker. Default: 8. */
  readonly queueCount?: number
  /** Permission of the topic: 4 read, 2 write, 6 both. Default: 6. */
  readonly perm?: number
  /** Creates the topic only on brokers of this cluster. Default: all clusters. */
  readonly cluster?: string
  /** Creates the topic only on this broker. Default: all brokers. */
  readonly brokerName?: string
}

const newTopicRules: RulesOf<NewTopic> = {
  topic: required(text),
  queueCount: finiteCount(1),
  perm: finiteCount(0),
  cluster: text,
  brokerName: text,
}

/** Administers a cluster: topics, routes and offsets. Every method throws ClientError. */
export class Admin {
  readonly #instance: ClientInstance

  constructor(instance: ClientInstance) {
    this.#instance = instance
  }

  /**
   * Creates or updates a topic on the selected masters. Waits up to 3 s until a NameServer has its route, so
   * that the next send finds the queues. In a cluster with a catalogue, a new topic gets up to 8 broker groups, and an
   * existing one gets another only with `brokerName`.
   * @throws ClientError notFound when no master matches
   */
  async createTopic(newTopic: NewTopic, options?: AbortOptions): Promise<void> {
    checkOptions(newTopic, newTopicRules)
    signalOf(options)
    const { topic, queueCount = 8, perm = PERMISSION_DEFAULT, cluster, brokerName } = newTopic
    checkTopicName(topic)
    const { brokerAddrTable } = await this.clusterInfo(options)
    const masters = [...brokerAddrTable.values()]
      .filter((broker) => cluster === undefined || broker.cluster === cluster)
      .filter((broker) => brokerName === undefined || broker.brokerName === brokerName)
      .flatMap(({ brokerAddrs, brokerName: name }) => {
        const address = brokerAddrs.get(0)
        return address === undefined ? [] : [{ name, address }]
      })
    if (masters.length === 0)
      throw new ClientError(
        'notFound',
        `cannot create topic ${topic}: no matching master broker is registered`,
      )
    const extFields = {
      topic,
      defaultTopic: SystemTopic.AUTO_CREATE,
      readQueueNums: String(queueCount),
      writeQueueNums: String(queueCount),
      perm: String(perm),
      topicFilterType: 'SINGLE_TAG',
      topicSysFlag: '0',
      order: 'false',
      [SCOPE_FIELD]: brokerName === undefined ? 'cluster' : 'broker',
      [EXPLICIT_VALUES_FIELD]: 'read,write,perm',
    }
    const command = { code: RequestCode.UPDATE_AND_CREATE_TOPIC, extFields }
    // In a cluster with a catalogue, one request covers all broker groups, and the catalogue picks some of them.
    const reached = new Set<string>()
    const placed = new Set<string>()
    const put = async ({ address, name }: (typeof masters)[number]): Promise<void> => {
      if (reached.has(name)) return
      const fields = (await this.ask(address, command, options)).extFields
      for (const each of fields[ALL_GROUPS_FIELD]?.split(';') ?? [name]) reached.add(each)
      for (const each of fields[CHANGED_GROUPS_FIELD]?.split(';') ?? [name]) placed.add(each)
    }
    const first = masters.slice(0, 1).map(put)
    await Promise.allSettled(first)
    await Promise.all([...first, ...masters.slice(1).map(put)])
    const hasQueues = ({ queueDatas }: TopicRouteData): boolean =>
      masters.every(
        ({ name }) =>
          !placed.has(name) ||
          queueDatas.some((queues) => queues.brokerName === name && queues.writeQueueNums === queueCount),
      )
    await abortable(this.#instance.routes.awaitRoute(topic, hasQueues), options?.signal)
  }

  /** Returns all brokers that are registered at the NameServer. */
  async clusterInfo(options: AbortOptions = {}): Promise<ClusterInfo> {
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO }
    const { body } = await this.askNamesrv(request, options)
    try {
      return decodeClusterInfo(body)
    } catch (error) {
      throw clientErrorOf(error)
    }
  }

  /**
   * Sends any request to a NameServer.
   * @throws ClientError for every response code but SUCCESS
   */
  async askNamesrv(request: AdminRequest, options?: AbortOptions): Promise<RemotingCommand> {
    const signal = signalOf(options)
    const response = await abortable(this.#instance.namesrv.invoke(request), signal)
    if (response.code !== ResponseCode.SUCCESS)
      throw refusalOf(response, `NameServer ${this.#instance.namesrv.current}`)
    return response
  }

  /**
   * Sends any request to the broker or NameServer at `host:port`.
   * @throws ClientError for every response code but SUCCESS
   */
  async ask(address: string, request: AdminRequest, options?: AbortOptions): Promise<RemotingCommand> {
    const signal = signalOf(options)
    const kind = this.#instance.namesrv.addresses.includes(address) ? 'NameServer' : 'broker'
    const timeoutMs = SLOW_CODES.includes(request.code) ? PROGRESS_TIMEOUT_MS : TIMEOUT_MS
    return abortable(this.#instance.brokers.call(address, request, { kind, timeoutMs }), signal)
  }

  /** Addresses of the configured NameServers. */
  get namesrvAddresses(): readonly string[] {
    return this.#instance.namesrv.addresses
  }

  /**
   * Loads the current route of a topic.
   * @throws ClientError topicNotExist
   */
  async route(topic: string, options?: AbortOptions): Promise<TopicRouteData> {
    const signal = signalOf(options)
    check('topic', topic, text)
    return (await abortable(this.#instance.routes.loadNow(topic), signal)).data
  }

  /**
   * Returns the readable queues of a topic, sorted by broker and queue id.
   * @throws ClientError topicNotExist
   */
  async queues(topic: string, options?: AbortOptions): Promise<readonly MessageQueue[]> {
    const signal = signalOf(options)
    check('topic', topic, text)
    return (await abortable(this.#instance.routes.loadNow(topic), signal)).readQueues
  }

  /** Returns the offset that the next message of a queue will get. */
  async maxOffset(queue: MessageQueue, options: AbortOptions = {}): Promise<number> {
    return this.#withRoute(queue, options, () => this.#instance.brokers.maxOffset(queue))
  }

  /** Returns the offset of the oldest message that is still stored. */
  async minOffset(queue: MessageQueue, options: AbortOptions = {}): Promise<number> {
    return this.#withRoute(queue, options, () => this.#instance.brokers.minOffset(queue))
  }

  /**
   * Returns the offset of the first message that was stored at this time or later, or the end of
   * the queue.
   * @param timestampMs milliseconds since 1970
   */
  async searchOffset(
    queue: MessageQueue,
    timestampMs: number,
    boundary?: Boundary,
    options: AbortOptions = {},
  ): Promise<number> {
    return this.#withRoute(queue, options, () =>
      this.#instance.brokers.searchOffset(queue, timestampMs, boundary),
    )
  }

  /** Returns the offset that a group has committed for a queue, or undefined if there is none. */
  async committedOffset(
    group: string,
    queue: MessageQueue,
    options: AbortOptions = {},
  ): Promise<number | undefined> {
    return this.#withRoute(queue, options, () => this.#instance.brokers.committedOffset(group, queue))
  }

  /** Loads the route of the topic, then sends the request. */
  async #withRoute<Value>(
    queue: MessageQueue,
    options: AbortOptions,
    ask: () => Promise<Value>,
  ): Promise<Value> {
    check('queue', queue, messageQueue)
    const signal = signalOf(options)
    return abortable(this.#instance.routes.load(queue.topic).then(ask), signal)
  }
}
