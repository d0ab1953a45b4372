import type { Clock, Logger, Random } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import type { WebRequest } from '../exchange.ts'
import { HttpError } from '../http-error.ts'
import type { HttpRequester } from './http-requester.ts'
import { LoginThrottle } from './login-throttle.ts'

const USER_LENGTH_MAX = 256

export const BASIC_CHALLENGE = { 'www-authenticate': 'Basic realm="TernMQ", charset="UTF-8"' }

interface LoginParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  /** Whether the user exists, has this secret, and may connect from the address. Errors reach the caller. */
  readonly isRight: (credentials: Credentials, address: string) => boolean | Promise<boolean>
}

/** Checks the credentials of HTTP requests, and throttles failed logins. */
export class LoginChecker {
  readonly #isRight: LoginParts['isRight']
  readonly #throttle: LoginThrottle
  readonly #log: Logger
  /**
   * The running checks. Identical concurrent logins count as one, so that a script's parallel requests are not
   * throttled.
   */
  readonly #running = new Map<string, Promise<void>>()

  constructor({ clock, random, log, isRight }: LoginParts) {
    this.#isRight = isRight
    this.#throttle = new LoginThrottle(clock, random)
    this.#log = new RateLimitedLog(log, clock)
  }

  /**
   * Resolves if the credentials are valid.
   * @throws HttpError tlsRequired, tooManyLogins, loginRequired
   */
  async check(credentials: Credentials, { address, loginProblem }: HttpRequester): Promise<void> {
    if (loginProblem !== undefined) throw new HttpError('tlsRequired', loginProblem)
    const key = JSON.stringify([address, credentials.accessKey, credentials.secretKey])
    const checking =
      this.#running.get(key) ?? this.#attempt(credentials, address).finally(() => this.#running.delete(key))
    this.#running.set(key, checking)
    await checking
  }

  async #attempt(credentials: Credentials, address: string): Promise<void> {
    const user = credentials.accessKey.slice(0, USER_LENGTH_MAX)
    const attempt = await this.#throttle.begin(user, address)
    if (typeof attempt === 'number') {
      const seconds = String(Math.ceil(attempt / 1000))
      this.#log.warn({ user, address }, 'login refused: too many have failed')
      throw new HttpError('tooManyLogins', `Too many logins have failed. Try again in ${seconds} s.`, {
        'retry-after': seconds,
      })
    }
    let isRight: boolean
    try {
      isRight = user !== '' && credentials.secretKey !== '' && (await this.#isRight(credentials, address))
    } catch (error) {
      attempt.end('unchecked')
      throw error
    }
    attempt.end(isRight ? 'right' : 'wrong')
    if (isRight) return
    this.#log.warn({ user, address }, 'login failed')
    throw new HttpError('loginRequired', 'The user or the secret is wrong, or the user is disabled.')
  }
}

/** Returns the credentials of an HTTP Basic header. Undefined if the request has none. */
export function basicCredentials(request: WebRequest): Credentials | undefined {
  const [, encoded] = /^Basic +([\w+/=-]+)$/i.exec(request.header('authorization') ?? '') ?? []
  if (encoded === undefined) return undefined
  const [accessKey = '', ...secret] = Buffer.from(encoded, 'base64').toString().split(':')
  return { accessKey, secretKey: secret.join(':') }
}
