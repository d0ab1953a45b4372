import { callErrorOf } from '../admin/calls/call-error.ts'
import type { Host } from '../base/host.ts'
import type { Client } from '../client/index.ts'
import { ClusterLogins } from '../dashboard/access/cluster-logins.ts'
import { ClusterUsers } from '../dashboard/access/cluster-users.ts'
import { type AccessRules, type HttpRequester, requesterOf } from '../dashboard/access/http-requester.ts'
import { BASIC_CHALLENGE, credentialsIn, LoginChecker } from '../dashboard/access/login-checker.ts'
import type { Caller } from '../dashboard/api/api-request.ts'
import type { Exchange } from '../dashboard/exchange.ts'
import { HttpError } from '../dashboard/http-error.ts'
import { jsonBytes, jsonObject } from '../dashboard/json-body.ts'
import { RunningCalls } from '../dashboard/running-calls.ts'
import type { Credentials } from '../protocol/frame/signature.ts'

export const MCP_PATH = '/mcp'

const BODY_BYTES_MAX = 1024 * 1024

export interface HttpGateParts {
  readonly host: Pick<Host, 'clock' | 'random' | 'log'>
  readonly rules: AccessRules
  /** Whether remote clients are allowed although the cluster has no users (`--insecure-open`). */
  readonly isInsecureOpen: boolean
  /** Runs `work` with a client that signs with the caller's key, or with an unsigned client if there is no caller. */
  readonly use: <Result>(
    caller: Caller | undefined,
    work: (client: Client) => Promise<Result>,
  ) => Promise<Result>
}

/** A request that has passed the access checks, and may go to the MCP SDK. */
export interface AdmittedRequest {
  readonly caller: Caller
  /** A single JSON-RPC message. Batches are refused, because they would bypass the limit on concurrent calls. */
  readonly message: Readonly<Record<string, unknown>>
}

/** Applies the dashboard's access rules to HTTP requests for the MCP server. */
export class HttpGate {
  readonly #parts: HttpGateParts
  readonly #cluster: ClusterLogins
  readonly #users: ClusterUsers
  readonly #logins: LoginChecker
  readonly #calls: RunningCalls

  constructor(parts: HttpGateParts) {
    const { host, isInsecureOpen, use } = parts
    const accepts = (credentials: Credentials, address: string): Promise<boolean> =>
      use(callerOf(credentials, address), (client) => this.#cluster.accepts(client))
    this.#parts = parts
    this.#cluster = new ClusterLogins(host.clock, (work) => use(undefined, work))
    const questions = { hasUsers: () => this.#cluster.needsLogin(), accepts }
    this.#users = new ClusterUsers(host, { hasUsers: false, isInsecureOpen }, questions)
    this.#logins = new LoginChecker({
      ...host,
      logIn: (credentials, address) => this.#users.logIn(credentials, address),
    })
    // Skip the periodic login check: if a user is disabled during a call, the brokers refuse its requests.
    this.#calls = new RunningCalls(host.clock, () => true)
  }

  /** Checks and authenticates a request. If it is refused, sends the error response and returns undefined. */
  async admit(exchange: Exchange): Promise<AdmittedRequest | undefined> {
    try {
      return await this.#admit(exchange)
    } catch (error) {
      const { kind, message } = callErrorOf(error)
      const refusal = error instanceof HttpError ? error : new HttpError(kind, message)
      const isWrong = refusal.kind === 'loginRequired'
      const sent = isWrong ? new HttpError(refusal.kind, refusal.message, BASIC_CHALLENGE) : refusal
      sent.send(exchange)
      return undefined
    }
  }

  async #admit(exchange: Exchange): Promise<AdmittedRequest> {
    const visitor = requesterOf(exchange, this.#parts.rules)
    if (exchange.url.split('?')[0] !== MCP_PATH)
      throw new HttpError('notFound', `MCP is served at ${MCP_PATH}.`)
    if (exchange.method !== 'POST') throw new HttpError('wrongMethod', 'Use POST.', { allow: 'POST' })
    const caller = callerOf(await this.#credentialsOf(exchange, visitor), visitor.address)
    const bytes = Math.min(Number(exchange.header('content-length') ?? BODY_BYTES_MAX), BODY_BYTES_MAX)
    const call = this.#calls.begin(caller, bytes)
    void exchange.closed.then(() => this.#calls.end(call))
    return { caller, message: jsonObject(await jsonBytes(exchange, BODY_BYTES_MAX)) }
  }

  /** Returns the request's verified credentials. Undefined if the cluster has no users. */
  async #credentialsOf(exchange: Exchange, visitor: HttpRequester): Promise<Credentials | undefined> {
    // This throws if no NameServer responds, so that an outage does not look like a cluster without users.
    await this.#cluster.needsLogin()
    if (!(await this.#users.needsLogin(visitor))) return undefined
    if (visitor.loginProblem !== undefined) throw new HttpError('tlsRequired', visitor.loginProblem)
    const credentials = credentialsIn(exchange)
    if (!credentials) throw new HttpError('loginRequired', 'Send your user and secret with HTTP Basic.')
    return this.#logins.check(credentials, visitor)
  }
}

function callerOf(credentials: Credentials | undefined, address: string): Caller {
  return { owner: `${address} ${credentials?.accessKey ?? ''}`, credentials, address }
}
