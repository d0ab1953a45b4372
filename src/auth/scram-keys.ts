import { createHash, createHmac, pbkdf2 } from 'node:crypto'
import { promisify } from 'node:util'
import type { Random } from '../base/host.ts'
import type { Principal } from './principal.ts'
import type { ScramCredential, ScramHash } from './scram-credentials.ts'

/** The PBKDF2 iteration count for SCRAM: RFC 7677's minimum and Kafka's default. Kafka's clients refuse fewer. */
export const SCRAM_ITERATIONS = 4096

const KEY_BYTES: Readonly<Record<ScramHash, number>> = { sha256: 32, sha512: 64 }
const SALT_BYTES = 24

/** The keys that a server needs to verify a password (RFC 5802, section 3). */
export type ScramKey = Pick<ScramCredential, 'storedKey' | 'serverKey'>

type Salting = Pick<ScramCredential, 'salt' | 'iterations'>

/**
 * Derives the keys of SCRAM from the passwords of users. A derivation takes milliseconds, so it runs in the
 * thread pool. Only one runs at a time, because the log needs the other threads.
 */
export class ScramKeys {
  /** Cached keys from successful logins. Changing a user creates a new object, so no entry is stale. */
  readonly verifiedKeys: Readonly<Record<ScramHash, WeakMap<Principal, ScramKey>>> = {
    sha256: new WeakMap(),
    sha512: new WeakMap(),
  }
  readonly #saltKey: Buffer
  #lastDerivation: Promise<unknown> = Promise.resolve()

  constructor(random: Random) {
    this.#saltKey = random.bytes(32)
  }

  /**
   * Returns a user's salt and iteration count. A name without a stored hash gets a salt that is stable until restart,
   * to hide whether the user exists.
   */
  saltingOf(hash: ScramHash, user: string, principal: Principal | undefined): Salting {
    const salt = hmac(hash, this.#saltKey, user).subarray(0, SALT_BYTES)
    return principal?.hashes?.[hash] ?? { salt, iterations: SCRAM_ITERATIONS }
  }

  /**
   * @param isWanted called just before the queued derivation starts; false cancels it
   * @returns undefined if the derivation was cancelled
   */
  derive(
    hash: ScramHash,
    { password, salting }: { readonly password: string; readonly salting: Salting },
    isWanted: () => boolean,
  ): Promise<ScramKey | undefined> {
    return this.enqueue(() => keyOf(hash, password, salting), isWanted)
  }

  /** Queues any key derivation, so that only one runs at a time. */
  enqueue<Key>(derive: () => Promise<Key>, isWanted: () => boolean): Promise<Key | undefined> {
    const derived = this.#lastDerivation.then(() => (isWanted() ? derive() : undefined))
    this.#lastDerivation = Promise.allSettled([derived]).then(() => undefined)
    return derived
  }
}

export function hmac(hash: ScramHash, key: Buffer, text: string): Buffer {
  return createHmac(hash, key).update(text).digest()
}

/** Derives the SCRAM keys of a password. Like Kafka and its clients, does not apply SASLprep. */
async function keyOf(hash: ScramHash, password: string, { iterations, salt }: Salting): Promise<ScramKey> {
  return keyOfSalted(hash, await promisify(pbkdf2)(password, salt, iterations, KEY_BYTES[hash], hash))
}

/** @param salted the salted password. It is enough to log in, so it must not be stored */
export function keyOfSalted(hash: ScramHash, salted: Buffer): ScramKey {
  const clientKey = hmac(hash, salted, 'Client Key')
  return {
    storedKey: createHash(hash).update(clientKey).digest(),
    serverKey: hmac(hash, salted, 'Server Key'),
  }
}
