// The one check of passwords, tokens and certificate names. Gateways only extract a proof, and translate a refusal.
import { createHash, timingSafeEqual } from 'node:crypto'
import type { TlsFacts } from '../base/host.ts'
import type { Authority } from './authority.ts'
import { hasJwtForm } from './identity.ts'
import type { Principal } from './principal.ts'
import { matchesHash } from './salted-hash.ts'
import { SCRAM_HASHES } from './scram-credentials.ts'
import type { ScramKeys } from './scram-keys.ts'

/** The text for a wrong password and for an unknown user. It does not reveal whether the user exists. */
export const WRONG_CREDENTIALS = 'the user name or the password is wrong'

export type PasswordProof = { readonly user: string; readonly password: string }

/** A client's credentials: a password, which can be a token, or the name in a verified client certificate. */
export type LoginProof = PasswordProof | { readonly user: string; readonly isCertified: true }

/** Which users a port accepts. */
export interface LoginRules {
  readonly authority: Authority
  readonly keys: ScramKeys
  /** Whether RabbitMQ's hash counts for a user without roles and policies, who was created for virtual hosts. */
  readonly acceptsSaltedHash: boolean
  /** Whether the client still waits for the login. Checked before a costly password hash. */
  readonly isWanted: () => boolean
}

/**
 * Returns the user that the proof is valid for. The caller checks whether that user is refused.
 * @throws TokenRefused; MqError busy
 */
export async function authenticate(rules: LoginRules, proof: LoginProof): Promise<Principal | undefined> {
  const { acceptsSaltedHash, authority } = rules
  const { tokens } = authority
  if ('password' in proof && tokens?.isToken(proof.password)) return tokens.verify(proof.password)
  const user = authority.principal(proof.user)
  if (matchesWithoutScram(user, proof, acceptsSaltedHash || user?.hasRoleOrPolicy === true)) return user
  if (!('password' in proof)) return undefined
  if (await matchesScram(rules, user, proof.password)) return user
  // This throws, and so tells the operator that the token has a foreign issuer.
  return tokens?.hasIssuers && hasJwtForm(proof.password) ? tokens.verify(proof.password) : undefined
}

/** Returns the name that `certificateUser` takes from a client's certificate. */
export function certifiedNameOf({ certifiedPart }: Authority, tls: TlsFacts | undefined): string | undefined {
  return (certifiedPart && tls?.[certifiedPart]) || undefined
}

/** Returns the user of a client that has a certificate, and sends no other credentials. */
export function certifiedUserOf(authority: Authority, tls: TlsFacts | undefined): Principal | undefined {
  const name = certifiedNameOf(authority, tls)
  const user = name === undefined ? undefined : authority.principal(name)
  return user?.isInner ? undefined : user
}

/** Returns the token in an `Authorization` header. */
export function bearerTokenOf(header = ''): string | undefined {
  return /^Bearer +(\S+)$/i.exec(header)?.[1]
}

/** The synchronous part of `authenticate`. Takes as long for an unknown user, to hide which users exist. */
export function matchesWithoutScram(
  user: Pick<Principal, 'hashes' | 'isInner' | 'secret'> | undefined,
  proof: LoginProof,
  acceptsSaltedHash: boolean,
): boolean {
  if (!('password' in proof)) return user !== undefined && !user.isInner
  const { password } = proof
  const hash = acceptsSaltedHash ? user?.hashes?.salted : undefined
  return password !== '' && (hash ? matchesHash(hash, password) : isSameSecret(password, user?.secret ?? ''))
}

/** Reads the message of SASL PLAIN (RFC 4616). `actsAs` is its authorization id. Undefined if a part is missing. */
export function readSaslPlain(message: Buffer): (PasswordProof & { readonly actsAs: string }) | undefined {
  const [actsAs = '', user, password, ...rest] = message.toString().split('\0')
  return user === undefined || password === undefined || rest.length > 0
    ? undefined
    : { actsAs, user, password }
}

/** Checks a password against SCRAM hashes. The timing can reveal that the user exists, but so does SCRAM's salt. */
async function matchesScram(
  { isWanted, keys }: LoginRules,
  user: Principal | undefined,
  password: string,
): Promise<boolean> {
  for (const hash of SCRAM_HASHES) {
    const stored = user?.hashes?.[hash]
    if (!stored) continue
    const key = await keys.derive(hash, { password, salting: stored }, isWanted)
    if (key && isSameSecret(key.storedKey, stored.storedKey)) return true
  }
  return false
}

/** Compares two secrets in constant time, which reveals neither their content nor their length. */
function isSameSecret(one: Buffer | string, other: Buffer | string): boolean {
  return timingSafeEqual(digestOf(one), digestOf(other))
}

function digestOf(secret: Buffer | string): Buffer {
  return createHash('sha256').update(secret).digest()
}
