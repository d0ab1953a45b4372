import type { TlsFacts } from '../base/host.ts'
import type { AclTable } from './acl-table.ts'
import { type Principal, UserPrincipal } from './principal.ts'
import { isRole } from './roles.ts'
import type { Tokens } from './tokens.ts'
import { isVhostUser, type User } from './user.ts'
import type { UserTable } from './user-table.ts'

/** Finds accounts and checks their permissions. Gateways use it for every request. */
export interface Authority {
  /** Returns the account with this access key. */
  principal(accessKey: string): Principal | undefined
  readonly tokens?: Tokens | undefined
  /** The part of a client certificate that names a user. Undefined if certificates are no users. */
  readonly certifiedPart?: keyof TlsFacts | undefined
}

/** Looks up the user of an earlier login again. Undefined if it was deleted. */
export function currentUserOf(
  authority: Authority,
  { name, token }: Pick<Principal, 'name' | 'token'>,
): Principal | undefined {
  return token ? token.current() : authority.principal(name)
}

/** Returns the user of a key from `Caller.loginKey`. */
export function resumeLogin(authority: Authority | undefined, key: string): Principal | undefined {
  return authority?.tokens ? authority.tokens.resume(key) : authority?.principal(key)
}

/** Authority for users and policies (RocketMQ's ACL 2.0). */
export class UserAuthority implements Authority {
  readonly #users: UserTable
  readonly #acls: AclTable
  readonly #isAuthorizing: boolean
  /** Principals cached by user. Changing a user creates a new `User` object, so no entry is stale. */
  readonly #principals = new WeakMap<User, Principal>()

  /** @param isAuthorizing whether policies apply; otherwise every user may do everything */
  constructor(users: UserTable, acls: AclTable, isAuthorizing: boolean) {
    this.#users = users
    this.#acls = acls
    this.#isAuthorizing = isAuthorizing
  }

  principal(accessKey: string): Principal | undefined {
    const user = this.#users.get(accessKey)
    if (!user || isRole(user)) return undefined
    const known = this.#principals.get(user)
    if (known) return known
    const principal = new UserPrincipal(user, this.#isAuthorizing ? this.#acls : undefined)
    this.#principals.set(user, principal)
    return principal
  }
}

/** Finds only the users of AMQP virtual hosts, who exist even without `authenticationEnabled`. */
export class VhostUserAuthority extends UserAuthority {
  constructor(users: UserTable, acls: AclTable) {
    super(users, acls, true)
  }

  override principal(accessKey: string): Principal | undefined {
    const principal = super.principal(accessKey)
    return principal && isVhostUser(principal) ? principal : undefined
  }
}

/** Combines several authorities. The first one that knows the access key is used. */
export class CombinedAuthority implements Authority {
  readonly tokens: Authority['tokens']
  readonly certifiedPart: Authority['certifiedPart']
  readonly #authorities: readonly Authority[]

  constructor(
    authorities: readonly Authority[],
    { certifiedPart, tokens }: Omit<Authority, 'principal'> = {},
  ) {
    this.tokens = tokens
    this.certifiedPart = certifiedPart
    this.#authorities = authorities
  }

  principal(accessKey: string): Principal | undefined {
    for (const authority of this.#authorities) {
      const principal = authority.principal(accessKey)
      if (principal) return principal
    }
    return undefined
  }
}
