import { callErrorOf } from '../admin/calls/call-error.ts'
import type { Host } from '../base/host.ts'
import type { Client } from '../client/index.ts'
import { ClusterLogins } from '../dashboard/access/cluster-logins.ts'
import { ClusterUsers } from '../dashboard/access/cluster-users.ts'
import { BASIC_CHALLENGE, basicCredentials, Logins } from '../dashboard/access/logins.ts'
import { type AccessRules, type Visitor, visitorOf } from '../dashboard/access/visitor.ts'
import type { Caller } from '../dashboard/api/api-request.ts'
import type { Exchange } from '../dashboard/exchange.ts'
import { jsonBytes, jsonObject } from '../dashboard/json-body.ts'
import { Refusal } from '../dashboard/refusal.ts'
import { RunningCalls } from '../dashboard/running-calls.ts'
import type { Credentials } from '../protocol/frame/signature.ts'

export const MCP_PATH = '/mcp'

const BODY_BYTES_MAX = 1024 * 1024

export interface HttpGateParts {
  readonly host: Pick<Host, 'clock' | 'random' | 'log'>
  readonly rules: AccessRules
  /** Whether other machines may use a cluster without users. */
  readonly isInsecureOpen: boolean
  /** Lends a client that signs with the key of a caller. Without a caller, it signs nothing. */
  readonly use: <Result>(
    caller: Caller | undefined,
    work: (client: Client) => Promise<Result>,
  ) => Promise<Result>
}

/** A request that may be passed to the SDK. */
export interface Admitted {
  readonly caller: Caller
  /** One message of JSON-RPC. A list of them would pass the limit of calls as one. */
  readonly message: Readonly<Record<string, unknown>>
}

/** Applies the dashboard's rules of access to requests for MCP. */
export class HttpGate {
  readonly #parts: HttpGateParts
  readonly #cluster: ClusterLogins
  readonly #users: ClusterUsers
  readonly #logins: Logins
  readonly #calls: RunningCalls

  constructor(parts: HttpGateParts) {
    const { host, isInsecureOpen, use } = parts
    const accepts = (credentials: Credentials, address: string): Promise<boolean> =>
      use(callerOf(credentials, address), (client) => this.#cluster.accepts(client))
    this.#parts = parts
    this.#cluster = new ClusterLogins(host.clock, (work) => use(undefined, work))
    const questions = { hasUsers: () => this.#cluster.needsLogin(), accepts }
    this.#users = new ClusterUsers(host, { hasUsers: false, isInsecureOpen }, questions)
    this.#logins = new Logins({
      ...host,
      isRight: (credentials, address) => this.#users.isRight(credentials, address),
    })
    // servers refuse the further requests of a user who is disabled during a call
    this.#calls = new RunningCalls(host.clock, () => true)
  }

  /** Undefined if the request was refused. Its response has the reason. */
  async admit(exchange: Exchange): Promise<Admitted | undefined> {
    try {
      return await this.#admit(exchange)
    } catch (error) {
      const { kind, message } = callErrorOf(error)
      const refusal = error instanceof Refusal ? error : new Refusal(kind, message)
      const isWrong = refusal.kind === 'loginRequired'
      const sent = isWrong ? new Refusal(refusal.kind, refusal.message, BASIC_CHALLENGE) : refusal
      sent.send(exchange)
      return undefined
    }
  }

  async #admit(exchange: Exchange): Promise<Admitted> {
    const visitor = visitorOf(exchange, this.#parts.rules)
    if (exchange.url.split('?')[0] !== MCP_PATH)
      throw new Refusal('notFound', `MCP is served at ${MCP_PATH}.`)
    if (exchange.method !== 'POST') throw new Refusal('wrongMethod', 'Use POST.', { allow: 'POST' })
    const caller = callerOf(await this.#credentialsOf(exchange, visitor), visitor.address)
    const bytes = Math.min(Number(exchange.header('content-length') ?? BODY_BYTES_MAX), BODY_BYTES_MAX)
    const call = this.#calls.begin(caller, bytes)
    void exchange.closed.then(() => this.#calls.end(call))
    return { caller, message: jsonObject(await jsonBytes(exchange, BODY_BYTES_MAX)) }
  }

  /** Undefined if the cluster has no users. */
  async #credentialsOf(exchange: Exchange, visitor: Visitor): Promise<Credentials | undefined> {
    // fails if no NameServer responds, which must not look like a cluster without users
    await this.#cluster.needsLogin()
    if (!(await this.#users.needsLogin(visitor))) return undefined
    if (visitor.loginProblem !== undefined) throw new Refusal('tlsRequired', visitor.loginProblem)
    const credentials = basicCredentials(exchange)
    if (!credentials) throw new Refusal('loginRequired', 'Send your user and secret with HTTP Basic.')
    await this.#logins.check(credentials, visitor)
    return credentials
  }
}

function callerOf(credentials: Credentials | undefined, address: string): Caller {
  return { owner: `${address} ${credentials?.accessKey ?? ''}`, credentials, address }
}
