import { messageOf } from '../base/errors.ts'
import type { Clock, Logger, Random } from '../base/host.ts'
import type { Credentials } from '../protocol/frame/signature.ts'
import type { LoginAuthenticator } from './access/accounts.ts'
import { type AccessRules, type HttpRequester, requesterOf } from './access/http-requester.ts'
import { BASIC_CHALLENGE, credentialsIn, LoginChecker } from './access/login-checker.ts'
import { cookieHeader, sessionTokensOf } from './access/session-cookie.ts'
import { type Session, Sessions } from './access/sessions.ts'
import { SIGN_ON_ROUTE, type SignOn, SignOnRoute } from './access/sign-on-route.ts'
import { type ApiRequest, type Caller, NDJSON_TYPE, OPENAPI_ROUTE } from './api/api-request.ts'
import { type Exchange, type Reply, sendJson } from './exchange.ts'
import { HttpError } from './http-error.ts'
import { jsonBytes, jsonObject } from './json-body.ts'
import { type ReadPageFile, sendPageFile } from './page-files.ts'
import { API_PREFIX, pageFileOf, targetOf } from './routes.ts'
import { RunningCalls } from './running-calls.ts'

const LOGIN_BYTES_MAX = 4 * 1024
const OPTIONS_BYTES_MAX = 256 * 1024

/** The body limit for `message/send`. A message has up to 4 MiB by default, and is larger as JSON. */
const MESSAGE_BYTES_MAX = 8 * 1024 * 1024

/** Runs the commands of API requests outside the broker's event loop. */
export interface CallRunner {
  /**
   * Responds to a request, and resolves when its command has ended.
   * @param control `onChange` is called when the command begins to modify the cluster
   * @throws HttpError if nothing has been sent
   */
  run(
    request: ApiRequest,
    reply: Reply,
    control: { readonly signal: AbortSignal; readonly onChange: () => void },
  ): Promise<void>
  /** Warms the runner up, because API calls are about to arrive. */
  prepare(): void
  /** Closes the cached cluster clients of an API caller, because they hold the caller's secret. */
  forget(owner: string): void
}

export interface DashboardParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly rules: AccessRules
  readonly isReadOnly: boolean
  readonly idleMinutes: number
  readonly version: string
  readonly users: LoginAuthenticator
  /** Returns the identity provider at which people can log in, if there is one. */
  readonly signOn?: (() => SignOn | undefined) | undefined
  readonly namesrv: () => readonly string[]
  readonly readFile: ReadPageFile
  readonly runner: CallRunner
}

/** Authenticates and routes the HTTP requests for the dashboard page and its API. */
export class Dashboard {
  readonly #parts: DashboardParts
  readonly #logins: LoginChecker
  readonly #sessions: Sessions
  readonly #calls: RunningCalls
  readonly #signOn: SignOnRoute

  constructor(parts: DashboardParts) {
    const { clock, random, log, idleMinutes, runner, users } = parts
    const isValid: LoginAuthenticator['isStillRight'] = (credentials, address) =>
      users.isStillRight(credentials, address)
    this.#parts = parts
    this.#logins = new LoginChecker({
      clock,
      random,
      log,
      logIn: (credentials, address) => users.logIn(credentials, address),
    })
    this.#calls = new RunningCalls(clock, isValid)
    this.#sessions = new Sessions({
      ...{ clock, random, log, isValid, idleMs: idleMinutes * 60_000 },
      isWorking: ({ id }) => this.#calls.hasRunningChange(id),
      onEnded: ({ id }) => {
        this.#calls.abortCallsOf(id)
        runner.forget(id)
      },
    })
    this.#signOn = new SignOnRoute(parts, this.#sessions)
  }

  /** Responds to a request for which `isDashboardRoute` is true. Never rejects. */
  async respond(exchange: Exchange): Promise<void> {
    const { rules, readFile, log, runner } = this.#parts
    try {
      const { path, query } = targetOf(exchange.url)
      const file = pageFileOf(path)
      const route = path.slice(API_PREFIX.length)
      const isCallback = route === SIGN_ON_ROUTE && exchange.method === 'GET'
      const visitor = requesterOf(exchange, rules, file !== undefined || isCallback)
      // Start the call runner now, while the browser is still loading the page's scripts.
      if (path === '/' && exchange.header('sec-fetch-dest') === 'document') runner.prepare()
      if (file !== undefined) await sendPageFile(exchange, file, readFile)
      else if (route === 'session') await this.#sessionRoute(exchange, visitor)
      else if (route === SIGN_ON_ROUTE) await this.#signOn.respond(exchange, visitor, query)
      else await this.#handleApiCall(exchange, visitor, { route, query })
    } catch (error) {
      if (error instanceof HttpError) return error.send(exchange)
      log.error({ error: messageOf(error) }, 'a request for the dashboard has failed')
      new HttpError('internal', 'The request has failed. The log of the server has the reason.').send(
        exchange,
      )
    }
  }

  close(): void {
    this.#sessions.close()
  }

  async #sessionRoute(exchange: Exchange, visitor: HttpRequester): Promise<void> {
    const needsLogin = await this.#parts.users.needsLogin(visitor)
    const stateOf = (credentials?: Credentials): object =>
      this.#sessionState(visitor, needsLogin, credentials)
    const session = this.#sessionOf(exchange, visitor)
    if (exchange.method === 'GET') sendJson(exchange, 200, stateOf(session?.credentials))
    else if (exchange.method === 'POST') {
      if (!needsLogin)
        throw new HttpError('invalidParameter', 'This server has no users, so it needs no login.')
      const credentials = await this.#loginOf(exchange, visitor)
      if (session) this.#sessions.end(session, 'new login')
      const token = this.#sessions.open(credentials, visitor.address)
      sendJson(exchange, 200, stateOf(credentials), cookieHeader(token, visitor))
    } else if (exchange.method === 'DELETE') {
      if (session) this.#sessions.end(session, 'logout')
      sendJson(exchange, 200, stateOf(), cookieHeader(undefined, visitor))
    } else throw new HttpError('wrongMethod', 'Use GET, POST or DELETE.', { allow: 'GET, POST, DELETE' })
  }

  #sessionState(
    { loginProblem }: HttpRequester,
    needsLogin: boolean,
    credentials: Credentials | undefined,
  ): object {
    const { isReadOnly, version, idleMinutes, namesrv } = this.#parts
    return {
      user: credentials?.accessKey ?? null,
      needsLogin,
      isLoggedIn: credentials !== undefined,
      loginProblem: needsLogin ? loginProblem : undefined,
      hasSignOn: this.#parts.signOn?.() && true,
      isReadOnly,
      version,
      namesrv: needsLogin && !credentials ? [] : namesrv(),
      idleMinutes,
    }
  }

  async #loginOf(exchange: Exchange, visitor: HttpRequester): Promise<Credentials> {
    const { user, secret } = jsonObject(await jsonBytes(exchange, LOGIN_BYTES_MAX))
    if (typeof user !== 'string' || typeof secret !== 'string')
      throw new HttpError('invalidParameter', 'Give user and secret, both as strings.')
    return this.#logins.check({ accessKey: user, secretKey: secret }, visitor)
  }

  #sessionOf(exchange: Exchange, visitor: HttpRequester): Session | undefined {
    if (visitor.loginProblem !== undefined) return undefined
    const isActivity = exchange.header('x-ternmq-refresh') === undefined
    for (const token of sessionTokensOf(exchange, visitor)) {
      const session = this.#sessions.find(token, visitor.address, isActivity)
      if (session) return session
    }
    return undefined
  }

  /**
   * Authenticates a request by session cookie, HTTP Basic or a bearer token.
   * @throws HttpError loginRequired, tlsRequired, tooManyLogins
   */
  async #callerOf(exchange: Exchange, visitor: HttpRequester): Promise<Caller> {
    const { address, loginProblem } = visitor
    const session = this.#sessionOf(exchange, visitor)
    if (session)
      return {
        owner: session.id,
        address,
        // A long call must outlast the token with which it began.
        get credentials() {
          return session.credentials
        },
      }
    // Do not ask a browser for HTTP Basic: it would keep the secret after a logout.
    const isPage = exchange.header('x-ternmq-page') !== undefined
    const isBrowser = isPage || exchange.header('sec-fetch-site') !== undefined
    const challenge = isBrowser || loginProblem !== undefined ? {} : BASIC_CHALLENGE
    const credentials = isPage ? undefined : credentialsIn(exchange)
    if (!credentials)
      throw new HttpError(
        'loginRequired',
        loginProblem ?? 'Log in, or send user and secret with HTTP Basic.',
        challenge,
      )
    const signing = await this.#logins.check(credentials, visitor).catch((error: unknown) => {
      const isWrong = error instanceof HttpError && error.kind === 'loginRequired'
      throw isWrong ? new HttpError(error.kind, error.message, challenge) : error
    })
    return { owner: `${address} ${signing.accessKey}`, credentials: signing, address }
  }

  async #handleApiCall(
    exchange: Exchange,
    visitor: HttpRequester,
    target: Pick<ApiRequest, 'route' | 'query'>,
  ): Promise<void> {
    const { isReadOnly, runner, users } = this.#parts
    const needsLogin = await users.needsLogin(visitor)
    const { method } = exchange
    const { address } = visitor
    const caller =
      needsLogin && !(target.route === OPENAPI_ROUTE && method === 'GET')
        ? await this.#callerOf(exchange, visitor)
        : { owner: needsLogin ? '' : address, credentials: undefined, address }
    const bytesMax = target.route === 'message/send' ? MESSAGE_BYTES_MAX : OPTIONS_BYTES_MAX
    const length = Number(exchange.header('content-length') ?? bytesMax)
    const call = this.#calls.begin(caller, method === 'POST' ? Math.min(length, bytesMax) : 0)
    const { stop } = call
    void exchange.closed.then(() => stop.abort(new HttpError('closed', 'The connection is closed.')))
    try {
      const body = method === 'POST' ? await jsonBytes(exchange, bytesMax) : undefined
      stop.signal.throwIfAborted()
      const isStream = exchange.header('accept')?.includes(NDJSON_TYPE) === true
      const onChange = (): void => {
        call.isChange = true
      }
      const request = { ...target, method, body, isStream, isReadOnly, caller }
      await runner.run(request, exchange, { signal: stop.signal, onChange })
    } finally {
      // Count the call as running until the response is sent, because an unread response also takes memory.
      void exchange.closed.then(() => this.#calls.end(call))
    }
  }
}
