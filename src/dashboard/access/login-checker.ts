import { bearerTokenOf } from '../../auth/login.ts'
import type { Clock, Logger, Random } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { type Credentials, credentialsOfToken } from '../../protocol/frame/signature.ts'
import type { WebRequest } from '../exchange.ts'
import { HttpError } from '../http-error.ts'
import type { LoginAuthenticator } from './accounts.ts'
import type { HttpRequester } from './http-requester.ts'
import { LoginThrottle } from './login-throttle.ts'

const USER_LENGTH_MAX = 256

export const BASIC_CHALLENGE = { 'www-authenticate': 'Basic realm="TernMQ", charset="UTF-8"' }

interface LoginParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  /** Its errors reach the caller. */
  readonly logIn: LoginAuthenticator['logIn']
}

/** Checks the credentials of HTTP requests, and throttles failed logins. */
export class LoginChecker {
  readonly #logIn: LoginParts['logIn']
  readonly #throttle: LoginThrottle
  readonly #log: Logger
  /**
   * The running checks. Identical concurrent logins count as one, so that a script's parallel requests are not
   * throttled.
   */
  readonly #running = new Map<string, Promise<Credentials>>()

  constructor({ clock, random, log, logIn }: LoginParts) {
    this.#logIn = logIn
    this.#throttle = new LoginThrottle(clock, random)
    this.#log = new RateLimitedLog(log, clock)
  }

  /**
   * Resolves with the credentials that sign for the user, if the given ones are valid.
   * @throws HttpError tlsRequired, tooManyLogins, loginRequired
   */
  async check(credentials: Credentials, { address, loginProblem }: HttpRequester): Promise<Credentials> {
    if (loginProblem !== undefined) throw new HttpError('tlsRequired', loginProblem)
    const key = JSON.stringify([address, credentials])
    const checking =
      this.#running.get(key) ?? this.#attempt(credentials, address).finally(() => this.#running.delete(key))
    this.#running.set(key, checking)
    return checking
  }

  async #attempt(credentials: Credentials, address: string): Promise<Credentials> {
    const user = credentials.accessKey.slice(0, USER_LENGTH_MAX)
    // A token has no name yet, and strangers must not slow down all who have one.
    const attempt = await this.#throttle.begin(credentials.securityToken ? address : user, address)
    if (typeof attempt === 'number') {
      const seconds = String(Math.ceil(attempt / 1000))
      this.#log.warn({ user, address }, 'login refused: too many have failed')
      throw new HttpError('tooManyLogins', `Too many logins have failed. Try again in ${seconds} s.`, {
        'retry-after': seconds,
      })
    }
    let signing: Credentials | undefined
    try {
      if (user !== '' && credentials.secretKey !== '') signing = await this.#logIn(credentials, address)
    } catch (error) {
      const isWrong = error instanceof HttpError && error.kind === 'loginRequired'
      attempt.end(isWrong ? 'wrong' : 'unchecked')
      if (isWrong) this.#log.warn({ address, reason: error.message }, 'login failed')
      throw error
    }
    attempt.end(signing ? 'right' : 'wrong')
    if (signing) return signing
    this.#log.warn({ user, address }, 'login failed')
    if (credentials.securityToken)
      throw new HttpError('loginRequired', 'The token is refused. The log of the brokers has the cause.')
    throw new HttpError('loginRequired', 'The user or the secret is wrong, or the user is disabled.')
  }
}

/** Returns the credentials of an HTTP Basic or Bearer header. Undefined if the request has none. */
export function credentialsIn(request: WebRequest): Credentials | undefined {
  const token = bearerTokenOf(request.header('authorization'))
  if (token !== undefined) return credentialsOfToken(token)
  const [, encoded] = /^Basic +([\w+/=-]+)$/i.exec(request.header('authorization') ?? '') ?? []
  if (encoded === undefined) return undefined
  const [accessKey = '', ...secret] = Buffer.from(encoded, 'base64').toString().split(':')
  return { accessKey, secretKey: secret.join(':') }
}
