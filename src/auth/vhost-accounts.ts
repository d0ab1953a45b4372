import type { Random } from '../base/host.ts'
import type { FormatFeature } from '../base/release.ts'
import { isLoopback } from '../base/written/address.ts'
import type { AccountAdmin } from './account-admin.ts'
import { type Authority, VhostUserAuthority } from './authority.ts'
import type { Principal } from './principal.ts'
import { matchesHash } from './salted-hash.ts'
import { ScramKeys } from './scram-keys.ts'
import type { UserEdit } from './user-directory.ts'
import { VhostRights } from './vhost-rights.ts'

/** The storage format feature for users with vhost permissions. Callers must mark it as used before storing any. */
export const VHOST_USERS: FormatFeature = { name: 'host-users', level: 6 }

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

interface VhostAccountsParts extends Pick<AccountAdmin, 'acls' | 'copies' | 'directory' | 'users'> {
  /** The broker-wide authority. Undefined if protocols without virtual hosts require no login. */
  readonly authority: Authority | undefined
  readonly random: Random
  readonly settings: { readonly amqpRemoteGuest: boolean }
}

/** The users who can log in to virtual hosts (docs/amqp/security.md). Such clients always send a username. */
export class VhostAccounts implements Authority {
  /** Whether users will be imported. The default `guest` user is then disabled, even if the import fails. */
  expectsUsers = false
  readonly tables: Pick<VhostAccountsParts, 'acls' | 'copies' | 'directory' | 'users'>
  readonly #parts: VhostAccountsParts
  readonly #authority: Authority
  readonly #rights = new WeakMap<Principal, VhostRights>()
  #keys: ScramKeys | undefined

  constructor(parts: VhostAccountsParts) {
    this.tables = parts
    this.#parts = parts
    this.#authority = parts.authority ?? new VhostUserAuthority(parts.users, parts.acls)
  }

  /** Whether `GUEST` is the only user. */
  get hasOnlyGuest(): boolean {
    return !this.#parts.authority && !this.expectsUsers && !this.tables.users.hasVhostUsers
  }

  /** Whether virtual hosts require a login although the other protocols do not. */
  get isEnforced(): boolean {
    return !this.#parts.authority && !this.hasOnlyGuest
  }

  get isGuestLocal(): boolean {
    return !this.#parts.settings.amqpRemoteGuest
  }

  get tokens(): Authority['tokens'] {
    return this.#authority.tokens
  }

  get certifiedPart(): Authority['certifiedPart'] {
    return this.#authority.certifiedPart
  }

  get keys(): ScramKeys {
    this.#keys ??= new ScramKeys(this.#parts.random)
    return this.#keys
  }

  principal(name: string): Principal | undefined {
    if (this.hasOnlyGuest) return name === GUEST.name ? GUEST : undefined
    return this.#authority.principal(name)
  }

  rightsOf(user: Principal): VhostRights {
    const rights = this.#rights.get(user) ?? new VhostRights(user)
    this.#rights.set(user, rights)
    return rights
  }

  /** Returns why a user cannot log in from this address. As in RabbitMQ, an imported `guest` is local only. */
  refusalOf(user: Principal, ip: string): string | undefined {
    const isLocalOnly = user.name === GUEST.name && user !== GUEST && this.isGuestLocal
    if (!isLocalOnly || isLoopback(ip)) return user.refusal(ip)
    return "user 'guest' can only connect via localhost. Use another user, or set amqpRemoteGuest"
  }

  /** Removes all users' permissions for a deleted virtual host. */
  async removeVhostPermissions(vhost: string): Promise<void> {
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

  /** Returns security warnings: ports that need no login, and a remote `guest` with the default password. */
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
