import { authenticate, readSaslPlain, WRONG_CREDENTIALS } from '../../../../auth/login.ts'
import { checkAuthorizationId, type Login, LoginRefused, type LoginStep } from './mechanism.ts'
import type { ScramParts } from './scram.ts'

/** PLAIN (RFC 4616): one message with authorization id, user and password, separated by zero bytes. */
export class PlainLogin implements Login {
  readonly #parts: ScramParts

  constructor(parts: ScramParts) {
    this.#parts = parts
  }

  async step(message: Buffer): Promise<LoginStep> {
    const proof = readSaslPlain(message)
    if (!proof?.user || !proof.password)
      throw new LoginRefused('the message of PLAIN must have a user name and a password')
    checkAuthorizationId(proof.actsAs, proof.user)
    const principal = await authenticate({ ...this.#parts, acceptsSaltedHash: false }, proof)
    if (!principal) throw new LoginRefused(WRONG_CREDENTIALS)
    return { reply: Buffer.alloc(0), principal }
  }
}
