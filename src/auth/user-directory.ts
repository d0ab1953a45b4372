import type { HeapBudget } from '../base/heap-budget.ts'
import { USERS, type UserEntry } from '../protocol/catalogue/access-kinds.ts'
import { AclTable } from './acl-table.ts'
import { SharedSecretBox } from './shared-secret-box.ts'
import { UNREADABLE } from './user.ts'
import { UserEntries, type UserTables } from './user-entries.ts'
import type { UserReplication } from './user-replication.ts'
import { USER_BYTES, UserTable } from './user-table.ts'

/** Maximum number of users per catalogue commit, because a commit is prepared in one turn. */
export const USERS_PER_COMMIT = 100

/**
 * Edits one user or its policies in temporary tables that hold only this user. It may run again, and an error changes
 * nothing.
 */
export type UserEdit = (tables: UserTables, username: string) => void

/** Which servers a user change must reach: `all`, or only the `live` ones, which is enough if it revokes nothing. */
type RequiredServers = 'all' | 'live'

interface UserDraft {
  get(kind: typeof USERS, key: string): UserEntry | undefined
  set(kind: typeof USERS, key: string, value: UserEntry): void
  delete(kind: typeof USERS, key: string): void
}

interface UserCatalogue {
  readonly isJoined: boolean
  change(
    edit: (draft: UserDraft) => undefined,
    options: { reach: RequiredServers },
  ): undefined | Promise<undefined>
}

interface UserDirectoryParts extends UserTables {
  readonly copies?: Pick<UserReplication, 'hold' | 'release'> | undefined
  /** The secret of `innerClientAuthenticationCredentials`. */
  readonly secret?: string | undefined
}

/** A stub cipher for the temporary tables in which a user is edited, which are never stored. */
const NO_ENCRYPTION = { newSecret: (): string => '', open: String, seal: String }

/** The single place where all protocols change users and policies. Reads go directly to the tables. */
export class UserDirectory {
  /** The broker's catalogue. Undefined on a NameServer without a broker. */
  catalogue: UserCatalogue | undefined
  /** Heap budget that is checked for each new user, except users from the settings. Set only with a broker. */
  memory: HeapBudget | undefined
  /**
   * The users defined in the settings, each with the edit that adds it to the catalogue. The edit is undefined if the
   * server started outside a catalogue.
   */
  readonly seeds: Map<string, UserEdit | undefined> = new Map()
  onSeed: (usernames: readonly string[]) => void = () => undefined
  readonly tables: UserTables
  /** Whether the users on disk came from a catalogue, which may have revoked some of them since. */
  readonly wasInCatalogue: boolean
  readonly #parts: UserDirectoryParts
  #secretBox: SharedSecretBox | undefined

  constructor(parts: UserDirectoryParts) {
    this.tables = parts
    this.#parts = parts
    const users = parts.users.listWithRoles()
    this.wasInCatalogue = users.some(({ origin }) => origin !== undefined)
    for (const user of users) if (user.origin) this.seal.cacheDecrypted(user.origin, user)
  }

  get isInCatalogue(): boolean {
    return this.catalogue?.isJoined === true
  }

  get seal(): SharedSecretBox {
    this.#secretBox ??= new SharedSecretBox(this.#parts.secret ?? '')
    return this.#secretBox
  }

  get entries(): UserEntries {
    return new UserEntries(this.tables, this.seal)
  }

  /**
   * Applies an edit to each user. Without a catalogue, the changes are replicated as one batch.
   * @returns undefined if the change has completed synchronously
   * @throws the error of the edit; as `Catalogue.change`
   */
  change(
    usernames: readonly string[],
    edit: UserEdit,
    reach: RequiredServers = 'all',
  ): Promise<undefined> | undefined {
    if (usernames.length === 0) return undefined
    const count = this.isInCatalogue ? USERS_PER_COMMIT : usernames.length
    const commit = (): Promise<undefined> | undefined => this.#commit(usernames.slice(0, count), edit, reach)
    const { copies } = this.#parts
    try {
      return (copies ? copies.hold(commit) : commit())?.then(() =>
        this.change(usernames.slice(count), edit, reach),
      )
    } finally {
      copies?.release()
    }
  }

  /** Creates the users that the settings define. A catalogue adds only names that it has never had. */
  seed(usernames: readonly string[], edit: UserEdit): Promise<undefined> | undefined {
    for (const name of usernames)
      this.seeds.set(name, this.wasInCatalogue || this.isInCatalogue ? edit : undefined)
    if (!this.isInCatalogue) return this.change(usernames, edit)
    this.onSeed(usernames)
    return undefined
  }

  /** Returns a user's catalogue entry as it is after an edit. */
  entryAfterEdit(username: string, before: UserEntry | undefined, edit: UserEdit): UserEntry | undefined {
    const tables = { users: new UserTable(NO_ENCRYPTION), acls: new AclTable() }
    const entries = new UserEntries(tables, this.seal)
    entries.put(username, before, true)
    edit(tables, username)
    const after = entries.get(username)
    const isUnread = tables.users.get(username)?.origin === UNREADABLE
    return before && isUnread ? { ...after, secret: before.secret } : after
  }

  #commit(
    usernames: readonly string[],
    edit: UserEdit,
    reach: RequiredServers,
  ): Promise<undefined> | undefined {
    if (this.catalogue)
      return this.catalogue.change((draft) => this.#applyEditsToDraft(draft, usernames, edit), { reach })
    for (const name of usernames) edit(this.tables, name)
    return undefined
  }

  #applyEditsToDraft(draft: UserDraft, usernames: readonly string[], edit: UserEdit): undefined {
    let newCount = 0
    for (const name of usernames) {
      const before = draft.get(USERS, name)
      const after = this.entryAfterEdit(name, before, edit)
      if (after && !before) {
        this.tables.users.checkUserLimit(++newCount)
        if (!this.seeds.has(name)) this.memory?.checkRoomFor('users', newCount * USER_BYTES)
      }
      if (after) draft.set(USERS, name, after)
      else draft.delete(USERS, name)
    }
  }
}
