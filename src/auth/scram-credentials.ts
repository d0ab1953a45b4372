import { JsonFields } from '../protocol/json/json-fields.ts'
import { SALTED_ALGORITHMS, type SaltedHash } from './salted-hash.ts'

export const SCRAM_HASHES = ['sha256', 'sha512'] as const
export type ScramHash = (typeof SCRAM_HASHES)[number]

/** What a server keeps instead of a password (RFC 5802, section 3). */
export interface ScramCredential {
  readonly salt: Buffer
  readonly iterations: number
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

/** A user's SCRAM credentials by hash function. They may be for different passwords. Without any, SCRAM login fails. */
export type ScramCredentials = { readonly [Hash in ScramHash]?: ScramCredential | undefined }

/** A user's password hashes. Only virtual host logins accept RabbitMQ's `salted` hash; other protocols do not. */
export type PasswordHashes = ScramCredentials & { readonly salted?: SaltedHash }

/** Serializes password hashes deterministically. The text allows offline password guessing, so it must be encrypted. */
export function credentialsText(credentials: PasswordHashes): string {
  const hashes = SCRAM_HASHES.flatMap((hash) => {
    const one = credentials[hash]
    if (!one) return []
    const [salt, storedKey, serverKey] = [one.salt, one.storedKey, one.serverKey].map((bytes) =>
      bytes.toString('base64'),
    )
    return [{ hash, iterations: one.iterations, salt, storedKey, serverKey }]
  })
  return JSON.stringify({ hashes, salted: credentials.salted })
}

/** @throws MqError badBody */
export function parseCredentials(text: string): PasswordHashes {
  const fields = JsonFields.ofBody(Buffer.from(text), 'password hashes')
  const salted = fields.optionalObject('salted')
  return {
    ...Object.fromEntries(fields.objects('hashes', readEntry)),
    ...(salted && {
      salted: { algorithm: salted.word('algorithm', SALTED_ALGORITHMS), text: salted.text('text') },
    }),
  }
}

function readEntry(fields: JsonFields): [ScramHash, ScramCredential] {
  const bytes = (name: string): Buffer => Buffer.from(fields.text(name), 'base64')
  const keys = { storedKey: bytes('storedKey'), serverKey: bytes('serverKey') }
  return [
    fields.word('hash', SCRAM_HASHES),
    { salt: bytes('salt'), iterations: fields.integer('iterations'), ...keys },
  ]
}
