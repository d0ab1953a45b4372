import type { AclTable } from './acl-table.ts'
import {
  type Access,
  type Action,
  decidingEntry,
  hasAllow,
  hasDeny,
  isAllowed,
  isDenied,
  type Policies,
  type PolicyEntry,
  policyText,
  type TypedEntry,
} from './policy.ts'
import { joinPolicies, ROLE_PREFIX, VIEWER_POLICIES, VIEWER_ROLE } from './roles.ts'
import type { Scopes } from './scopes.ts'
import type { PasswordHashes } from './scram-credentials.ts'
import { isSuperUser, UNREADABLE, type User } from './user.ts'
import type { VhostGrants } from './vhost-grants.ts'

/** An allow or deny decision with its reason. */
export interface Verdict {
  readonly isAllowed: boolean
  readonly reason: string
  /** The policy entry that decided, if any. */
  readonly policy?: string
}

export function verdictOfEntry(user: Principal, { entry, type }: TypedEntry): Verdict {
  const isAllowed = entry.decision === 'Allow'
  return {
    isAllowed,
    reason: `a policy of ${user.holderOf?.(entry) ?? user.name} ${isAllowed ? 'allows' : 'denies'} it`,
    policy: policyText(type, entry),
  }
}

/** The login of a user with a token. */
export interface TokenLogin {
  /** The text for `Tokens.resume`. */
  readonly key: string
  /** Undefined for a resumed login. */
  readonly expiresMs: number | undefined
  /** Whether a client on another machine must use TLS. */
  readonly needsTls: boolean
  readonly scopes: Scopes | undefined
  /** Whether the rights that are stored under the user's name apply. */
  readonly hasExternalUser: boolean
  current(): Principal
}

/** A user, an account of ACL 1.0, or the holder of a token. A change of its login or roles creates a new object. */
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
  readonly roles?: readonly string[] | undefined
  /** Whether a user with RabbitMQ's hash has a role, or was granted a policy at level 12, and they are enforced. */
  readonly hasRoleOrPolicy?: boolean
  readonly token?: TokenLogin | undefined
  /** The policies of the user and its roles. The object stays until one changes. Undefined if there are none, or they are ignored. */
  readonly policies?: Policies | undefined
  /** Whether this is the internal user with which servers call each other. Default: false. */
  readonly isInner?: boolean
  /** Whether this user's permissions depend on the client's IP address. Default: false. */
  readonly dependsOnAddress?: boolean
  /** Names the user or role that has one of the entries in `policies`. Default: this user. */
  holderOf?(entry: PolicyEntry): string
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

export class UserPrincipal implements Principal {
  readonly isSuper: boolean
  readonly token: TokenLogin | undefined
  readonly #user: User
  readonly #acls: AclTable | undefined
  /** Why the user's token does not count. */
  readonly #problem: string | undefined
  /** The revision of `#acls` at which `#sources` were read and joined. */
  #revision = -1
  #sources: readonly Policies[] = []
  #policies: Policies | undefined

  /** @param acls undefined if policies are ignored */
  constructor(
    user: User,
    acls: AclTable | undefined,
    login?: { readonly token: TokenLogin; readonly problem: string | undefined },
  ) {
    this.isSuper = isSuperUser(user)
    this.token = login?.token
    this.#user = user
    this.#acls = acls
    this.#problem = login?.problem
  }

  get roles(): readonly string[] | undefined {
    return this.#user.roles
  }

  get hasRoleOrPolicy(): boolean {
    const { isGranted = false, roles } = this.#user
    return this.#acls !== undefined && (roles !== undefined || (isGranted && hasAllow(this.policies)))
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

  get policies(): Policies | undefined {
    const acls = this.#acls
    if (this.isSuper || !acls) return undefined
    if (this.#revision === acls.revision) return this.#policies
    const sources = [...this.#policiesByHolder(acls).values()]
    if (sources.length !== this.#sources.length || sources.some((each, at) => each !== this.#sources[at]))
      this.#policies = joinPolicies(sources)
    this.#sources = sources
    this.#revision = acls.revision
    return this.#policies
  }

  holderOf(entry: PolicyEntry): string {
    const byHolder = this.#acls ? [...this.#policiesByHolder(this.#acls)] : []
    return byHolder.find(([, policies]) => [...policies.values()].flat().includes(entry))?.[0] ?? this.name
  }

  #policiesByHolder(acls: AclTable): Map<string, Policies> {
    const found = new Map<string, Policies>()
    const own = this.token?.hasExternalUser === false ? undefined : acls.get(this.name)
    if (own) found.set(this.name, own)
    for (const role of this.roles ?? []) {
      const policies = role === VIEWER_ROLE ? VIEWER_POLICIES : acls.get(ROLE_PREFIX + role)
      if (policies) found.set(ROLE_PREFIX + role, policies)
    }
    return found
  }

  get dependsOnAddress(): boolean {
    return [...(this.policies?.values() ?? [])].some((entries) =>
      entries.some(({ sourceIps }) => sourceIps.length > 0),
    )
  }

  mayDo(access: Access, sourceIp: string): boolean {
    if (this.isSuper || !this.#acls) return true
    const { policies } = this
    return policies !== undefined && isAllowed(policies, access, sourceIp)
  }

  denies(access: Access, sourceIp: string): boolean {
    const policies = this.policies
    return policies !== undefined && isDenied(policies, access, sourceIp)
  }

  deniesSomeTopic(anyOf: readonly Action[], sourceIp: string): boolean {
    const policies = this.policies
    return policies !== undefined && hasDeny(policies, 'Topic', anyOf, sourceIp)
  }

  verdict(access: Access, sourceIp: string): Verdict {
    const verdict = this.#verdict(access, sourceIp)
    if (!this.hashes || this.#user.isExternal || !verdict.isAllowed) return verdict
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
    const { policies } = this
    if (!policies) return { isAllowed, reason: `${this.name} has no policies` }
    const found = decidingEntry(policies, access, sourceIp)
    if (!found) return { isAllowed, reason: `no policy of ${this.name} applies to this from ${sourceIp}` }
    return verdictOfEntry(this, found)
  }

  refusal(): string | undefined {
    if (this.#problem !== undefined) return this.#problem
    if (this.#user.origin === UNREADABLE)
      return `this server cannot decrypt the password of User:${this.name}`
    return this.#user.userStatus === 'disable' ? `User:${this.name} is disabled` : undefined
  }
}
