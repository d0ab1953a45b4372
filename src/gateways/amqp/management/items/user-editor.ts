import { isDeepStrictEqual } from 'node:util'
import { GUEST, HOST_USERS } from '../../../../auth/host-accounts.ts'
import {
  fullPermission,
  HOST_ACTIONS,
  type HostGrants,
  type HostPermission,
  NO_GRANTS,
  permissionPattern,
  type TopicPermission,
} from '../../../../auth/host-grants.ts'
import { matchesHash, type SaltedHash, saltedHashOf } from '../../../../auth/salted-hash.ts'
import type { PasswordHashes } from '../../../../auth/scram-credentials.ts'
import { checkUsername, isHostUser, type UserChange } from '../../../../auth/user.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Target } from './target.ts'
import type { Credential, ShownUser } from './user-json.ts'

const TAGS_LENGTH_MAX = 1024

/**
 * Reads and changes users for an administrator, by the rules of docs/amqp/security.md. A user is stored and copied
 * whole, so changes are collected until `commit`, which must follow in the same turn.
 */
export class UserEditor {
  readonly #target: Target
  readonly #by: string | undefined
  readonly #changes = new Map<string, UserChange & { readonly grants: HostGrants }>()

  /** @param by the administrator. Undefined for the import at the start */
  constructor(target: Target, by: string | undefined) {
    this.#target = target
    this.#by = by
  }

  all(): ShownUser[] {
    const { isOpen, tables } = this.#target.accounts
    return (isOpen ? [GUEST.name] : tables.users.list().map(({ username }) => username)).flatMap(
      (name) => this.find(name) ?? [],
    )
  }

  find(name: string): ShownUser | undefined {
    const grants = this.#grantsOf(name)
    return grants && { name, hash: this.#shownHashOf(name), ...grants }
  }

  /** @returns whether the user is new */
  put(name: string, credential: Credential, tags: readonly string[]): boolean {
    checkUsername(name, true)
    if (tags.join().length > TAGS_LENGTH_MAX)
      throw new MqError('invalidParameter', `tags may have ${TAGS_LENGTH_MAX} characters`)
    const before = this.#grantsOf(name)
    const hashes = this.#hashesFor(name, credential)
    this.#stage(name, { ...(before ?? NO_GRANTS), tags }, hashes)
    return !before
  }

  /** @returns whether the permission is new */
  permit(name: string, permission: HostPermission): boolean {
    for (const action of HOST_ACTIONS) permissionPattern(permission[action])
    const before = this.#existing(name, permission.vhost)
    const permissions = withItem(before.permissions, permission, ({ vhost }) => vhost === permission.vhost)
    this.change(name, { permissions })
    return permissions.length > before.permissions.length
  }

  /** @returns whether the permission is new */
  permitTopic(name: string, permission: TopicPermission): boolean {
    const { exchange, read, vhost, write } = permission
    for (const source of [read, write]) permissionPattern(source, { username: name, vhost })
    const before = this.#existing(name, vhost).topicPermissions
    const topicPermissions = withItem(
      before,
      permission,
      (each) => each.vhost === vhost && each.exchange === exchange,
    )
    this.change(name, { topicPermissions })
    return topicPermissions.length > before.length
  }

  change(name: string, changes: Partial<HostGrants>): void {
    const before = this.#existing(name)
    const grants = { ...before, ...changes }
    if (!isDeepStrictEqual(grants, before)) this.#stage(name, grants)
  }

  commit(): void {
    const { accounts, broker } = this.#target
    const { users } = accounts.tables
    if (this.#changes.size === 0) return
    // the built-in guest ends with the first user, but a script that runs as guest must go on
    if (accounts.isOpen && !users.get(GUEST.name)) {
      const hashes = this.#changes.get(GUEST.name)?.hashes ?? {
        salted: saltedHashOf(GUEST.secret, broker.host.random),
      }
      this.#stage(GUEST.name, this.#existing(GUEST.name), hashes)
    }
    accounts.asOneChange(() => {
      for (const [name, change] of this.#changes) users[users.get(name) ? 'update' : 'create'](name, change)
    })
    this.#changes.clear()
  }

  /** Deletes all at once, or none. */
  delete(given: readonly string[]): void {
    const { accounts } = this.#target
    const { acls, users } = accounts.tables
    const names = new Set(given.filter((name) => this.#grantsOf(name)))
    for (const name of names) if (!this.#owns(name)) throw foreignUser(name)
    if ((accounts.isOpen || accounts.isEnforced) && this.all().every(({ name }) => names.has(name)))
      throw new MqError(
        'invalidParameter',
        'the last user cannot be deleted, because guest could then log in. Add another user first',
      )
    accounts.asOneChange(() => {
      for (const name of names) if (users.delete(name)) acls.deleteUser(name)
    })
  }

  #shownHashOf(name: string): SaltedHash | undefined {
    const { accounts, broker } = this.#target
    // without a hash, a script that writes back what it has read would clear the password
    if (accounts.principal(name) === GUEST) return saltedHashOf(GUEST.secret, broker.host.random)
    return this.#owns(name) ? accounts.tables.users.get(name)?.hashes?.salted : undefined
  }

  #grantsOf(name: string): HostGrants | undefined {
    const { accounts, broker } = this.#target
    const [user, staged] = [accounts.principal(name), this.#changes.get(name)]
    if (staged || !user) return staged?.grants
    if (user !== GUEST) return accounts.tables.users.get(name) && (user.grants ?? NO_GRANTS)
    return {
      ...NO_GRANTS,
      tags: ['administrator'],
      permissions: broker.hosts.all().map((host) => fullPermission(host.name)),
    }
  }

  #existing(name: string, vhost?: string): HostGrants {
    const grants = this.#grantsOf(name)
    if (grants && (vhost === undefined || this.#target.broker.hosts.find(vhost))) return grants
    throw new MqError('invalidParameter', 'vhost_or_user_not_found')
  }

  /** Whether the administrator would gain no right outside of virtual hosts by taking over this name. */
  #owns(name: string): boolean {
    const { accounts } = this.#target
    const { acls, users } = accounts.tables
    const user = users.get(name)
    if (!user) return accounts.isOpen || !accounts.principal(name)
    if (this.#by !== undefined && accounts.principal(this.#by)?.isSuper) return true
    const hasScram = user.hashes?.sha256 ?? user.hashes?.sha512
    return isHostUser(user) && !hasScram && user.userType === 'Normal' && !acls.get(name)
  }

  /** Undefined if the user keeps its credentials. */
  #hashesFor(name: string, credential: Credential): PasswordHashes | undefined {
    const { accounts, broker } = this.#target
    const user = accounts.tables.users.get(name)
    const before = user?.hashes?.salted
    const isSame =
      typeof credential === 'string'
        ? before && matchesHash(before, credential)
        : isDeepStrictEqual(before, credential)
    if (isSame && user && accounts.principal(name)) return undefined
    if (!this.#owns(name) || (user && !user.hashes)) throw foreignUser(name)
    if (credential === undefined) return {}
    return {
      salted: typeof credential === 'string' ? saltedHashOf(credential, broker.host.random) : credential,
    }
  }

  #stage(name: string, grants: HostGrants, hashes = this.#changes.get(name)?.hashes): void {
    const { accounts, broker, cluster } = this.#target
    if (accounts.isOpen && accounts.tables.users.get(name)) throw foreignUser(name)
    if (!accounts.tables.copies && cluster.nodes().length > 1)
      throw new MqError(
        'invalidParameter',
        'the replicas of this broker would not get the user: give them all the same haSecret',
      )
    broker.store.features.use(HOST_USERS)
    this.#changes.set(name, { grants, hashes })
  }
}

function withItem<Item>(items: readonly Item[], item: Item, isReplaced: (each: Item) => boolean): Item[] {
  const index = items.findIndex(isReplaced)
  return index < 0 ? [...items, item] : items.with(index, item)
}

function foreignUser(name: string): MqError {
  return new MqError(
    'noPermission',
    `user '${name}' also exists for the other protocols. Change it with ternmq acl`,
  )
}
