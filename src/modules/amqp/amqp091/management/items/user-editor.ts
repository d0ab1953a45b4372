import { isDeepStrictEqual } from 'node:util'
import { GUEST, HOST_USERS } from '../../../../../auth/host-accounts.ts'
import {
  fullPermission,
  HOST_ACTIONS,
  type HostGrants,
  type HostPermission,
  NO_GRANTS,
  permissionPattern,
  type TopicPermission,
} from '../../../../../auth/host-grants.ts'
import { matchesHash, type SaltedHash, saltedHashOf } from '../../../../../auth/salted-hash.ts'
import type { PasswordHashes } from '../../../../../auth/scram-credentials.ts'
import { checkUsername, isHostUser } from '../../../../../auth/user.ts'
import { deleteUser, type UserTables } from '../../../../../auth/user-entries.ts'
import { MqError } from '../../../../../base/errors.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { Target } from './target.ts'
import type { Credential, ShownUser } from './user-json.ts'

const TAGS_LENGTH_MAX = 1024

type GrantEdit = (before: HostGrants) => Partial<HostGrants>

interface Staged {
  readonly isNew: boolean
  /** The result of the edits at this broker. */
  readonly grants: HostGrants
  readonly hashes: PasswordHashes | undefined
  /** They run again at the commit, so that they do not undo a simultaneous change. */
  readonly edits: readonly GrantEdit[]
}

/**
 * Reads and changes users for an administrator, by the rules of docs/amqp/security.md. A user is stored and copied
 * whole, so changes are collected until `commit`, which must follow in the same turn.
 */
export class UserEditor {
  readonly #target: Target
  readonly #by: string | undefined
  readonly #changes = new Map<string, Staged>()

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
    this.#stage(name, () => ({ tags }), hashes)
    return !before
  }

  /** @returns whether the permission is new */
  permit(name: string, permission: HostPermission): boolean {
    for (const action of HOST_ACTIONS) permissionPattern(permission[action])
    const before = this.#existing(name, permission.vhost)
    const isReplaced = ({ vhost }: HostPermission): boolean => vhost === permission.vhost
    this.change(name, ({ permissions }) => ({ permissions: withItem(permissions, permission, isReplaced) }))
    return !before.permissions.some(isReplaced)
  }

  /** @returns whether the permission is new */
  permitTopic(name: string, permission: TopicPermission): boolean {
    const { exchange, read, vhost, write } = permission
    for (const source of [read, write]) permissionPattern(source, { username: name, vhost })
    const before = this.#existing(name, vhost).topicPermissions
    const isReplaced = (each: TopicPermission): boolean => each.vhost === vhost && each.exchange === exchange
    this.change(name, (grants) => ({
      topicPermissions: withItem(grants.topicPermissions, permission, isReplaced),
    }))
    return !before.some(isReplaced)
  }

  change(name: string, edit: GrantEdit): void {
    const { isOpen, tables } = this.#target.accounts
    const before = this.#existing(name)
    // a repetition must wait for the brokers that the first request has missed
    if ((tables.directory.isShared && !isOpen) || !isDeepStrictEqual(edited(before, edit), before))
      this.#stage(name, edit)
  }

  /** @returns undefined if it is done already */
  commit(reach?: 'live'): Promise<void> | undefined {
    const { accounts, broker } = this.#target
    const { directory, users } = accounts.tables
    if (this.#changes.size === 0) return undefined
    // the built-in guest ends with the first user, but a script that runs as guest must go on
    if (accounts.isOpen && !users.get(GUEST.name)) {
      const hashes = this.#changes.get(GUEST.name)?.hashes ?? {
        salted: saltedHashOf(GUEST.secret, broker.host.random),
      }
      this.#stage(GUEST.name, () => ({}), hashes)
    }
    const changes = new Map(this.#changes)
    this.#changes.clear()
    return directory[this.#by === undefined ? 'seed' : 'change'](
      [...changes.keys()],
      (tables, name) => store(tables, name, changes.get(name) as Staged),
      reach,
    )
  }

  /** Deletes none if one is refused. */
  delete(given: readonly string[]): Promise<void> | undefined {
    const { accounts } = this.#target
    const names = new Set(given.filter((name) => this.#grantsOf(name)))
    for (const name of names) if (!this.#owns(name)) throw foreignUser(name)
    if ((accounts.isOpen || accounts.isEnforced) && this.all().every(({ name }) => names.has(name)))
      throw new MqError(
        'invalidParameter',
        'the last user cannot be deleted, because guest could then log in. Add another user first',
      )
    return accounts.tables.directory.change([...names], deleteUser)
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
      permissions: broker.feature(amqpModel).hostDirectory.names().map(fullPermission),
    }
  }

  #existing(name: string, vhost?: string): HostGrants {
    const grants = this.#grantsOf(name)
    if (grants && (vhost === undefined || this.#target.broker.feature(amqpModel).hostDirectory.has(vhost)))
      return grants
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

  #stage(name: string, edit: GrantEdit, hashes = this.#changes.get(name)?.hashes): void {
    const { accounts, broker, cluster } = this.#target
    const { copies, directory, users } = accounts.tables
    if (accounts.isOpen && users.get(name)) throw foreignUser(name)
    if (!(copies || directory.isShared) && cluster.nodes().length > 1)
      throw new MqError(
        'invalidParameter',
        'the replicas of this broker would not get the user: give them all the same haSecret',
      )
    broker.store.features.use(HOST_USERS)
    const grants = edited(this.#grantsOf(name) ?? NO_GRANTS, edit)
    const edits = [...(this.#changes.get(name)?.edits ?? []), edit]
    this.#changes.set(name, { isNew: !users.get(name), grants, hashes, edits })
  }
}

function store({ users }: UserTables, name: string, { edits, grants, hashes, isNew }: Staged): void {
  const user = users.get(name)
  // the checks were about another user of this name
  if (user ? isNew && !isHostUser(user) : !isNew)
    throw new MqError('busy', `user '${name}' was changed meanwhile. Repeat the request`)
  if (user) users.update(name, { grants: edits.reduce(edited, user.grants ?? NO_GRANTS), hashes })
  else users.create(name, { grants, hashes })
}

function edited(grants: HostGrants, edit: GrantEdit): HostGrants {
  return { ...grants, ...edit(grants) }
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
