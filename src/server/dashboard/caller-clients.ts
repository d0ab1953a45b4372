import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import { connectAs } from '../../client/connect.ts'
import type { Client } from '../../client/index.ts'
import type { Caller } from '../../dashboard/api/api-request.ts'
import type { ClusterAccess } from './worker-messages.ts'

/** A client is closed after this time without calls. It has the secret of its user. */
const IDLE_MS = 60_000

/** Each has a connection to every broker. */
const KEPT_MAX = 16

/** Without an address, the process acts for itself. */
export type ClientUser = Omit<Caller, 'address'> & { readonly address?: string }

/** For questions of the process to the cluster. It never has the user of the environment. */
export const UNSIGNED: ClientUser = { owner: '', credentials: undefined }

interface Kept {
  readonly owner: string
  readonly client: Promise<Client>
  calls: number
  idle?: Timer
}

/** The clients of the worker, or of `ternmq mcp`: one for each caller, which signs with that caller's key. */
export class CallerClients {
  readonly #host: Host
  /** The one that was used last is last. */
  readonly #kept = new Map<string, Kept>()

  constructor(host: Host) {
    this.#host = host
  }

  /**
   * @param isOwn whether the work gets a client of its own. The producers of a change end with it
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
    const known = isOwn ? undefined : this.#kept.get(key)
    const kept = known ?? { owner: caller.owner, client: this.#connect(caller, access), calls: 0 }
    kept.calls++
    kept.idle?.cancel()
    if (!isOwn) this.#keep(key, kept)
    try {
      const client = await kept.client.catch((error: unknown) => {
        if (this.#kept.get(key) === kept) this.#drop(key)
        throw error
      })
      return await work(client)
    } finally {
      if (--kept.calls === 0) {
        if (this.#kept.get(key) === kept) kept.idle = this.#host.clock.after(IDLE_MS, () => this.#drop(key))
        else this.#close(kept)
      }
    }
  }

  /** Closes the clients of an owner, each after its last call. */
  forget(owner: string): void {
    for (const [key, kept] of this.#kept) if (kept.owner === owner) this.#drop(key)
  }

  /** Closes all clients, each after its last call. */
  close(): void {
    for (const key of this.#kept.keys()) this.#drop(key)
  }

  #keep(key: string, kept: Kept): void {
    this.#kept.delete(key)
    this.#kept.set(key, kept)
    const [oldest] = this.#kept.keys()
    if (oldest !== undefined && this.#kept.size > KEPT_MAX) this.#drop(oldest)
  }

  #drop(key: string): void {
    const kept = this.#kept.get(key)
    this.#kept.delete(key)
    kept?.idle?.cancel()
    if (kept?.calls === 0) this.#close(kept)
  }

  #close({ client }: Kept): void {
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
    const { credentials } = caller
    const keys = credentials && { accessKey: credentials.accessKey, secretKey: credentials.secretKey }
    return connectAs({ ...origin, address: caller.address }, { namesrv, host, instanceName, ...keys })
  }
}
