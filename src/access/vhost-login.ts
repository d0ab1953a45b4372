import { topicAccess } from '../auth/accesses.ts'
import { currentUserOf } from '../auth/authority.ts'
import { authenticate, type LoginProof, matchesWithoutScram, WRONG_CREDENTIALS } from '../auth/login.ts'
import type { Principal } from '../auth/principal.ts'
import { TokenRefused } from '../auth/tokens.ts'
import { GUEST, type VhostAccounts } from '../auth/vhost-accounts.ts'
import type { VhostOperation, VhostResource } from '../auth/vhost-policies.ts'
import type { VhostRights } from '../auth/vhost-rights.ts'
import type { AccessControl } from './access-control.ts'
import { Caller, type CallerSource } from './caller.ts'

export interface LoginParts {
  readonly access: AccessControl
  readonly accounts: VhostAccounts
  /** Whether the client still waits for the login. Checked before a costly password hash. Default: true. */
  readonly isWanted?: () => boolean
}

/** As in RabbitMQ, an anonymous client is the guest with the default password. */
export const ANONYMOUS: LoginProof = { user: GUEST.name, password: GUEST.secret }

interface Session {
  readonly proof: LoginProof | undefined
  readonly ip: string
}

/** A user's login for virtual hosts. Each check looks the user up again, so changes affect open connections. */
export class VhostLogin {
  readonly name: string
  /** Applies the quotas, the audit log and the topic permissions for this user. */
  readonly caller: Caller
  readonly #accounts: VhostAccounts
  /** The credentials and IP address, kept to recheck the login. Undefined for a single-request login. */
  readonly #session: Session | undefined
  #user: Principal | undefined
  /** The user's virtual host permissions. Undefined once the login has ended. */
  #rights: VhostRights | undefined

  /** Checks the credentials and logs the user in. @throws AccessDenied, which is logged; MqError busy */
  static async open(parts: LoginParts, source: CallerSource, proof: LoginProof): Promise<VhostLogin> {
    const { access, accounts, isWanted = () => true } = parts
    const caller = new Caller(access, source)
    const user = await authenticate(
      { authority: accounts, keys: accounts.keys, acceptsSaltedHash: true, isWanted },
      proof,
    ).catch((error: unknown) => {
      throw error instanceof TokenRefused ? caller.deny(error.message) : error
    })
    if (!user) throw caller.deny(WRONG_CREDENTIALS)
    const refusal = accounts.refusalOf(user, source.ip)
    if (refusal !== undefined) throw caller.deny(refusal)
    caller.logIn(user)
    // A token is checked again without its text, which is large.
    return new VhostLogin(accounts, caller, user, { proof: user.token ? undefined : proof, ip: source.ip })
  }

  /** Creates the login for one signed request. If authentication is off, the caller has all rights. */
  static of({ access, accounts }: LoginParts, caller: Caller): VhostLogin {
    return new VhostLogin(accounts, caller, access.authority ? caller.principal : GUEST)
  }

  private constructor(
    accounts: VhostAccounts,
    caller: Caller,
    user: Principal | undefined,
    session?: Session,
  ) {
    this.name = user?.name ?? ''
    this.caller = caller
    this.#accounts = accounts
    this.#session = session
    this.#user = user
    this.#rights = user && accounts.rightsOf(user)
  }

  /** Becomes false permanently when the user is deleted or disabled, or its password changes. */
  get isValid(): boolean {
    return this.#currentRights() !== undefined
  }

  /** The user as it is now. Undefined once the login has ended. */
  get user(): Principal | undefined {
    return this.#currentRights() && this.#user
  }

  /** Explains why the user may no longer use a virtual host. */
  reasonForLeaving(vhost: string): string {
    const ofToken = this.#user?.token?.current().refusal(this.caller.source.ip)
    return ofToken ?? `user '${this.name}' is deleted or changed, or has lost its access to vhost '${vhost}'`
  }

  get tags(): readonly string[] {
    return this.#currentRights()?.tags ?? []
  }

  hasTag(tag: string): boolean {
    return this.tags.includes(tag)
  }

  mayEnter(vhost: string): boolean {
    return this.#currentRights()?.mayEnter(vhost) === true
  }

  /** Checks a permission for a queue or exchange. The default exchange is named `amq.default` here. */
  may(operation: VhostOperation, resource: VhostResource): boolean {
    return (
      this.byPolicy(operation, resource) ?? this.#currentRights()?.byPermission(operation, resource) === true
    )
  }

  /** Whether a policy allows or denies an operation. Undefined if none applies. */
  byPolicy(operation: VhostOperation, resource: VhostResource): boolean | undefined {
    const rights = this.#currentRights()
    const { claimed, ip } = this.caller.source
    const isAllowed = rights?.byPolicy(operation, resource, ip)
    if (claimed === undefined || isAllowed === false) return isAllowed
    const isAllowedThere = rights?.byPolicy(operation, resource, claimed)
    return isAllowedThere && isAllowed
  }

  get topicUser(): string {
    return this.name
  }

  /** Tells a missing permission for a RocketMQ or Kafka topic from a Deny. It logs nothing. */
  topicPermission(topic: string, action: 'Pub' | 'Sub'): 'allowed' | 'missing' | 'denied' {
    const access = topicAccess(topic, [action])
    if (this.caller.mayDo(access, true)) return 'allowed'
    return this.caller.isDenied(access) ? 'denied' : 'missing'
  }

  /** Whether the user may publish (`write`) or bind (`read`) with this key at a topic exchange. */
  mayRoute(action: 'write' | 'read', vhost: string, exchange: string, key: string): boolean {
    return this.#currentRights()?.mayRoute(action, vhost, exchange, key) === true
  }

  #currentRights(): VhostRights | undefined {
    if (!this.#session || !this.#rights || !this.#user) return this.#rights
    const user = currentUserOf(this.#accounts, this.#user)
    if (user !== this.#user) this.#rights = user && this.#renewRights(user, this.#session)
    return this.#rights
  }

  /** Rechecks the login after the user has changed. A new salt for the same password must not end the login. */
  #renewRights(user: Principal, { ip, proof }: Session): VhostRights | undefined {
    const isProven = user.secret === this.#user?.secret || (proof && matchesWithoutScram(user, proof, true))
    if (!isProven || this.#accounts.refusalOf(user, ip) !== undefined) return undefined
    this.#user = user
    this.caller.logIn(user)
    return this.#accounts.rightsOf(user)
  }
}
