import type { SignOnSettings } from '../../auth/identity.ts'
import type { Clock, Logger, Random } from '../../base/host.ts'
import { type Exchange, sendJson } from '../exchange.ts'
import { HttpError } from '../http-error.ts'
import { jsonBytes, jsonObject } from '../json-body.ts'
import type { LoginAuthenticator } from './accounts.ts'
import type { HttpRequester } from './http-requester.ts'
import { cookieHeader, pendingSignOnHeader, pendingSignOnOf } from './session-cookie.ts'
import type { Renewal, Sessions } from './sessions.ts'
import { beginSignOn, finishSignOn, type Grant } from './sign-on.ts'

export const SIGN_ON_ROUTE = 'sign-on'

const BODY_BYTES_MAX = 2048

/** A token is renewed after this share of its lifetime. */
const RENEWAL_SHARE = 0.75

interface SignOnParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly users: LoginAuthenticator
  readonly signOn?: (() => SignOnSettings | undefined) | undefined
}

/** The page starts a login at the identity provider with POST. The provider sends the browser back with GET. */
export class SignOnRoute {
  readonly #parts: SignOnParts
  readonly #sessions: Sessions

  constructor(parts: SignOnParts, sessions: Sessions) {
    this.#parts = parts
    this.#sessions = sessions
  }

  /** @throws HttpError */
  async respond(exchange: Exchange, visitor: HttpRequester, query: string): Promise<void> {
    const settings = this.#parts.signOn?.()
    if (!settings)
      throw new HttpError('notFound', 'No issuer in identityFile has an entry for the dashboard.')
    if (visitor.loginProblem !== undefined) throw new HttpError('tlsRequired', visitor.loginProblem)
    if (exchange.method === 'POST') await this.#begin(settings, exchange, visitor)
    else if (exchange.method === 'GET') await this.#finish(settings, exchange, visitor, query)
    else throw new HttpError('wrongMethod', 'Use GET or POST.', { allow: 'GET, POST' })
  }

  async #begin(settings: SignOnSettings, exchange: Exchange, visitor: HttpRequester): Promise<void> {
    // Only the page knows its address behind a proxy.
    const { callback } = jsonObject(await jsonBytes(exchange, BODY_BYTES_MAX))
    if (typeof callback !== 'string' || !URL.canParse(callback))
      throw new HttpError('invalidParameter', 'Give the address of this route as callback.')
    const { pending, url } = await beginSignOn(settings, this.#parts.random, callback)
    sendJson(exchange, 200, { url }, pendingSignOnHeader(pending, visitor))
  }

  async #finish(
    settings: SignOnSettings,
    exchange: Exchange,
    visitor: HttpRequester,
    query: string,
  ): Promise<void> {
    const { address } = visitor
    const pending = pendingSignOnOf(exchange, visitor)
    try {
      if (!pending)
        throw new HttpError('loginRequired', 'The login has taken too long. Open the dashboard again.')
      const { credentials, renewal } = await this.#logIn(
        await finishSignOn(settings, pending, query),
        address,
      )
      const cookie = cookieHeader(this.#sessions.open(credentials, address, renewal), visitor)
      sendJson(exchange, 303, {}, { ...cookie, location: '../../' })
    } catch (error) {
      if (error instanceof HttpError) this.#parts.log.warn({ address, reason: error.message }, 'login failed')
      throw error
    }
  }

  async #logIn(
    { credentials: given, expiresMs, refresh }: Grant,
    address: string,
  ): ReturnType<Renewal['run']> {
    const { clock, users } = this.#parts
    const credentials = await users.logIn(given, address)
    if (!credentials)
      throw new HttpError('loginRequired', 'The token is refused. The log of the brokers has the cause.')
    const nowMs = clock.nowMs()
    const dueMs = nowMs + RENEWAL_SHARE * (expiresMs - nowMs)
    return {
      credentials,
      renewal: refresh && { dueMs, run: async (from) => this.#logIn(await refresh(), from) },
    }
  }
}
