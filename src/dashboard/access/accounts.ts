import { createHash, timingSafeEqual } from 'node:crypto'
import type { Principal } from '../../auth/authority.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'

/** The users who can log in. */
export interface Accounts {
  principal(accessKey: string): Pick<Principal, 'secret' | 'refusal'> | undefined
}

/** Whether a user exists, has this secret, and may be used from the address. */
export function isAccount(users: Accounts, { accessKey, secretKey }: Credentials, address: string): boolean {
  const principal = users.principal(accessKey)
  // an unknown user takes as long as a wrong secret
  const isSame = timingSafeEqual(digestOf(principal?.secret ?? ''), digestOf(secretKey))
  return principal !== undefined && isSame && principal.refusal(address) === undefined
}

function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
