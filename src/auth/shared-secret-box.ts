import { createHmac } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import { credentialsText, parseCredentials } from './scram-credentials.ts'
import { SecretBox } from './secret-box.ts'
import type { UserChange } from './user.ts'

type Secrets = Pick<UserChange, 'hashes' | 'password'>

const [PASSWORD, HASHES] = ['p', 'h']

/**
 * Encrypts user secrets with a key that all servers with the same inner credentials share. The nonce is a keyed hash of
 * name and secret: servers can compare one user's ciphertexts, but equal passwords of two users do not show.
 */
export class SharedSecretBox {
  readonly #secret: string
  readonly #key: Buffer
  /** Prefix of every ciphertext. It identifies the key. */
  readonly prefix: string
  /** Decrypted secrets, by ciphertext, that were encrypted with an earlier key. */
  readonly #secretsOfOldKeys = new Map<string, Secrets>()

  constructor(secret: string) {
    this.#secret = secret
    this.#key = this.#derive('key')
    this.prefix = `${this.#derive('id').toString('hex', 0, 4)}:`
  }

  usesCurrentKey(sealed: string): boolean {
    return sealed.startsWith(this.prefix)
  }

  /** Caches a decrypted secret, so that its ciphertext still opens after the servers' shared credentials change. */
  cacheDecrypted(sealed: string, { hashes, password }: Secrets): void {
    if (!this.usesCurrentKey(sealed)) this.#secretsOfOldKeys.set(sealed, hashes ? { hashes } : { password })
  }

  seal(username: string, { hashes, password }: Secrets): string {
    const text = hashes ? HASHES + credentialsText(hashes) : PASSWORD + password
    return this.prefix + this.#boxFor(`${username}\n${text}`).seal(text)
  }

  /** @returns undefined if the ciphertext is damaged or was encrypted with another key */
  open(sealed: string): Secrets | undefined {
    if (!this.usesCurrentKey(sealed)) return this.#secretsOfOldKeys.get(sealed)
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
