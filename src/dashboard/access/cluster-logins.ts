import { Cluster } from '../../admin/cluster/cluster.ts'
import { isAccepted, NAMESRV } from '../../admin/users/login-check.ts'
import type { Clock } from '../../base/host.ts'
import type { Client } from '../../client/index.ts'

/** How long to cache which servers require authentication. */
const AUTH_CACHE_MS = 5000

/** Runs `work` with a client that does not sign its requests. */
type UseUnsigned = <Result>(work: (client: Client) => Promise<Result>) => Promise<Result>

/**
 * Checks logins against the cluster, as this process has no users, with requests that need a signature but no
 * permission. A wrong result grants no rights: servers check each later request too.
 */
export class ClusterLogins {
  readonly #clock: Clock
  readonly #useUnsigned: UseUnsigned
  #cachedAuthServers: { readonly guarded: Promise<string[]>; untilMs: number } | undefined

  constructor(clock: Clock, useUnsigned: UseUnsigned) {
    this.#clock = clock
    this.#useUnsigned = useUnsigned
  }

  /**
   * Whether any server of the cluster requires authentication.
   * @throws ClientError if the cluster is unreachable
   */
  async needsLogin(): Promise<boolean> {
    return (await this.#authServers()).length > 0
  }

  /**
   * Whether a server with users accepts this client's signature. Servers without users would accept any.
   * @throws ClientError if no such server responds
   */
  async accepts(client: Client): Promise<boolean> {
    return firstAcceptance((await this.#authServers()).map((server) => isAccepted(client, server)))
  }

  /** Returns the servers that require authentication, from a short-lived cache. */
  #authServers(): Promise<string[]> {
    if (this.#cachedAuthServers && this.#clock.monoMs() < this.#cachedAuthServers.untilMs)
      return this.#cachedAuthServers.guarded
    const known = { guarded: this.#useUnsigned(findAuthServers), untilMs: Number.POSITIVE_INFINITY }
    const keepFor = (ms: number): void => {
      known.untilMs = this.#clock.monoMs() + ms
    }
    known.guarded.then(
      () => keepFor(AUTH_CACHE_MS),
      () => keepFor(0),
    )
    this.#cachedAuthServers = known
    return known.guarded
  }
}

/**
 * Finds the servers that refuse unsigned requests. Also asks brokers, since a RocketMQ NameServer never has users, and
 * a separate TernMQ one may have none.
 */
async function findAuthServers(unsigned: Client): Promise<string[]> {
  if (!(await isAccepted(unsigned, NAMESRV))) return [NAMESRV]
  const addresses = (await new Cluster(unsigned).brokers()).map(({ address }) => address)
  const results = await Promise.allSettled(addresses.map((address) => isAccepted(unsigned, address)))
  return addresses.filter((_, index) => results[index]?.status === 'fulfilled' && !results[index].value)
}

/**
 * Resolves to true as soon as one server accepts, so that a hanging broker does not delay each request.
 * @throws the first error if all requests fail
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
