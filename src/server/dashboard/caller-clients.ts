import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import { connectAs } from '../../client/connect.ts'
import type { Client } from '../../client/index.ts'
import type { Caller } from '../../dashboard/api/api-request.ts'
import type { ClusterAccess } from './worker-messages.ts'

/** A client is closed after this time without calls, because it holds its user's secret key. */
const IDLE_MS = 60_000

/** The limit on cached clients, each of which connects to every broker. */
const CACHED_CLIENTS_MAX = 16

/** The user that a cluster client acts for. Without `address`, the process acts for itself. */
export type ClientUser = Omit<Caller, 'address'> & { readonly address?: string }

/** The anonymous user for the process's own cluster queries, which never use credentials from the environment. */
export const ANONYMOUS_USER: ClientUser = { owner: '', credentials: undefined }

interface CachedClient {
  readonly owner: string
  readonly client: Promise<Client>
  calls: number
  idle?: Timer
}

/** A cache of cluster clients for the dashboard or `ternmq mcp`: one per caller, signing with that caller's key. */
export class CallerClients {
  readonly #host: Host
  /** The cached clients, least recently used first. */
  readonly #cache = new Map<string, CachedClient>()

  constructor(host: Host) {
    this.#host = host
  }

  /**
   * Runs `work` with the caller's client.
   * @param isOwn whether to use a temporary client, so that producers created by `work` are closed afterwards
   * @throws MqError notFound without a NameServer; ClientError
   */
  async use<Result>(
    {
      caller,
      access,
      isOwn,
    }: { readonly caller: ClientUser; readonly access: ClusterAccess; readonly isOwn: boolean },
    work: (client: Client) => Promise<Result>,
  ): Promise<Result> {
    const key = JSON.stringify([caller, access])
    const known = isOwn ? undefined : this.#cache.get(key)
    const kept = known ?? { owner: caller.owner, client: this.#connect(caller, access), calls: 0 }
    kept.calls++
    kept.idle?.cancel()
    if (!isOwn) this.#addToCache(key, kept)
    try {
      const client = await kept.client.catch((error: unknown) => {
        if (this.#cache.get(key) === kept) this.#evict(key)
        throw error
      })
      return await work(client)
    } finally {
      if (--kept.calls === 0) {
        if (this.#cache.get(key) === kept) kept.idle = this.#host.clock.after(IDLE_MS, () => this.#evict(key))
        else this.#close(kept)
      }
    }
  }

  /** Closes the clients of a session or user, each after its last call. */
  forget(owner: string): void {
    for (const [key, kept] of this.#cache) if (kept.owner === owner) this.#evict(key)
  }

  /** Closes all clients, each after its last call. */
  close(): void {
    for (const key of this.#cache.keys()) this.#evict(key)
  }

  #addToCache(key: string, kept: CachedClient): void {
    this.#cache.delete(key)
    this.#cache.set(key, kept)
    const [oldest] = this.#cache.keys()
    if (oldest !== undefined && this.#cache.size > CACHED_CLIENTS_MAX) this.#evict(oldest)
  }

  #evict(key: string): void {
    const kept = this.#cache.get(key)
    this.#cache.delete(key)
    kept?.idle?.cancel()
    if (kept?.calls === 0) this.#close(kept)
  }

  #close({ client }: CachedClient): void {
    client
      .then((each) => each.close())
      .catch((error: unknown) =>
        this.#host.log.debug({ error: messageOf(error) }, 'could not close a client'),
      )
  }

  async #connect(caller: ClientUser, { namesrv, origin, security }: ClusterAccess): Promise<Client> {
    if (namesrv.length === 0)
      throw new MqError(
        'notFound',
        'This server knows no NameServer. It is still starting, or namesrvAddr is not set.',
      )
    const host = { ...this.#host, net: this.#host.net.secured(security) }
    const instanceName = `ternmq-${origin.via}-${host.random.bytes(4).toString('hex')}`
    const { securityToken, ...keys } = caller.credentials ?? {}
    return connectAs(
      { ...origin, address: caller.address },
      { namesrv, host, instanceName, ...keys, ...(securityToken && { securityToken }) },
    )
  }
}
