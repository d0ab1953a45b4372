import { createHmac } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import { credentialsText, parseCredentials } from './scram-credentials.ts'
import { SecretBox } from './secret-box.ts'
import type { UserChange } from './user.ts'

type Secrets = Pick<UserChange, 'hashes' | 'password'>

const [PASSWORD, HASHES] = ['p', 'h']

/**
 * Encrypts the secrets of users for all servers with the same inner credentials. The nonce is a keyed hash of name
 * and secret. So servers can compare the texts of one user, but nobody sees that two users share a password.
 */
export class SharedSeal {
  readonly #secret: string
  readonly #key: Buffer
  /** Identifies the key. */
  readonly prefix: string
  /** Texts of an earlier key. */
  readonly #remembered = new Map<string, Secrets>()

  constructor(secret: string) {
    this.#secret = secret
    this.#key = this.#derive('key')
    this.prefix = `${this.#derive('id').toString('hex', 0, 4)}:`
  }

  isCurrent(sealed: string): boolean {
    return sealed.startsWith(this.prefix)
  }

  /** Lets `open` accept a text that this server has opened before its inner credentials were changed. */
  remember(sealed: string, { hashes, password }: Secrets): void {
    if (!this.isCurrent(sealed)) this.#remembered.set(sealed, hashes ? { hashes } : { password })
  }

  seal(username: string, { hashes, password }: Secrets): string {
    const text = hashes ? HASHES + credentialsText(hashes) : PASSWORD + password
    return this.prefix + this.#boxFor(`${username}\n${text}`).seal(text)
  }

  /** @returns undefined for a text of another key, or a damaged one */
  open(sealed: string): Secrets | undefined {
    if (!this.isCurrent(sealed)) return this.#remembered.get(sealed)
    try {
      const text = this.#boxFor('').open(sealed.slice(this.prefix.length))
      return text.startsWith(PASSWORD)
        ? { password: text.slice(1) }
        : { hashes: parseCredentials(text.slice(1)) }
    } catch (error) {
      if (error instanceof MqError) return undefined
      throw error
    }
  }

  #boxFor(content: string): SecretBox {
    return new SecretBox(this.#key, {
      bytes: (count) => this.#derive(`nonce\n${content}`).subarray(0, count),
    })
  }

  #derive(purpose: string): Buffer {
    return createHmac('sha256', this.#secret).update(`users of the catalogue: ${purpose}`).digest()
  }
}
