import type { AclTable } from './acl-table.ts'
import {
  type Access,
  type Action,
  decidingEntry,
  hasTopicDeny,
  isAllowed,
  isDenied,
  type Policies,
  policyText,
  type TypedEntry,
} from './policy.ts'
import type { PasswordHashes } from './scram-credentials.ts'
import { isVhostUser, UNREADABLE, type User } from './user.ts'
import type { UserTable } from './user-table.ts'
import type { VhostGrants } from './vhost-grants.ts'

/** An allow or deny decision with its reason. */
export interface Verdict {
  readonly isAllowed: boolean
  readonly reason: string
  /** The policy entry that decided, if any. */
  readonly policy?: string
}

export function verdictOfEntry(username: string, { entry, type }: TypedEntry): Verdict {
  const isAllowed = entry.decision === 'Allow'
  return {
    isAllowed,
    reason: `a policy of ${username} ${isAllowed ? 'allows' : 'denies'} it`,
    policy: policyText(type, entry),
  }
}

/** A user or account whose signature can be checked. */
export interface Principal {
  readonly name: string
  readonly secret: string
  /** Set if only hashes of the user's password are stored. `secret` is then random, and no client knows it. */
  readonly hashes?: PasswordHashes | undefined
  /** Whether everything is allowed, including changes of permissions. */
  readonly isSuper: boolean
  /** Whether ACL policies are ignored for this user, as without `authorizationEnabled`. Default: false. */
  readonly isUnrestricted?: boolean
  readonly grants?: VhostGrants | undefined
  /** The policies that apply now. Undefined if there are none, or they are ignored. */
  readonly policies?: Policies | undefined
  /** Whether this is the internal user with which servers call each other. Default: false. */
  readonly isInner?: boolean
  /** Whether this user's permissions depend on the client's IP address. Default: false. */
  readonly dependsOnAddress?: boolean
  /** Whether the access is allowed from this address. */
  mayDo(access: Access, sourceIp: string): boolean
  /** Whether one of the actions has an explicit Deny, as opposed to a missing Allow. Default: false. */
  denies?(access: Access, sourceIp: string): boolean
  /** Whether any topic has an explicit Deny for one of these actions. Default: false. */
  deniesSomeTopic?(anyOf: readonly Action[], sourceIp: string): boolean
  /** Decides whether the access is allowed from this address, and returns the decision with its reason. */
  verdict(access: Access, sourceIp: string): Verdict
  /** Returns why all requests from this IP address are refused, or undefined if they are not. */
  refusal(sourceIp: string): string | undefined
}

/** Finds accounts and checks their permissions. Gateways use it for every request. */
export interface Authority {
  /** Returns the account with this access key. */
  principal(accessKey: string): Principal | undefined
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
    if (!user) return undefined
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

class UserPrincipal implements Principal {
  readonly #user: User
  readonly #acls: AclTable | undefined

  constructor(user: User, acls: AclTable | undefined) {
    this.#user = user
    this.#acls = acls
  }

  get name(): string {
    return this.#user.username
  }

  get secret(): string {
    return this.#user.password
  }

  get hashes(): PasswordHashes | undefined {
    return this.#user.hashes
  }

  get grants(): VhostGrants | undefined {
    return this.#user.grants
  }

  get isUnrestricted(): boolean {
    return !this.#acls
  }

  get isSuper(): boolean {
    return this.#user.userType === 'Super'
  }

  get policies(): Policies | undefined {
    return this.isSuper ? undefined : this.#acls?.get(this.name)
  }

  get dependsOnAddress(): boolean {
    return [...(this.policies?.values() ?? [])].some((entries) =>
      entries.some(({ sourceIps }) => sourceIps.length > 0),
    )
  }

  mayDo(access: Access, sourceIp: string): boolean {
    if (this.isSuper || !this.#acls) return true
    const policies = this.#acls.get(this.name)
    return policies !== undefined && isAllowed(policies, access, sourceIp)
  }

  denies(access: Access, sourceIp: string): boolean {
    const policies = this.policies
    return policies !== undefined && isDenied(policies, access, sourceIp)
  }

  deniesSomeTopic(anyOf: readonly Action[], sourceIp: string): boolean {
    const policies = this.policies
    return policies !== undefined && hasTopicDeny(policies, anyOf, sourceIp)
  }

  verdict(access: Access, sourceIp: string): Verdict {
    const verdict = this.#verdict(access, sourceIp)
    if (!this.hashes || !verdict.isAllowed) return verdict
    return {
      ...verdict,
      reason: `${verdict.reason}, but only after a SASL login: the user has only password hashes`,
    }
  }

  #verdict(access: Access, sourceIp: string): Verdict {
    const isAllowed = this.mayDo(access, sourceIp)
    if (this.isSuper) return { isAllowed, reason: `${this.name} is a super user` }
    if (!this.#acls)
      return { isAllowed, reason: 'authorizationEnabled is off, so each user may do everything' }
    const policies = this.#acls.get(this.name)
    if (!policies) return { isAllowed, reason: `${this.name} has no policies` }
    const found = decidingEntry(policies, access, sourceIp)
    if (!found) return { isAllowed, reason: `no policy of ${this.name} applies to this from ${sourceIp}` }
    return verdictOfEntry(this.name, found)
  }

  refusal(): string | undefined {
    if (this.#user.origin === UNREADABLE)
      return `this server cannot decrypt the password of User:${this.name}`
    return this.#user.userStatus === 'disable' ? `User:${this.name} is disabled` : undefined
  }
}

/** Combines several authorities. The first one that knows the access key is used. */
export class CombinedAuthority implements Authority {
  readonly #authorities: readonly Authority[]

  constructor(authorities: readonly Authority[]) {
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
