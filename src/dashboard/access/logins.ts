import type { Clock, Logger, Random } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import type { WebRequest } from '../exchange.ts'
import { Refusal } from '../refusal.ts'
import { LoginBrake } from './login-brake.ts'
import type { Visitor } from './visitor.ts'

const USER_LENGTH_MAX = 256

export const BASIC_CHALLENGE = { 'www-authenticate': 'Basic realm="TernMQ", charset="UTF-8"' }

interface LoginParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  /** Whether the user exists, has this secret, and may be used from the address. An error is passed on. */
  readonly isRight: (credentials: Credentials, address: string) => boolean | Promise<boolean>
}

/** Checks the secrets that requests contain. */
export class Logins {
  readonly #isRight: LoginParts['isRight']
  readonly #brake: LoginBrake
  readonly #log: Logger
  /** Equal attempts at the same time are one guess, so the parallel requests of a script are not slowed. */
  readonly #running = new Map<string, Promise<void>>()

  constructor({ clock, random, log, isRight }: LoginParts) {
    this.#isRight = isRight
    this.#brake = new LoginBrake(clock, random)
    this.#log = new SparseLog(log, clock)
  }

  /** @throws Refusal tlsRequired, tooManyLogins, loginRequired */
  async check(credentials: Credentials, { address, loginProblem }: Visitor): Promise<void> {
    if (loginProblem !== undefined) throw new Refusal('tlsRequired', loginProblem)
    const key = JSON.stringify([address, credentials.accessKey, credentials.secretKey])
    const checking =
      this.#running.get(key) ?? this.#attempt(credentials, address).finally(() => this.#running.delete(key))
    this.#running.set(key, checking)
    await checking
  }

  async #attempt(credentials: Credentials, address: string): Promise<void> {
    const user = credentials.accessKey.slice(0, USER_LENGTH_MAX)
    const attempt = await this.#brake.begin(user, address)
    if (typeof attempt === 'number') {
      const seconds = String(Math.ceil(attempt / 1000))
      this.#log.warn({ user, address }, 'login refused: too many have failed')
      throw new Refusal('tooManyLogins', `Too many logins have failed. Try again in ${seconds} s.`, {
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
    throw new Refusal('loginRequired', 'The user or the secret is wrong, or the user is disabled.')
  }
}

/** The user and secret of HTTP Basic. Undefined if the request has none. */
export function basicCredentials(request: WebRequest): Credentials | undefined {
  const [, encoded] = /^Basic +([\w+/=-]+)$/i.exec(request.header('authorization') ?? '') ?? []
  if (encoded === undefined) return undefined
  const [accessKey = '', ...secret] = Buffer.from(encoded, 'base64').toString().split(':')
  return { accessKey, secretKey: secret.join(':') }
}
