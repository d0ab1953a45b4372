import type { Principal } from '../auth/authority.ts'
import { GUEST, type HostAccounts } from '../auth/host-accounts.ts'
import type { HostAction } from '../auth/host-grants.ts'
import type { HostRights } from '../auth/host-rights.ts'
import { matchesHash } from '../auth/salted-hash.ts'
import type { AccessControl } from './access-control.ts'
import { Caller, type CallerSource } from './caller.ts'
import { isSameSecret, matchesScram, WRONG_CREDENTIALS } from './passwords.ts'

export interface LoginParts {
  readonly access: AccessControl
  readonly accounts: HostAccounts
  /** Whether the client still waits. Asked before a costly hash is computed. Default: it does. */
  readonly isWanted?: () => boolean
}

/** A password, or the name in a verified client certificate. */
export type Proof =
  | { readonly user: string; readonly password: string }
  | { readonly user: string; readonly isCertified: true }

/** As in RabbitMQ, an anonymous client is the guest with the default password. */
export const ANONYMOUS: Proof = { user: GUEST.name, password: GUEST.secret }

interface Session {
  readonly proof: Proof
  readonly ip: string
}

/** A client of virtual hosts. Each check looks the user up again, so changes apply to open connections. */
export class HostLogin {
  readonly name: string
  /** For quotas, the audit log, and the permissions of topics. */
  readonly caller: Caller
  readonly #accounts: HostAccounts
  /** Undefined for a single request. */
  readonly #session: Session | undefined
  #user: Principal | undefined
  /** Undefined once the login has ended. */
  #rights: HostRights | undefined

  /** @throws AccessDenied, which is logged */
  static async open(parts: LoginParts, source: CallerSource, proof: Proof): Promise<HostLogin> {
    const { access, accounts, isWanted = () => true } = parts
    const caller = new Caller(access, source)
    const user = accounts.principal(proof.user)
    const isProven =
      proves(proof, user) ||
      ('password' in proof && (await matchesScram({ keys: accounts.keys, isWanted }, user, proof.password)))
    if (!user || !isProven) throw caller.deny(WRONG_CREDENTIALS)
    const refusal = accounts.refusalOf(user, source.ip)
    if (refusal !== undefined) throw caller.deny(refusal)
    caller.logIn(user)
    return new HostLogin(accounts, caller, user, { proof, ip: source.ip })
  }

  /** For one request whose signature is checked. If requests need none, the caller has all rights. */
  static of({ access, accounts }: LoginParts, caller: Caller): HostLogin {
    return new HostLogin(accounts, caller, access.authority ? accounts.principal(caller.user ?? '') : GUEST)
  }

  private constructor(
    accounts: HostAccounts,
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

  /** False for good when the user was deleted or disabled, or has another password. */
  get isValid(): boolean {
    return this.#current() !== undefined
  }

  get tags(): readonly string[] {
    return this.#current()?.tags ?? []
  }

  hasTag(tag: string): boolean {
    return this.tags.includes(tag)
  }

  mayEnter(vhost: string): boolean {
    return this.#current()?.mayEnter(vhost) === true
  }

  /** @param name of a queue or an exchange. That of the default exchange is `amq.default` */
  may(action: HostAction, vhost: string, name: string): boolean {
    return this.#current()?.may(action, vhost, name) === true
  }

  /** Whether the user may publish (`write`) or bind (`read`) with this key at a topic exchange. */
  mayRoute(action: 'write' | 'read', vhost: string, exchange: string, key: string): boolean {
    return this.#current()?.mayRoute(action, vhost, exchange, key) === true
  }

  #current(): HostRights | undefined {
    if (!this.#session || !this.#rights) return this.#rights
    const user = this.#accounts.principal(this.name)
    if (user !== this.#user) this.#rights = user && this.#renew(user, this.#session)
    return this.#rights
  }

  /** An import can store the same password with another salt. That must not end the login. */
  #renew(user: Principal, { ip, proof }: Session): HostRights | undefined {
    const isProven = user.secret === this.#user?.secret || proves(proof, user)
    if (!isProven || this.#accounts.refusalOf(user, ip) !== undefined) return undefined
    this.#user = user
    this.caller.logIn(user)
    return this.#accounts.rightsOf(user)
  }
}

function proves(proof: Proof, user: Principal | undefined): boolean {
  if (!('password' in proof)) return user?.isInner !== true
  const hash = user?.hashes?.salted
  const { password } = proof
  return password !== '' && (hash ? matchesHash(hash, password) : isSameSecret(password, user?.secret ?? ''))
}
