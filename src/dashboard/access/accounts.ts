import { createHash, timingSafeEqual } from 'node:crypto'
import type { Principal } from '../../auth/authority.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { Refusal } from '../refusal.ts'
import type { Visitor } from './visitor.ts'

/** Decides who can log in. */
export interface Users {
  /** @throws Refusal if the visitor cannot use the dashboard */
  needsLogin(visitor: Visitor): boolean | Promise<boolean>
  /**
   * Whether the user exists, has this secret, and may be used from the address.
   * @throws Refusal if that cannot be known now
   */
  isRight(credentials: Credentials, address: string): boolean | Promise<boolean>
  /** Like `isRight`, but synchronous, for credentials that were right before. */
  isStillRight(credentials: Credentials, address: string): boolean
}

/** The users of a server. */
export interface Accounts {
  principal(accessKey: string): Pick<Principal, 'secret' | 'refusal'> | undefined
}

/** @param accounts undefined until the server has read them */
export function ownUsers(needsLogin: boolean, accounts: () => Accounts | undefined): Users {
  const isRight = (credentials: Credentials, address: string): boolean => {
    const users = accounts()
    if (!users) throw new Refusal('busy', 'The server is starting. Try again.', { 'retry-after': '1' })
    return isAccount(users, credentials, address)
  }
  return { needsLogin: () => needsLogin, isRight, isStillRight: isRight }
}

function isAccount(users: Accounts, { accessKey, secretKey }: Credentials, address: string): boolean {
  const principal = users.principal(accessKey)
  // an unknown user takes as long as a wrong secret
  const isSame = timingSafeEqual(digestOf(principal?.secret ?? ''), digestOf(secretKey))
  return principal !== undefined && isSame && principal.refusal(address) === undefined
}

function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
