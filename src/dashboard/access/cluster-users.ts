import { callErrorOf } from '../../admin/calls/call-error.ts'
import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { HttpError } from '../http-error.ts'
import type { LoginAuthenticator } from './accounts.ts'
import type { HttpRequester } from './http-requester.ts'

/** How often an open session's credentials are checked against the cluster again. */
const RECHECK_MS = 15_000

/** The requests that check logins against a remote cluster. Each rejects if the cluster does not respond. */
export interface ClusterAuthQueries {
  /** Whether any responding server has users, and so requires a login. */
  hasUsers(): Promise<boolean>
  accepts(credentials: Credentials, address: string): Promise<boolean>
}

interface ClusterUsersOptions {
  readonly hasUsers: boolean
  /** Whether remote clients are allowed although the cluster has no users (`--insecure-open`). */
  readonly isInsecureOpen: boolean
}

/** Checks logins against a remote cluster, for a standalone dashboard or MCP server. */
export class ClusterUsers implements LoginAuthenticator {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #cluster: ClusterAuthQueries
  readonly #isInsecureOpen: boolean
  /** The latest result per credentials object. A WeakMap, so that no secret outlives its session. */
  readonly #checks = new WeakMap<Credentials, { isRight: boolean; nextMs: number }>()
  /** Whether the cluster has users. Never resets, as a cluster whose brokers are down looks like one without users. */
  #hasUsers: boolean

  constructor(host: Pick<Host, 'clock' | 'log'>, start: ClusterUsersOptions, cluster: ClusterAuthQueries) {
    this.#host = host
    this.#cluster = cluster
    this.#isInsecureOpen = start.isInsecureOpen
    this.#hasUsers = start.hasUsers
  }

  async needsLogin({ address }: HttpRequester): Promise<boolean> {
    // If the cluster does not respond, the page still opens, and its API calls show the reason.
    if (!this.#hasUsers && (await this.#cluster.hasUsers().catch((error) => this.#logQueryError(error))))
      this.#hasUsers = true
    if (this.#hasUsers || isLoopback(address) || this.#isInsecureOpen) return this.#hasUsers
    throw new HttpError(
      'noPermission',
      'The cluster has no users, so only this machine may use it. Turn on authentication, or add --insecure-open.',
    )
  }

  async logIn(credentials: Credentials, address: string): Promise<Credentials | undefined> {
    const isRight = await this.#verifyAtCluster(credentials, address).catch((error: unknown) => {
      throw new HttpError('busy', `The login could not be checked. ${callErrorOf(error).message}`)
    })
    if (isRight === undefined)
      throw new HttpError(
        'busy',
        'No broker that has users responds. If the cluster no longer has users, restart this server.',
      )
    this.#checks.set(credentials, { isRight, nextMs: this.#host.clock.monoMs() + RECHECK_MS })
    return isRight ? credentials : undefined
  }

  /**
   * Returns the cached result, and refreshes it in the background. A login survives an outage, as servers check each
   * request themselves.
   */
  isStillRight(credentials: Credentials, address: string): boolean {
    const { isRight = true, nextMs = 0 } = this.#checks.get(credentials) ?? {}
    const nowMs = this.#host.clock.monoMs()
    if (isRight && nowMs >= nextMs) {
      this.#checks.set(credentials, { isRight, nextMs: nowMs + RECHECK_MS })
      this.logIn(credentials, address).catch((error) => this.#logQueryError(error))
    }
    return isRight
  }

  /** Asks the cluster whether the credentials are valid. Undefined if no responding server has users. */
  async #verifyAtCluster(credentials: Credentials, address: string): Promise<boolean | undefined> {
    return (await this.#cluster.hasUsers()) ? this.#cluster.accepts(credentials, address) : undefined
  }

  #logQueryError(error: unknown): void {
    this.#host.log.debug({ error: messageOf(error) }, 'could not ask the cluster about its users')
  }
}
