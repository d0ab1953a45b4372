import { userWithPassword, WRONG_CREDENTIALS } from '../../../access/passwords.ts'
import type { Authority } from '../../../auth/authority.ts'
import { checkActsAs, type Login, LoginRefused, type LoginStep } from './mechanism.ts'

/** PLAIN (RFC 4616): one message with authorization id, user and password, separated by zero bytes. */
export class PlainLogin implements Login {
  readonly #authority: Authority

  constructor(authority: Authority) {
    this.#authority = authority
  }

  step(message: Buffer): LoginStep {
    const [actsAs = '', user, password, ...rest] = message.toString().split('\0')
    if (!user || !password || rest.length > 0)
      throw new LoginRefused('the message of PLAIN must have a user name and a password')
    checkActsAs(actsAs, user)
    const principal = userWithPassword(this.#authority, user, password)
    if (!principal) throw new LoginRefused(WRONG_CREDENTIALS)
    return { reply: Buffer.alloc(0), principal }
  }
}
