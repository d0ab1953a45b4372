import type { Principal } from '../../auth/authority.ts'
import { matchesWithoutScram } from '../../auth/login.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { HttpError } from '../http-error.ts'
import type { HttpRequester } from './http-requester.ts'

/** Decides whether the dashboard needs a login, and checks credentials. */
export interface LoginAuthenticator {
  /**
   * Whether the requester must log in.
   * @throws HttpError if the requester cannot use the dashboard at all
   */
  needsLogin(visitor: HttpRequester): boolean | Promise<boolean>
  /**
   * Whether the user exists, has this secret, and may connect from the address.
   * @throws HttpError if that cannot be determined now
   */
  isRight(credentials: Credentials, address: string): boolean | Promise<boolean>
  /** Whether credentials that were accepted at login are still valid. It does not wait for a server. */
  isStillRight(credentials: Credentials, address: string): boolean
}

/** Looks up the user accounts of a server. */
export interface Accounts {
  principal(accessKey: string): Pick<Principal, 'secret' | 'refusal'> | undefined
}

/**
 * Checks logins against this server's own accounts.
 * @param accounts returns undefined until the server has loaded them
 */
export function localAuthenticator(
  needsLogin: boolean,
  accounts: () => Accounts | undefined,
): LoginAuthenticator {
  const isRight = (credentials: Credentials, address: string): boolean => {
    const users = accounts()
    if (!users) throw new HttpError('busy', 'The server is starting. Try again.', { 'retry-after': '1' })
    return matchesAccount(users, credentials, address)
  }
  return { needsLogin: () => needsLogin, isRight, isStillRight: isRight }
}

function matchesAccount(users: Accounts, { accessKey, secretKey }: Credentials, address: string): boolean {
  const principal = users.principal(accessKey)
  // Hashes do not count, because the dashboard signs its requests with the secret.
  const isRight = matchesWithoutScram(principal, { user: accessKey, password: secretKey }, false)
  return isRight && principal?.refusal(address) === undefined
}
