import type { Clock, Timer } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import type { Client } from '../../client/index.ts'
import { RequestCode, VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import type { Content, Dialect, NameKind, StoredMessage } from '../../protocol/model/dialect.ts'
import { decodeKafkaNodes } from '../../protocol/peer/kafka-nodes.ts'
import { Cluster, isForbidden } from '../cluster/cluster.ts'

/** After the first response, the other brokers get this long. A hanging one must not delay the command. */
const OTHERS_MS_MAX = 300

type Subject = Partial<Record<NameKind, string>>

/** The dialects of all protocols, for one command. */
export class Dialects {
  readonly all: readonly Dialect[]
  /** The stored names that the command is about. A user may have rights only to them, and none to the cluster. */
  readonly subject: Subject = {}
  readonly #clock: Clock
  readonly #client: Client | undefined
  #served: Promise<readonly Dialect[] | undefined> | undefined

  /** @param client undefined for a command without a cluster */
  constructor(all: readonly Dialect[], clock: Clock, client: Client | undefined) {
    this.all = all
    this.#clock = clock
    this.#client = client
  }

  /** Those for which a broker has a port. The brokers are asked once. Undefined if none responds. */
  served(): Promise<readonly Dialect[] | undefined> {
    this.#served ??= this.#ask()
    return this.#served
  }

  /** Those for which one broker has a port. None if it does not tell. */
  async servedAt(address: string): Promise<readonly Dialect[]> {
    const names = this.#client && (await this.#protocolsAt(new Cluster(this.#client), address))
    return names ? this.#named(names) : []
  }

  /** Undefined if the properties and the body show all of a message. */
  contentOf(message: StoredMessage): Content | undefined {
    for (const { records } of this.all) {
      const content = records?.contentOf(message)
      if (content) return content
    }
    return undefined
  }

  async #ask(): Promise<Dialect[] | undefined> {
    if (!this.#client) return undefined
    const cluster = new Cluster(this.#client)
    const addresses = await addressesOf(cluster, this.subject.topic)
    const lists: string[][] = []
    let timer: Timer | undefined
    await new Promise<unknown>((resolve, reject) => {
      const requests = addresses.map(async (address) => {
        const names = await this.#protocolsAt(cluster, address)
        if (names && lists.push(names) === 1)
          timer = this.#clock.after(OTHERS_MS_MAX, () => resolve(undefined))
      })
      Promise.all(requests).then(resolve, reject)
    })
    timer?.cancel()
    return lists.length === 0 ? undefined : this.#named(lists.flat())
  }

  #named(names: readonly string[]): Dialect[] {
    return this.all.filter(({ isAlwaysServed, name }) => isAlwaysServed || names.includes(name))
  }

  /** None for RocketMQ. Undefined if the broker does not tell. */
  async #protocolsAt(cluster: Cluster, address: string): Promise<string[] | undefined> {
    try {
      const { extFields } = await cluster.broker(address, RequestCode.TERN_GET_PROTOCOLS, {
        ...this.subject,
        [VISIBLE_ONLY]: true,
      })
      return extFields.protocols?.split(',') ?? []
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (error.code === 'notSupported') return (await earlierProtocolsAt(cluster, address)) ?? []
      // a broker may forbid the requests that it does not know
      return isForbidden(error) ? earlierProtocolsAt(cluster, address) : undefined
    }
  }
}

/** The brokers of a topic, or all if it does not exist. None after another error, which the verb reports itself. */
async function addressesOf(cluster: Cluster, topic: string | undefined): Promise<string[]> {
  try {
    if (topic === undefined) return (await cluster.brokers()).map(({ address }) => address)
    const { brokerDatas } = await cluster.client.admin.route(topic)
    return brokerDatas.flatMap(({ brokerAddrs }) => [...brokerAddrs.values()])
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return topic !== undefined && error.code === 'topicNotExist' ? addressesOf(cluster, undefined) : []
  }
}

/** TernMQ 0.2.0 tells only of its Kafka port, and only with a right to the cluster. */
async function earlierProtocolsAt(cluster: Cluster, address: string): Promise<string[] | undefined> {
  try {
    const { body } = await cluster.broker(address, RequestCode.TERN_GET_KAFKA_NODES)
    return decodeKafkaNodes(body).ownId >= 0 ? ['kafka'] : []
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}
