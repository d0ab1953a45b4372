import { callErrorOf } from '../../admin/calls/call-error.ts'
import { messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { Refusal } from '../refusal.ts'
import type { Users } from './accounts.ts'
import type { Visitor } from './visitor.ts'

/** After this time, the cluster is asked again about a login. */
const RECHECK_MS = 15_000

/** Questions to the cluster. Each rejects if it gets no response. */
export interface UserQuestions {
  /** Whether a server that responds has users. */
  hasUsers(): Promise<boolean>
  accepts(credentials: Credentials, address: string): Promise<boolean>
}

interface Start {
  readonly hasUsers: boolean
  /** Whether other machines may use a cluster without users. */
  readonly isInsecureOpen: boolean
}

/** The users of a cluster that this process is not a part of. */
export class ClusterUsers implements Users {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #cluster: UserQuestions
  readonly #isInsecureOpen: boolean
  /** By the object of a login, so that no secret outlives its session. */
  readonly #checks = new WeakMap<Credentials, { isRight: boolean; nextMs: number }>()
  /** Stays true: a cluster whose brokers are down looks like one without users. */
  #hasUsers: boolean

  constructor(host: Pick<Host, 'clock' | 'log'>, start: Start, cluster: UserQuestions) {
    this.#host = host
    this.#cluster = cluster
    this.#isInsecureOpen = start.isInsecureOpen
    this.#hasUsers = start.hasUsers
  }

  async needsLogin({ address }: Visitor): Promise<boolean> {
    // without a response the page still opens, and its calls show the reason
    if (!this.#hasUsers && (await this.#cluster.hasUsers().catch((error) => this.#note(error))))
      this.#hasUsers = true
    if (this.#hasUsers || isLoopback(address) || this.#isInsecureOpen) return this.#hasUsers
    throw new Refusal(
      'noPermission',
      'The cluster has no users, so only this machine may use it. Turn on authentication, or add --insecure-open.',
    )
  }

  async isRight(credentials: Credentials, address: string): Promise<boolean> {
    const isRight = await this.#ask(credentials, address).catch((error: unknown) => {
      throw new Refusal('busy', `The login could not be checked. ${callErrorOf(error).message}`)
    })
    if (isRight === undefined)
      throw new Refusal(
        'busy',
        'No broker that has users responds. If the cluster no longer has users, restart this server.',
      )
    this.#checks.set(credentials, { isRight, nextMs: this.#host.clock.monoMs() + RECHECK_MS })
    return isRight
  }

  /** A login lasts while the cluster does not respond. Servers check each of its requests themselves. */
  isStillRight(credentials: Credentials, address: string): boolean {
    const { isRight = true, nextMs = 0 } = this.#checks.get(credentials) ?? {}
    const nowMs = this.#host.clock.monoMs()
    if (isRight && nowMs >= nextMs) {
      this.#checks.set(credentials, { isRight, nextMs: nowMs + RECHECK_MS })
      this.isRight(credentials, address).catch((error) => this.#note(error))
    }
    return isRight
  }

  /** Undefined if no server can decide. */
  async #ask(credentials: Credentials, address: string): Promise<boolean | undefined> {
    return (await this.#cluster.hasUsers()) ? this.#cluster.accepts(credentials, address) : undefined
  }

  #note(error: unknown): void {
    this.#host.log.debug({ error: messageOf(error) }, 'could not ask the cluster about its users')
  }
}
