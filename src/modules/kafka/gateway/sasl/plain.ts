import { matchesScram, userWithPassword, WRONG_CREDENTIALS } from '../../../../access/passwords.ts'
import { checkAuthorizationId, type Login, LoginRefused, type LoginStep } from './mechanism.ts'
import type { ScramParts } from './scram.ts'

/** PLAIN (RFC 4616): one message with authorization id, user and password, separated by zero bytes. */
export class PlainLogin implements Login {
  readonly #parts: ScramParts

  constructor(parts: ScramParts) {
    this.#parts = parts
  }

  async step(message: Buffer): Promise<LoginStep> {
    const [actsAs = '', user, password, ...rest] = message.toString().split('\0')
    if (!user || !password || rest.length > 0)
      throw new LoginRefused('the message of PLAIN must have a user name and a password')
    checkAuthorizationId(actsAs, user)
    const principal = this.#parts.authority.principal(user)
    const isRight =
      userWithPassword(this.#parts.authority, user, password) !== undefined ||
      (await matchesScram(this.#parts, principal, password))
    if (!principal || !isRight) throw new LoginRefused(WRONG_CREDENTIALS)
    return { reply: Buffer.alloc(0), principal }
  }
}
