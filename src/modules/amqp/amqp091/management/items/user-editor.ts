import { isDeepStrictEqual } from 'node:util'
import type { VhostLogin } from '../../../../../access/vhost-login.ts'
import { matchesHash, type SaltedHash, saltedHashOf } from '../../../../../auth/salted-hash.ts'
import type { PasswordHashes } from '../../../../../auth/scram-credentials.ts'
import { checkUsername, isVhostUser } from '../../../../../auth/user.ts'
import { deleteUser, type UserTables } from '../../../../../auth/user-entries.ts'
import { GUEST, VHOST_USERS } from '../../../../../auth/vhost-accounts.ts'
import {
  fullPermission,
  NO_GRANTS,
  permissionPattern,
  type TopicPermission,
  VHOST_ACTIONS,
  type VhostGrants,
  type VhostPermission,
} from '../../../../../auth/vhost-grants.ts'
import { MqError } from '../../../../../base/errors.ts'
import { revokeFeatureRules } from '../../../../../broker/tables/lifecycle/password-feature.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { ManagementTarget } from './target.ts'
import type { Credential, ShownUser } from './user-json.ts'

const TAGS_LENGTH_MAX = 1024

type GrantEdit = (before: VhostGrants) => Partial<VhostGrants>

interface StagedUser {
  readonly isNew: boolean
  /** The user's tags and permissions with the staged edits applied. */
  readonly grants: VhostGrants
  readonly hashes: PasswordHashes | undefined
  /** The staged edits. They are reapplied to the current user at the commit, to keep concurrent changes. */
  readonly edits: readonly GrantEdit[]
}

/**
 * Reads and changes users for an administrator, by the rules of docs/amqp/security.md. A user is stored and copied
 * whole, so changes are collected until `commit`, which must follow in the same turn.
 */
export class UserEditor {
  readonly #target: Omit<ManagementTarget, 'ignored'>
  readonly #administrator: VhostLogin | undefined
  readonly #changes = new Map<string, StagedUser>()

  /** @param by the administrator. Undefined for the import at startup */
  constructor(target: Omit<ManagementTarget, 'ignored'>, by: VhostLogin | undefined) {
    this.#target = target
    this.#administrator = by
  }

  all(): ShownUser[] {
    const { hasOnlyGuest, tables } = this.#target.accounts
    return (hasOnlyGuest ? [GUEST.name] : tables.users.list().map(({ username }) => username)).flatMap(
      (name) => this.find(name) ?? [],
    )
  }

  find(name: string): ShownUser | undefined {
    const grants = this.#grantsOf(name)
    return grants && { name, hash: this.#shownHashOf(name), ...grants }
  }

  /** Creates or updates a user. @returns whether the user is new */
  putUser(name: string, credential: Credential, tags: readonly string[]): boolean {
    checkUsername(name, true)
    checkTags(tags)
    const before = this.#grantsOf(name)
    const hashes = this.#hashesFor(name, credential)
    this.#stage(name, () => ({ tags }), hashes)
    return !before
  }

  setTags(name: string, tags: readonly string[]): void {
    checkTags(tags)
    this.change(name, () => ({ tags }))
  }

  /** Sets a user's permission in a virtual host. @returns whether the permission is new */
  setPermission(name: string, permission: VhostPermission): boolean {
    for (const action of VHOST_ACTIONS) permissionPattern(permission[action])
    const before = this.#requireGrants(name, permission.vhost)
    const isReplaced = ({ vhost }: VhostPermission): boolean => vhost === permission.vhost
    this.change(name, ({ permissions }) => ({ permissions: withItem(permissions, permission, isReplaced) }))
    return !before.permissions.some(isReplaced)
  }

  /** Sets a user's topic permission for an exchange. @returns whether the permission is new */
  setTopicPermission(name: string, permission: TopicPermission): boolean {
    const { exchange, read, vhost, write } = permission
    for (const source of [read, write]) permissionPattern(source, { username: name, vhost })
    const before = this.#requireGrants(name, vhost).topicPermissions
    const isReplaced = (each: TopicPermission): boolean => each.vhost === vhost && each.exchange === exchange
    this.change(name, (grants) => ({
      topicPermissions: withItem(grants.topicPermissions, permission, isReplaced),
    }))
    return !before.some(isReplaced)
  }

  change(name: string, edit: GrantEdit): void {
    const { hasOnlyGuest, tables } = this.#target.accounts
    const before = this.#requireGrants(name)
    // With a catalogue, stage even an unchanged user, so that a retry reaches brokers that missed the change.
    if ((tables.directory.isInCatalogue && !hasOnlyGuest) || !isDeepStrictEqual(edited(before, edit), before))
      this.#stage(name, edit)
  }

  /** Stores the staged changes. @returns undefined if there is nothing to wait for */
  commit(reach?: 'live'): Promise<void> | undefined {
    const { accounts, broker } = this.#target
    const { directory, users } = accounts.tables
    if (this.#changes.size === 0) return undefined
    // Storing the first user disables the built-in `guest`, so store `guest` too: a script may be using it.
    if (accounts.hasOnlyGuest && !users.get(GUEST.name)) {
      const hashes = this.#changes.get(GUEST.name)?.hashes ?? {
        salted: saltedHashOf(GUEST.secret, broker.host.random),
      }
      this.#stage(GUEST.name, () => ({}), hashes)
    }
    const changes = new Map(this.#changes)
    this.#changes.clear()
    return directory[this.#administrator === undefined ? 'seed' : 'change'](
      [...changes.keys()],
      (tables, name) => storeUser(tables, name, changes.get(name) as StagedUser),
      reach,
    )
  }

  /** Deletes users: all of them, or none if one is refused. */
  async delete(given: readonly string[]): Promise<void> {
    const { accounts, broker } = this.#target
    const names = new Set(given.filter((name) => this.#grantsOf(name)))
    for (const name of names) if (!this.#mayOverwrite(name)) throw otherProtocolUserError(name)
    if ((accounts.hasOnlyGuest || accounts.isEnforced) && this.all().every(({ name }) => names.has(name)))
      throw new MqError(
        'invalidParameter',
        'the last user cannot be deleted, because guest could then log in. Add another user first',
      )
    for (const name of names) await revokeFeatureRules(broker.features, name, true)
    await accounts.tables.directory.change([...names], deleteUser)
  }

  #shownHashOf(name: string): SaltedHash | undefined {
    const { accounts, broker } = this.#target
    // Show a hash for `guest`, or a script that exports and reimports users would clear its password.
    if (accounts.principal(name) === GUEST) return saltedHashOf(GUEST.secret, broker.host.random)
    return this.#mayOverwrite(name) ? accounts.tables.users.get(name)?.hashes?.salted : undefined
  }

  #grantsOf(name: string): VhostGrants | undefined {
    const { accounts, broker } = this.#target
    const [user, staged] = [accounts.principal(name), this.#changes.get(name)]
    if (staged || !user) return staged?.grants
    if (user !== GUEST) return accounts.tables.users.get(name) && (user.grants ?? NO_GRANTS)
    return {
      ...NO_GRANTS,
      tags: ['administrator'],
      permissions: broker.feature(amqpModel).vhostDirectory.names().map(fullPermission),
    }
  }

  #requireGrants(name: string, vhost?: string): VhostGrants {
    const grants = this.#grantsOf(name)
    if (grants && (vhost === undefined || this.#target.broker.feature(amqpModel).vhostDirectory.has(vhost)))
      return grants
    throw new MqError('invalidParameter', 'vhost_or_user_not_found')
  }

  /** Whether the administrator may overwrite a user: only if that gives no rights outside virtual hosts. */
  #mayOverwrite(name: string): boolean {
    const { accounts } = this.#target
    const { acls, users } = accounts.tables
    const user = users.get(name)
    if (!user) return accounts.hasOnlyGuest || !accounts.principal(name)
    if (this.#administrator?.user?.isSuper) return true
    const hasScram = user.hashes?.sha256 ?? user.hashes?.sha512
    return (
      isVhostUser(user) &&
      !hasScram &&
      user.userType === 'Normal' &&
      !acls.get(name) &&
      !user.roles &&
      !user.isExternal
    )
  }

  /** Returns the password hashes to store, or undefined if the credentials are unchanged. */
  #hashesFor(name: string, credential: Credential): PasswordHashes | undefined {
    const { accounts, broker } = this.#target
    const user = accounts.tables.users.get(name)
    const before = user?.hashes?.salted
    const isSame =
      typeof credential === 'string'
        ? before && matchesHash(before, credential)
        : isDeepStrictEqual(before, credential)
    if (isSame && user && accounts.principal(name)) return undefined
    if (!this.#mayOverwrite(name) || (user && (!user.hashes || user.isExternal)))
      throw otherProtocolUserError(name)
    if (credential === undefined) return {}
    return {
      salted: typeof credential === 'string' ? saltedHashOf(credential, broker.host.random) : credential,
    }
  }

  #stage(name: string, edit: GrantEdit, hashes = this.#changes.get(name)?.hashes): void {
    const { accounts, broker, cluster } = this.#target
    const { copies, directory, users } = accounts.tables
    if (accounts.hasOnlyGuest && users.get(name)) throw otherProtocolUserError(name)
    if (!(copies || directory.isInCatalogue) && cluster.nodes().length > 1)
      throw new MqError(
        'invalidParameter',
        'the replicas of this broker would not get the user: give them all the same haSecret',
      )
    broker.store.features.use(VHOST_USERS)
    const grants = edited(this.#grantsOf(name) ?? NO_GRANTS, edit)
    const edits = [...(this.#changes.get(name)?.edits ?? []), edit]
    this.#changes.set(name, { isNew: !users.get(name), grants, hashes, edits })
  }
}

function storeUser({ users }: UserTables, name: string, { edits, grants, hashes, isNew }: StagedUser): void {
  const user = users.get(name)
  // The user was created or deleted concurrently, so the earlier checks do not apply.
  if (user ? isNew && !isVhostUser(user) : !isNew)
    throw new MqError('busy', `user '${name}' was changed meanwhile. Repeat the request`)
  if (user) users.update(name, { grants: edits.reduce(edited, user.grants ?? NO_GRANTS), hashes })
  else users.create(name, { grants, hashes })
}

function checkTags(tags: readonly string[]): void {
  if (tags.join().length > TAGS_LENGTH_MAX)
    throw new MqError('invalidParameter', `tags may have ${TAGS_LENGTH_MAX} characters`)
}

function edited(grants: VhostGrants, edit: GrantEdit): VhostGrants {
  return { ...grants, ...edit(grants) }
}

function withItem<Item>(items: readonly Item[], item: Item, isReplaced: (each: Item) => boolean): Item[] {
  const index = items.findIndex(isReplaced)
  return index < 0 ? [...items, item] : items.with(index, item)
}

function otherProtocolUserError(name: string): MqError {
  return new MqError(
    'noPermission',
    `user '${name}' also exists for the other protocols. Change it with ternmq acl`,
  )
}
