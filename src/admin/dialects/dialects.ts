import type { Clock, Timer } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import type { Client } from '../../client/index.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Content, Dialect, NameKind, StoredMessage } from '../../protocol/model/dialect.ts'
import { Cluster } from '../cluster/cluster.ts'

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
        const names = await protocolsAt(cluster, address, this.subject)
        if (names && lists.push(names) === 1)
          timer = this.#clock.after(OTHERS_MS_MAX, () => resolve(undefined))
      })
      Promise.all(requests).then(resolve, reject)
    })
    timer?.cancel()
    if (lists.length === 0) return undefined
    return this.all.filter(({ isAlwaysServed, name }) => isAlwaysServed || lists.flat().includes(name))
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

/** None for RocketMQ and for TernMQ 0.2, which refuse the request. Undefined without a response. */
async function protocolsAt(
  cluster: Cluster,
  address: string,
  subject: Subject,
): Promise<string[] | undefined> {
  try {
    const { extFields } = await cluster.broker(address, RequestCode.TERN_GET_PROTOCOLS, subject)
    return extFields.protocols?.split(',') ?? []
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return error.code === 'notSupported' ? [] : undefined
  }
}
