import { createHash, timingSafeEqual } from 'node:crypto'
import type { Authority, Principal } from '../auth/authority.ts'

/** The text for a wrong password and for an unknown user. It does not reveal whether the user exists. */
export const WRONG_CREDENTIALS = 'the user name or the password is wrong'

/** Returns the user if the password is right. An unknown user takes the same time. */
export function userWithPassword(
  authority: Authority,
  name: string,
  password: string,
): Principal | undefined {
  const principal = authority.principal(name)
  return isSameSecret(password, principal?.secret ?? '') ? principal : undefined
}

/** Compares in a time that depends neither on where the secrets differ nor on whether their lengths do. */
export function isSameSecret(one: Buffer | string, other: Buffer | string): boolean {
  return timingSafeEqual(digestOf(one), digestOf(other))
}

function digestOf(secret: Buffer | string): Buffer {
  return createHash('sha256').update(secret).digest()
}
