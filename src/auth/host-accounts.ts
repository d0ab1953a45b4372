import type { Random } from '../base/host.ts'
import type { Feature } from '../base/release.ts'
import { isLoopback } from '../base/written/address.ts'
import type { AccountAdmin } from './account-admin.ts'
import { type Authority, HostUserAuthority, type Principal } from './authority.ts'
import { HostRights } from './host-rights.ts'
import { matchesHash } from './salted-hash.ts'
import { ScramKeys } from './scram-keys.ts'
import type { UserEdit } from './user-directory.ts'

/** Users are outside the broker's tables, so the caller must use this feature before it stores grants. */
export const HOST_USERS: Feature = { name: 'host-users', level: 6 }

/** RabbitMQ's default user. It exists while the broker has neither authentication nor users. */
export const GUEST: Principal = {
  name: 'guest',
  secret: 'guest',
  isSuper: false,
  isUnrestricted: true,
  mayDo: () => true,
  verdict: () => ({ isAllowed: true, reason: 'the broker has no users' }),
  refusal: () => undefined,
}

interface Parts extends Pick<AccountAdmin, 'acls' | 'copies' | 'directory' | 'users'> {
  /** Undefined if the clients of the other protocols need no user. */
  readonly authority: Authority | undefined
  readonly random: Random
  readonly settings: { readonly amqpRemoteGuest: boolean }
}

/** The users who can log in to virtual hosts (docs/amqp/security.md). Their clients always name a user. */
export class HostAccounts implements Authority {
  /** Set if users are to be imported. Then `GUEST` exists neither before that nor after a failure. */
  expectsUsers = false
  readonly tables: Pick<Parts, 'acls' | 'copies' | 'directory' | 'users'>
  readonly #parts: Parts
  readonly #authority: Authority
  readonly #rights = new WeakMap<Principal, HostRights>()
  #keys: ScramKeys | undefined

  constructor(parts: Parts) {
    this.tables = parts
    this.#parts = parts
    this.#authority = parts.authority ?? new HostUserAuthority(parts.users, parts.acls)
  }

  /** Whether `GUEST` is the only user. */
  get isOpen(): boolean {
    return !this.#parts.authority && !this.expectsUsers && !this.tables.users.hasHostUsers
  }

  /** Whether virtual hosts have users, although the other protocols need none. */
  get isEnforced(): boolean {
    return !this.#parts.authority && !this.isOpen
  }

  get isGuestLocal(): boolean {
    return !this.#parts.settings.amqpRemoteGuest
  }

  get keys(): ScramKeys {
    this.#keys ??= new ScramKeys(this.#parts.random)
    return this.#keys
  }

  principal(name: string): Principal | undefined {
    if (this.isOpen) return name === GUEST.name ? GUEST : undefined
    return this.#authority.principal(name)
  }

  rightsOf(user: Principal): HostRights {
    const rights = this.#rights.get(user) ?? new HostRights(user)
    this.#rights.set(user, rights)
    return rights
  }

  /** Why a user cannot log in from this address. Most definitions have a guest, whom RabbitMQ accepts only locally. */
  refusalOf(user: Principal, ip: string): string | undefined {
    const isLocalOnly = user.name === GUEST.name && user !== GUEST && this.isGuestLocal
    if (!isLocalOnly || isLoopback(ip)) return user.refusal(ip)
    return "user 'guest' can only connect via localhost. Use another user, or set amqpRemoteGuest"
  }

  /** Removes the permissions for a deleted virtual host. */
  async forgetHost(vhost: string): Promise<void> {
    const isKept = (each: { readonly vhost: string }): boolean => each.vhost !== vhost
    const names = this.tables.users
      .list()
      .filter(({ grants }) => grants && ![...grants.permissions, ...grants.topicPermissions].every(isKept))
      .map(({ username }) => username)
    const forget: UserEdit = ({ users }, username) => {
      const grants = users.get(username)?.grants
      if (!grants) return
      const permissions = grants.permissions.filter(isKept)
      const topicPermissions = grants.topicPermissions.filter(isKept)
      users.update(username, { grants: { ...grants, permissions, topicPermissions } })
    }
    await this.tables.directory.change(names, forget, 'live')
  }

  /** What is open although there are users. */
  warnings(): string[] {
    const warnings: string[] = []
    if (this.isEnforced)
      warnings.push(
        'only AMQP, MQTT, STOMP, OpenWire and the management API require a login: all other ports accept any client. Set authenticationEnabled and authorizationEnabled',
      )
    const hash = this.principal(GUEST.name)?.hashes?.salted
    if (hash && !this.isGuestLocal && matchesHash(hash, GUEST.secret))
      warnings.push("user 'guest' has its default password, and amqpRemoteGuest accepts it from any address")
    return warnings
  }
}
