import type { Clock, Timer } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import type { Client } from '../../client/index.ts'
import { RequestCode, VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import type { ClientMessageView, Dialect, NameKind, StoredMessage } from '../../protocol/model/dialect.ts'
import { decodeKafkaNodes } from '../../protocol/peer/kafka-nodes.ts'
import { Cluster, isForbidden } from '../cluster/cluster.ts'

/** How long to wait for the other brokers after the first response, so that a hung one does not delay the command. */
const OTHER_BROKERS_WAIT_MS = 300

type Subject = Partial<Record<NameKind, string>>

/** Gives one command the dialects (naming and message conventions) of all protocols, and finds the enabled ones. */
export class Dialects {
  readonly all: readonly Dialect[]
  /** The topic and group that the command acts on. A user may have rights only to these, and none to the cluster. */
  readonly subject: Subject = {}
  readonly #clock: Clock
  readonly #client: Client | undefined
  #enabledDialects: Promise<readonly Dialect[] | undefined> | undefined

  /** @param client undefined for a command without a cluster */
  constructor(all: readonly Dialect[], clock: Clock, client: Client | undefined) {
    this.all = all
    this.#clock = clock
    this.#client = client
  }

  /** The dialects of the protocols that any broker listens for. Cached; undefined if no broker responds. */
  served(): Promise<readonly Dialect[] | undefined> {
    this.#enabledDialects ??= this.#fetchEnabledDialects()
    return this.#enabledDialects
  }

  /** The dialects of the protocols that one broker listens for. Empty if the broker does not report them. */
  async enabledDialectsAt(address: string): Promise<readonly Dialect[]> {
    const names = await this.protocolsAt(address)
    return names ? this.#dialectsNamed(names) : []
  }

  /** The protocols that one broker listens for, also those without a dialect. Undefined if it does not report them. */
  async protocolsAt(address: string): Promise<readonly string[] | undefined> {
    return this.#client && this.#protocolsAt(new Cluster(this.#client), address)
  }

  /** Decodes a message's protocol-specific content. Undefined if its properties and body already show everything. */
  contentOf(message: StoredMessage): ClientMessageView | undefined {
    for (const { records } of this.all) {
      const content = records?.contentOf(message)
      if (content) return content
    }
    return undefined
  }

  async #fetchEnabledDialects(): Promise<Dialect[] | undefined> {
    if (!this.#client) return undefined
    const cluster = new Cluster(this.#client)
    const addresses = await addressesOf(cluster, this.subject.topic)
    const lists: string[][] = []
    let timer: Timer | undefined
    await new Promise<unknown>((resolve, reject) => {
      const requests = addresses.map(async (address) => {
        const names = await this.#protocolsAt(cluster, address)
        if (names && lists.push(names) === 1)
          timer = this.#clock.after(OTHER_BROKERS_WAIT_MS, () => resolve(undefined))
      })
      Promise.all(requests).then(resolve, reject)
    })
    timer?.cancel()
    return lists.length === 0 ? undefined : this.#dialectsNamed(lists.flat())
  }

  #dialectsNamed(names: readonly string[]): Dialect[] {
    return this.all.filter(({ isAlwaysServed, name }) => isAlwaysServed || names.includes(name))
  }

  /** Asks a broker which protocols it serves. Empty for RocketMQ; undefined if the broker does not say. */
  async #protocolsAt(cluster: Cluster, address: string): Promise<string[] | undefined> {
    try {
      const { extFields } = await cluster.broker(address, RequestCode.TERN_GET_PROTOCOLS, {
        ...this.subject,
        [VISIBLE_ONLY]: true,
      })
      return extFields.protocols?.split(',') ?? []
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (error.code === 'notSupported') return (await legacyProtocolsAt(cluster, address)) ?? []
      // An older broker may deny the protocol query as unknown, so fall back to the query that it supports.
      return isForbidden(error) ? legacyProtocolsAt(cluster, address) : undefined
    }
  }
}

/** Addresses of a topic's brokers, or of all if it does not exist. Empty on other errors, which the command reports. */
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

/** Fallback for TernMQ 0.2.0, which reports only its Kafka port, and only to a user with cluster permission. */
async function legacyProtocolsAt(cluster: Cluster, address: string): Promise<string[] | undefined> {
  try {
    const { body } = await cluster.broker(address, RequestCode.TERN_GET_KAFKA_NODES)
    return decodeKafkaNodes(body).ownId >= 0 ? ['kafka'] : []
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}
