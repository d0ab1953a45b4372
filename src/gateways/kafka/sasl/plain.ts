import { isSameSecret, userWithPassword, WRONG_CREDENTIALS } from '../../../access/passwords.ts'
import type { Principal } from '../../../auth/authority.ts'
import { SCRAM_HASHES } from '../../../auth/scram-credentials.ts'
import { checkActsAs, type Login, LoginRefused, type LoginStep } from './mechanism.ts'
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
    checkActsAs(actsAs, user)
    const principal =
      userWithPassword(this.#parts.authority, user, password) ??
      (await this.#userWithHash({ user, password }))
    if (!principal) throw new LoginRefused(WRONG_CREDENTIALS)
    return { reply: Buffer.alloc(0), principal }
  }

  /** The time can show that a user with hashes exists. So does the salt in SCRAM's challenge. */
  async #userWithHash({
    password,
    user,
  }: {
    user: string
    password: string
  }): Promise<Principal | undefined> {
    const { authority, isWanted, keys } = this.#parts
    const principal = authority.principal(user)
    for (const hash of SCRAM_HASHES) {
      const stored = principal?.hashes?.[hash]
      if (!stored) continue
      const key = await keys.derive(hash, { password, salting: stored }, isWanted)
      if (key && isSameSecret(key.storedKey, stored.storedKey)) return principal
    }
    return undefined
  }
}
