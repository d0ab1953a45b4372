import { createHash, timingSafeEqual } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Random } from '../base/host.ts'

export const SALTED_ALGORITHMS = ['sha256', 'sha512', 'md5'] as const

const DIGEST_BYTES = { sha256: 32, sha512: 64, md5: 16 } as const
const SALT_BYTES = 4

/** RabbitMQ's password hash. */
export interface SaltedHash {
  readonly algorithm: (typeof SALTED_ALGORITHMS)[number]
  /** Base64 of the salt, followed by the digest of salt and password. */
  readonly text: string
}

export function saltedHashOf(password: string, random: Random): SaltedHash {
  const text = saltAndDigest('sha256', random.bytes(SALT_BYTES), password).toString('base64')
  return { algorithm: 'sha256', text }
}

/** @throws MqError invalidParameter if the hash is malformed */
export function checkSaltedHash({ algorithm, text }: SaltedHash): void {
  const bytes = SALT_BYTES + DIGEST_BYTES[algorithm]
  if (text.length < 2 * bytes && Buffer.from(text, 'base64').length === bytes) return
  throw new MqError('invalidParameter', `a password hash for ${algorithm} must be Base64 of ${bytes} bytes`)
}

export function matchesHash({ algorithm, text }: SaltedHash, password: string): boolean {
  const stored = Buffer.from(text, 'base64')
  const given = saltAndDigest(algorithm, stored.subarray(0, SALT_BYTES), password)
  return given.length === stored.length && timingSafeEqual(given, stored)
}

function saltAndDigest(algorithm: SaltedHash['algorithm'], salt: Buffer, password: string): Buffer {
  return Buffer.concat([salt, createHash(algorithm).update(salt).update(password).digest()])
}
