import type { Clock, Logger } from '../../base/host.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { type Exchange, sendJson } from '../exchange.ts'
import { HttpError } from '../http-error.ts'
import { jsonBytes, jsonObject } from '../json-body.ts'
import type { LoginAuthenticator } from './accounts.ts'
import type { HttpRequester } from './http-requester.ts'
import { cookieHeader, pendingSignOnHeader, pendingSignOnOf } from './session-cookie.ts'
import type { Renewal, Sessions } from './sessions.ts'

export const SIGN_ON_ROUTE = 'sign-on'

const BODY_BYTES_MAX = 2048

/** A token is renewed after this share of its lifetime. */
const RENEWAL_SHARE = 0.75

/** The provider's current token for a person. */
export interface Grant {
  readonly credentials: Credentials
  readonly expiresMs: number
  /** Gets the next token. Undefined if the provider gives no refresh token. */
  readonly refresh: (() => Promise<Grant>) | undefined
}

/** The login at an identity provider. Its methods throw HttpError loginRequired, with the cause. */
export interface SignOn {
  /**
   * @param callback the address to which the provider sends the browser back. The provider checks it
   * @returns the provider's address, and a text that the browser must keep for `finish`
   */
  begin(callback: string): Promise<{ url: string; pending: string }>
  /** Exchanges the code in the callback's query for a token. */
  finish(pending: string, query: string): Promise<Grant>
}

interface SignOnParts {
  readonly clock: Clock
  readonly log: Logger
  readonly users: LoginAuthenticator
  readonly signOn?: (() => SignOn | undefined) | undefined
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
    const provider = this.#parts.signOn?.()
    if (!provider)
      throw new HttpError('notFound', 'No issuer in identityFile has an entry for the dashboard.')
    if (visitor.loginProblem !== undefined) throw new HttpError('tlsRequired', visitor.loginProblem)
    if (exchange.method === 'POST') await this.#begin(provider, exchange, visitor)
    else if (exchange.method === 'GET') await this.#finish(provider, exchange, visitor, query)
    else throw new HttpError('wrongMethod', 'Use GET or POST.', { allow: 'GET, POST' })
  }

  async #begin(provider: SignOn, exchange: Exchange, visitor: HttpRequester): Promise<void> {
    // Only the page knows its address behind a proxy.
    const { callback } = jsonObject(await jsonBytes(exchange, BODY_BYTES_MAX))
    if (typeof callback !== 'string' || !URL.canParse(callback))
      throw new HttpError('invalidParameter', 'Give the address of this route as callback.')
    const { pending, url } = await provider.begin(callback)
    sendJson(exchange, 200, { url }, pendingSignOnHeader(pending, visitor))
  }

  async #finish(provider: SignOn, exchange: Exchange, visitor: HttpRequester, query: string): Promise<void> {
    const { address } = visitor
    const pending = pendingSignOnOf(exchange, visitor)
    try {
      if (!pending)
        throw new HttpError('loginRequired', 'The login has taken too long. Open the dashboard again.')
      const { credentials, renewal } = await this.#logIn(await provider.finish(pending, query), address)
      const cookie = cookieHeader(this.#sessions.open(credentials, address, renewal), visitor)
      sendJson(exchange, 303, {}, { ...cookie, location: '../../' })
    } catch (error) {
      if (!(error instanceof HttpError)) throw error
      this.#parts.log.warn({ address, reason: error.message }, 'login failed')
      // The page gets no text to show, because anyone could put one into a link.
      sendJson(exchange, 303, { message: error.message }, { location: '../../?sign-on=failed' })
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
