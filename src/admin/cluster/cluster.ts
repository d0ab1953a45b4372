import { ClientError } from '../../client/client-error.ts'
import { brokerNameOf, physicalQueues, topicRouteOf } from '../../client/cluster/topic-route.ts'
import type { AdminRequest, Client } from '../../client/index.ts'
import type { BrokerData } from '../../protocol/body/topic-route-data.ts'
import { NAMESRV_WAITING_TEXT } from '../../protocol/catalogue/status.ts'
import { reasonIfIgnored } from '../../protocol/frame/ignored-change.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { requestCodeName } from '../../protocol/frame/request-code.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import { topicAt } from './broker-tables.ts'
import { mapConcurrently } from './many-requests.ts'
import { adviceForMaster, mostCompleteSlave } from './master-advice.ts'
import { unregisteredBrokerReason } from './refused-brokers.ts'
import { type BrokerAddress, codeOf, type HeaderFields, type RequestId, type Servers } from './servers.ts'

export type { BrokerAddress, HeaderFields as Fields } from './servers.ts'

/** Selects brokers. Default: all masters. */
export interface BrokerChoice {
  readonly cluster?: string | undefined
  /** Name of a broker, or `host:port`. */
  readonly broker?: string | undefined
}

/** Callbacks that print notices and warnings, such as about broker groups without a master. */
export interface NoticeSink {
  notify(text: string): void
  warn(text: string): void
}

/** Access to the brokers and NameServers of a cluster. All methods throw ClientError. */
export class Cluster implements Servers {
  readonly client: Client
  readonly #notices: NoticeSink | undefined
  readonly #printedNotices = new Set<string>()
  #hasLeftOutBroker = false

  constructor(client: Client, hints?: NoticeSink) {
    this.client = client
    this.#notices = hints
  }

  /** Whether a lookup of masters has skipped a broker group because it has no running master. */
  get hasLeftOutBroker(): boolean {
    return this.#hasLeftOutBroker
  }

  /** Sends a request to a NameServer. Undefined header fields are left out. */
  async namesrv(code: number, fields: HeaderFields = {}, body?: Buffer): Promise<RemotingCommand> {
    try {
      return await this.client.admin.askNamesrv(requestOf(code, fields, body))
    } catch (error) {
      throw isUnsupported(error)
        ? unsupportedRequestError(
            'This server',
            code,
            error,
            'If it is a broker, use the address of the NameServer (port 9876 by default)',
          )
        : error
    }
  }

  /**
   * Sends a request to the broker at an address.
   * @throws ClientError notMaster when a slave has ignored a change
   */
  async broker(
    address: string,
    code: RequestId,
    fields: HeaderFields = {},
    body?: Buffer,
  ): Promise<RemotingCommand> {
    const response = await this.#sendRequest(address, code, fields, body)
    const reason = reasonIfIgnored(response)
    if (reason !== undefined) throw new ClientError('notMaster', reason)
    return response
  }

  async #sendRequest(
    address: string,
    code: RequestId,
    fields: HeaderFields,
    body?: Buffer,
  ): Promise<RemotingCommand> {
    try {
      return await this.client.admin.ask(address, requestOf(codeOf(code), fields, body))
    } catch (error) {
      throw isUnsupported(error) ? unsupportedRequestError(`server ${address}`, code, error) : error
    }
  }

  /**
   * Sends a request to every NameServer of the client, even if some do not respond.
   * @throws the first error, after all have responded or failed
   */
  async eachNamesrv(
    code: number,
    fields: HeaderFields = {},
    body?: Buffer,
  ): Promise<Map<string, RemotingCommand>> {
    const requests = this.client.admin.namesrvAddresses.map(
      async (address) => [address, await this.broker(address, code, fields, body)] as const,
    )
    await Promise.allSettled(requests)
    return new Map(await Promise.all(requests))
  }

  /**
   * Deletes from every NameServer what the brokers have already deleted. Tolerates a NameServer that does not respond
   * or waits for the catalogue, and a user who has rights only to the deleted items.
   * @returns notes for the user about such NameServers
   * @throws ClientError if a NameServer fails otherwise, or if none responds
   */
  async cleanNamesrvs(
    requests: readonly (readonly [code: number, fields: HeaderFields])[],
  ): Promise<string[]> {
    const { namesrvAddresses } = this.client.admin
    const refusals: string[] = []
    const failures = await Promise.all(
      namesrvAddresses.map(async (address) => {
        try {
          await mapConcurrently(requests, ([code, fields]) => this.broker(address, code, fields))
          return []
        } catch (error) {
          if (isUnreachableError(error)) return [{ address, error }]
          if (!isForbidden(error) && !isNamesrvNotReadyError(error)) throw error
          refusals.push(`NameServer ${address} was left out: ${error.message}`)
          return []
        }
      }),
    )
    const silent = failures.flat()
    if (silent[0] && silent.length === namesrvAddresses.length) throw silent[0].error
    return silent
      .map(
        ({ address, error }) =>
          `NameServer ${address} was left out, as it does not respond: ${error.message}`,
      )
      .concat(refusals)
  }

  /** All brokers, sorted by cluster, name and id. */
  async brokers(): Promise<BrokerAddress[]> {
    const { brokerAddrTable } = await this.client.admin.clusterInfo()
    return [...brokerAddrTable.values()].flatMap(addressesOf).sort(compareBrokers)
  }

  /**
   * The selected brokers with their replicas.
   * @throws ClientError notFound when there is none
   */
  async selectedBrokers({ cluster, broker }: BrokerChoice): Promise<BrokerAddress[]> {
    if (broker?.includes(':')) return [{ cluster: '', brokerName: broker, brokerId: 0, address: broker }]
    const all = await this.brokers()
    const found = all.filter(
      (each) =>
        (cluster === undefined || each.cluster === cluster) &&
        (broker === undefined || each.brokerName === broker),
    )
    if (found.length > 0) return found
    const waiting = cluster === undefined ? await unregisteredBrokerReason(this, broker) : undefined
    if (waiting !== undefined) throw new ClientError('notFound', waiting)
    if (all.length === 0)
      throw new ClientError(
        'notFound',
        `No broker is registered at ${this.client.admin.namesrvAddresses.join(';')}. Start one with ternmq start, or check its log.`,
      )
    const wanted = [cluster !== undefined && `cluster ${cluster}`, broker !== undefined && `broker ${broker}`]
    const registered = [...new Set(all.map((each) => `${each.brokerName} of ${each.cluster}`))].join(', ')
    throw new ClientError(
      'notFound',
      `There is no ${wanted.filter(Boolean).join(' with ')}. Registered brokers: ${registered}`,
    )
  }

  /**
   * The selected masters, for requests that change something. Warns of brokers that have none.
   * @throws ClientError notFound when there is none
   */
  async masters(choice: BrokerChoice = {}): Promise<BrokerAddress[]> {
    return this.#mastersIn(await this.selectedBrokers(choice))
  }

  /**
   * The selected masters, and a slave in place of each that is down. For requests that change
   * nothing.
   * @throws ClientError notFound when there is none
   */
  async readableBrokers(choice: BrokerChoice = {}): Promise<BrokerAddress[]> {
    return this.#readableBrokersIn(await this.selectedBrokers(choice))
  }

  /**
   * The first of the selected masters.
   * @throws ClientError notFound when there is none
   */
  async firstMaster(choice: BrokerChoice = {}): Promise<BrokerAddress> {
    return (await this.masters(choice))[0] as BrokerAddress
  }

  /**
   * The masters that have a topic. Warns of broker groups without a master.
   * @throws ClientError topicNotExist, notFound
   */
  async mastersOf(topic: string): Promise<BrokerAddress[]> {
    return this.#mastersIn(await this.#brokersOf(topic))
  }

  /**
   * The masters that have a topic, and a slave in place of each that is down.
   * @throws ClientError topicNotExist
   */
  async readableBrokersOf(topic: string): Promise<BrokerAddress[]> {
    return this.#readableBrokersIn(await this.#brokersOf(topic))
  }

  /**
   * Returns the masters among these brokers, for the preview of a change, and warns of slaves, which the change would
   * not reach. If there is no master, returns all brokers.
   */
  changeableBrokers(readable: readonly BrokerAddress[]): readonly BrokerAddress[] {
    const masters = readable.filter(isMaster)
    for (const { brokerName } of readable.filter((each) => !isMaster(each)))
      this.#printOnce('warn', `${brokerName} has no running master now, so the change cannot be made there.`)
    return masters.length > 0 ? masters : readable
  }

  /**
   * A topic's readable queues as brokers store them. For a static topic, clients use other, logical queues.
   * @throws ClientError topicNotExist
   */
  async physicalQueues(topic: string): Promise<MessageQueue[]> {
    return physicalQueues(topic, await this.client.admin.route(topic))
  }

  /**
   * Returns a function that names the broker that handles a queue of this topic.
   * @throws ClientError topicNotExist
   */
  async brokerNames(topic: string): Promise<(queue: MessageQueue) => string> {
    const route = topicRouteOf(topic, await this.client.admin.route(topic))
    return (queue) => brokerNameOf(route, queue)
  }

  async #brokersOf(topic: string): Promise<BrokerAddress[]> {
    const { brokerDatas } = await this.client.admin.route(topic)
    return brokerDatas.flatMap(addressesOf).sort(compareBrokers)
  }

  async #mastersIn(brokers: readonly BrokerAddress[]): Promise<BrokerAddress[]> {
    const masters = firstOfEachGroup(brokers).filter(isMaster)
    const slaves = slavesWithoutMaster(brokers)
    if (masters.length === 0 && slaves.length > 0) throw await noMasterError(this, slaves, brokers)
    this.#hasLeftOutBroker ||= slaves.length > 0
    for (const { brokerName } of slaves)
      this.#printOnce('warn', `${brokerName} has no running master now, so this command leaves it out.`)
    return masters
  }

  async #readableBrokersIn(brokers: readonly BrokerAddress[]): Promise<BrokerAddress[]> {
    return Promise.all(
      firstOfEachGroup(brokers).map(async (first) => {
        if (isMaster(first)) return first
        const slave = await mostCompleteSlave(this, groupOf(first, brokers))
        this.#printOnce(
          'notify',
          `${first.brokerName} has no running master now. Its slave ${slave.address} is read instead.`,
        )
        return slave
      }),
    )
  }

  /** Prints a notice or warning, unless the same text was printed before. */
  #printOnce(how: keyof NoticeSink, hint: string): void {
    if (this.#printedNotices.has(hint)) return
    this.#printedNotices.add(hint)
    this.#notices?.[how](hint)
  }

  /** Settings of a topic on a broker. Undefined if it does not exist there. */
  async topicConfig(address: string, topic: string): Promise<TopicConfig | undefined> {
    return (await topicAt(this, address, topic))?.config
  }
}

function requestOf(code: number, fields: HeaderFields, body: Buffer | undefined): AdminRequest {
  const extFields: Record<string, string> = {}
  for (const name in fields) if (fields[name] !== undefined) extFields[name] = String(fields[name])
  return body ? { code, extFields, body } : { code, extFields }
}

/** Whether an error means that a server cannot be reached. */
export function isUnreachableError(error: unknown): error is ClientError {
  return error instanceof ClientError && (error.code === 'connectionLost' || error.code === 'timeout')
}

function isNamesrvNotReadyError(error: unknown): error is ClientError {
  return error instanceof ClientError && error.message.includes(NAMESRV_WAITING_TEXT)
}

function isUnsupported(error: unknown): error is ClientError {
  // A broker below a feature's level knows the request, and its own text says what to do.
  return (
    error instanceof ClientError && error.code === 'notSupported' && !error.message.includes('feature level')
  )
}

/** Builds the error for an unsupported request. Adds the request's name, as servers return only its number. */
function unsupportedRequestError(
  server: string,
  code: RequestId,
  cause: ClientError,
  advice = '',
): ClientError {
  const { responseCode } = cause
  const options = { cause, ...(responseCode !== undefined && { responseCode }) }
  return new ClientError(
    'notSupported',
    `${server} does not support ${typeof code === 'number' ? (requestCodeName(code) ?? code) : code.name}${advice && `. ${advice}`}`,
    options,
  )
}

function addressesOf({ cluster, brokerName, brokerAddrs }: BrokerData): BrokerAddress[] {
  return [...brokerAddrs].map(([brokerId, address]) => ({ cluster, brokerName, brokerId, address }))
}

export function isMaster({ brokerId }: BrokerAddress): boolean {
  return brokerId === 0
}

/** Picks the broker with the lowest id from each broker group: the master, unless it is down. */
function firstOfEachGroup(sorted: readonly BrokerAddress[]): BrokerAddress[] {
  const first = new Map<string, BrokerAddress>()
  for (const broker of sorted) {
    const name = `${broker.cluster}/${broker.brokerName}`
    if (!first.has(name)) first.set(name, broker)
  }
  return [...first.values()]
}

/**
 * Returns the first slave of each broker group that has no registered master.
 * @param sorted the brokers, sorted by cluster, name and id
 */
export function slavesWithoutMaster(sorted: readonly BrokerAddress[]): BrokerAddress[] {
  return firstOfEachGroup(sorted).filter((broker) => !isMaster(broker))
}

/** The replicas in the same broker group, that is, with the same broker name. */
function groupOf({ brokerName, cluster }: BrokerAddress, all: readonly BrokerAddress[]): BrokerAddress[] {
  return all.filter((each) => each.brokerName === brokerName && each.cluster === cluster)
}

async function noMasterError(
  cluster: Servers,
  slaves: readonly BrokerAddress[],
  all: readonly BrokerAddress[],
): Promise<ClientError> {
  const names = slaves.map(({ brokerName }) => brokerName).join(', ')
  const text = `${names} ${slaves.length === 1 ? 'has' : 'have'} no running master, which this command needs`
  const advice = await adviceForMaster(
    cluster,
    await mostCompleteSlave(cluster, groupOf(slaves[0] as BrokerAddress, all)),
  )
  return new ClientError('notFound', `${text}. ${advice.charAt(0).toUpperCase()}${advice.slice(1)}`)
}

function compareBrokers(one: BrokerAddress, other: BrokerAddress): number {
  const left = `${one.cluster}\0${one.brokerName}`
  const right = `${other.cluster}\0${other.brokerName}`
  if (left === right) return one.brokerId - other.brokerId
  return left < right ? -1 : 1
}

/** Whether an error means that the server supports the request but denies it to this user. */
export function isForbidden(error: unknown): error is ClientError & { readonly code: 'noPermission' } {
  return error instanceof ClientError && error.code === 'noPermission'
}

/** A `catch` handler that ignores a missing topic and rethrows all other errors. */
export function allowMissingTopic(error: unknown): undefined {
  if (error instanceof ClientError && error.code === 'topicNotExist') return undefined
  throw error
}
