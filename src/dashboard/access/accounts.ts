import { type Authority, currentUserOf } from '../../auth/authority.ts'
import { authenticate } from '../../auth/login.ts'
import type { Principal } from '../../auth/principal.ts'
import { ScramKeys } from '../../auth/scram-keys.ts'
import { TokenRefused } from '../../auth/tokens.ts'
import { MqError } from '../../base/errors.ts'
import type { Random } from '../../base/host.ts'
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
   * Checks a password or a token, and whether its user may connect from the address.
   * @returns the credentials that sign for the user. Undefined if the given ones are wrong
   * @throws HttpError if that cannot be determined now; loginRequired with the cause for a bad token
   */
  logIn(credentials: Credentials, address: string): Promise<Credentials | undefined>
  /** Whether the credentials that `logIn` has returned are still valid. It does not wait for a server. */
  isStillRight(credentials: Credentials, address: string): boolean
}

/**
 * Checks logins against this server's own accounts.
 * @param accounts returns undefined until the server has loaded them
 */
export function localAuthenticator(
  needsLogin: boolean,
  random: Random,
  accounts: () => Authority | undefined,
): LoginAuthenticator {
  const keys = new ScramKeys(random)
  const logins = new WeakMap<Credentials, Principal>()
  const loaded = (): Authority => {
    const authority = accounts()
    if (authority) return authority
    throw new HttpError('busy', 'The server is starting. Try again.', { 'retry-after': '1' })
  }
  return {
    needsLogin: () => needsLogin,
    async logIn(given, address) {
      const authority = loaded()
      const user = await userOf(authority, keys, given)
      const refusal = user?.refusal(address)
      if (user?.token && refusal !== undefined) throw refusedToken(new TokenRefused(refusal))
      if (!user || refusal !== undefined || !mayUseTools(user)) return undefined
      const signing = user.token || user.hashes ? authority.tokens?.ticketFor(user) : given
      if (signing) logins.set(signing, user)
      return signing
    },
    isStillRight(credentials, address) {
      const known = logins.get(credentials)
      const user = known && currentUserOf(loaded(), known)
      return (
        user !== undefined &&
        user.secret === known?.secret &&
        user.refusal(address) === undefined &&
        mayUseTools(user)
      )
    },
  }
}

async function userOf(
  authority: Authority,
  keys: ScramKeys,
  { accessKey: user, secretKey: password, securityToken }: Credentials,
): Promise<Principal | undefined> {
  try {
    if (securityToken !== undefined) return await authority.tokens?.verify(securityToken)
    return await authenticate(
      { authority, keys, acceptsSaltedHash: false, isWanted: () => true },
      { user, password },
    )
  } catch (error) {
    if (error instanceof TokenRefused) throw refusedToken(error)
    throw error instanceof MqError && error.kind === 'busy' ? new HttpError('busy', error.message) : error
  }
}

/** A user that Kafka's or RabbitMQ's API has created needs a role, or with RabbitMQ's hash a policy. */
function mayUseTools({ hashes, hasRoleOrPolicy = false, token }: Principal): boolean {
  return token !== undefined || !hashes || hasRoleOrPolicy
}

function refusedToken({ message }: TokenRefused): HttpError {
  return new HttpError('loginRequired', `${message.replace(/^t/, 'T')}.`)
}
