import { Cluster } from '../../admin/cluster/cluster.ts'
import type { Clock } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import type { Client } from '../../client/index.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { LOGIN_CHECK } from '../../protocol/frame/signature.ts'
import { SystemTopic } from '../../protocol/model/names.ts'

/** After this time, the servers are asked again whether they have users. */
const KNOWN_MS = 5000

/** Represents the NameServer in a list of addresses. */
const NAMESRV = ''

/** Lends a client that signs nothing. */
type UseUnsigned = <Result>(work: (client: Client) => Promise<Result>) => Promise<Result>

/**
 * Lets the cluster decide about logins, as this process has no users of its own. It sends requests that need a
 * signature, but no permission. A wrong result grants no rights: servers check each later request too.
 */
export class ClusterLogins {
  readonly #clock: Clock
  readonly #useUnsigned: UseUnsigned
  #known: { readonly guarded: Promise<string[]>; untilMs: number } | undefined

  constructor(clock: Clock, useUnsigned: UseUnsigned) {
    this.#clock = clock
    this.#useUnsigned = useUnsigned
  }

  /** @throws ClientError when the cluster cannot be reached */
  async needsLogin(): Promise<boolean> {
    return (await this.#guarded()).length > 0
  }

  /**
   * Whether a server that has users accepts the signature of this client. Others would accept any.
   * @throws ClientError when none of them responds
   */
  async accepts(client: Client): Promise<boolean> {
    return firstAcceptance((await this.#guarded()).map((server) => isAccepted(client, server)))
  }

  /** The servers that refuse unsigned requests. */
  #guarded(): Promise<string[]> {
    if (this.#known && this.#clock.monoMs() < this.#known.untilMs) return this.#known.guarded
    const known = { guarded: this.#useUnsigned(guardedServers), untilMs: Number.POSITIVE_INFINITY }
    const keepFor = (ms: number): void => {
      known.untilMs = this.#clock.monoMs() + ms
    }
    known.guarded.then(
      () => keepFor(KNOWN_MS),
      () => keepFor(0),
    )
    this.#known = known
    return known.guarded
  }
}

/** A RocketMQ NameServer never has users, and a separate TernMQ NameServer may have none. */
async function guardedServers(unsigned: Client): Promise<string[]> {
  if (!(await isAccepted(unsigned, NAMESRV))) return [NAMESRV]
  const addresses = (await new Cluster(unsigned).brokers()).map(({ address }) => address)
  const results = await Promise.allSettled(addresses.map((address) => isAccepted(unsigned, address)))
  return addresses.filter((_, index) => results[index]?.status === 'fulfilled' && !results[index].value)
}

/**
 * True as soon as one server accepts, so that a broker that hangs does not delay each request.
 * @throws the first error if all have failed
 */
function firstAcceptance(asked: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const all = Promise.allSettled(asked.map(async (each) => (await each) && resolve(true)))
    void all.then((results) => {
      const [first] = results
      if (first?.status === 'rejected' && results.every(({ status }) => status === 'rejected'))
        reject(first.reason)
      else resolve(false)
    })
  })
}

/** @throws ClientError if the server does not respond, or is not ready */
async function isAccepted({ admin, clientId }: Client, server: string): Promise<boolean> {
  const mark = { [LOGIN_CHECK]: 'true' }
  try {
    if (server === NAMESRV)
      await admin.askNamesrv({
        code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
        extFields: { ...mark, topic: SystemTopic.AUTO_CREATE },
      })
    else
      await admin.ask(server, {
        code: RequestCode.UNREGISTER_CLIENT,
        extFields: { ...mark, clientID: clientId },
      })
    return true
  } catch (error) {
    const code = error instanceof ClientError ? error.responseCode : undefined
    if (code === ResponseCode.TOPIC_NOT_EXIST) return true
    // RocketMQ's ACL 1.0 refuses with SYSTEM_ERROR
    if (code === ResponseCode.NO_PERMISSION || code === ResponseCode.SYSTEM_ERROR) return false
    throw error
  }
}
