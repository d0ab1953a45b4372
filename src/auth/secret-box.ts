import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Disk, Random } from '../base/host.ts'
import { type Codec, SavedState } from '../base/saved-state.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import type { RepairReports } from '../base/twinned-file.ts'

const KEY_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16
const CIPHER = 'aes-256-gcm'

/** The prefix of every encrypted secret. It names the format, so that the format can change later. */
const PREFIX = 'gcm1:'

const KEY_CODEC = {
  encode: (key) => Buffer.from(`${key.toString('base64')}\n`),
  decode: (content) => {
    const key = Buffer.from(content.toString().trim(), 'base64')
    if (key.length === KEY_BYTES) return key
    throw new MqError('storeUnreadable', `the file does not contain a key of ${KEY_BYTES} bytes`)
  },
} satisfies Codec<Buffer>

/**
 * Encrypts passwords in tables, so that backups, journals and copies of a file do not reveal them.
 * The key is in a separate file. With both files the passwords can be decrypted, because checking a
 * signature needs the original password.
 */
export class SecretBox {
  readonly #key: Buffer
  readonly #random: Pick<Random, 'bytes'>

  constructor(key: Buffer, random: Pick<Random, 'bytes'>) {
    this.#key = key
    this.#random = random
  }

  /**
   * Opens a box with the key in a file. Creates the file if it does not exist.
   * @throws MqError storeUnreadable if the file is not a key file
   */
  static open(
    disk: Disk,
    path: string,
    random: Random,
    reports: RepairReports = { log: SILENT_LOG },
  ): SecretBox {
    const file = new SavedState(disk, path, KEY_CODEC, {})
    file.repair(reports)
    const saved = file.read()
    const key = saved ?? random.bytes(KEY_BYTES)
    if (!saved) file.replaceSync(key)
    return new SecretBox(key, random)
  }

  /** @throws MqError storeUnreadable if the content is not that of a key file */
  static ofFile(content: Buffer): Pick<SecretBox, 'open' | 'sealDeterministically'> {
    // Decrypting and deterministic encryption need no random bytes, so a stub generator is enough.
    return new SecretBox(KEY_CODEC.decode(content), { bytes: () => Buffer.alloc(0) })
  }

  /** Returns a secret that cannot be guessed. */
  newSecret(): string {
    return this.#random.bytes(KEY_BYTES).toString('base64')
  }

  seal(secret: string): string {
    return this.#seal(secret, this.#random.bytes(NONCE_BYTES))
  }

  /** Encrypts deterministically: the nonce is a keyed hash of the secret. */
  sealDeterministically(secret: string): string {
    return this.#seal(
      secret,
      createHmac('sha256', this.#key).update(secret).digest().subarray(0, NONCE_BYTES),
    )
  }

  #seal(secret: string, nonce: Buffer): string {
    const cipher = createCipheriv(CIPHER, this.#key, nonce)
    const sealed = Buffer.concat([cipher.update(secret, 'utf8'), cipher.final()])
    return PREFIX + Buffer.concat([nonce, cipher.getAuthTag(), sealed]).toString('base64')
  }

  /** @throws MqError badBody if the text was encrypted with another key or was changed */
  open(sealed: string): string {
    const bytes = Buffer.from(sealed.slice(PREFIX.length), 'base64')
    try {
      if (!sealed.startsWith(PREFIX)) throw new RangeError('unknown format')
      const decipher = createDecipheriv(CIPHER, this.#key, bytes.subarray(0, NONCE_BYTES), {
        authTagLength: TAG_BYTES,
      })
      decipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES))
      const secret = decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES))
      return Buffer.concat([secret, decipher.final()]).toString('utf8')
    } catch (cause) {
      throw new MqError('badBody', 'cannot decrypt a password: the key file does not match the table', {
        cause,
      })
    }
  }
}
