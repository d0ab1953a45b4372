import { createHash, timingSafeEqual } from 'node:crypto'
import type { Authority, Principal } from '../auth/authority.ts'
import { SCRAM_HASHES } from '../auth/scram-credentials.ts'
import type { ScramKeys } from '../auth/scram-keys.ts'

/** The text for a wrong password and for an unknown user. It does not reveal whether the user exists. */
export const WRONG_CREDENTIALS = 'the user name or the password is wrong'

/** Returns the user if the password is right. Takes as long for an unknown user, to hide which users exist. */
export function userWithPassword(
  authority: Authority,
  name: string,
  password: string,
): Principal | undefined {
  const principal = authority.principal(name)
  return isSameSecret(password, principal?.secret ?? '') ? principal : undefined
}

/** Checks a password against SCRAM hashes. The timing can reveal that the user exists, but so does SCRAM's salt. */
export async function matchesScram(
  { isWanted, keys }: { readonly keys: ScramKeys; readonly isWanted: () => boolean },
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
export function isSameSecret(one: Buffer | string, other: Buffer | string): boolean {
  return timingSafeEqual(digestOf(one), digestOf(other))
}

function digestOf(secret: Buffer | string): Buffer {
  return createHash('sha256').update(secret).digest()
}
