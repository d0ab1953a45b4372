import type { HeapBudget } from '../base/heap-budget.ts'
import { USERS, type UserEntry } from '../protocol/catalogue/access-kinds.ts'
import { AclTable } from './acl-table.ts'
import { SharedSeal } from './shared-seal.ts'
import { UNREADABLE } from './user.ts'
import type { UserCopies } from './user-copies.ts'
import { UserEntries, type UserTables } from './user-entries.ts'
import { USER_BYTES, UserTable } from './user-table.ts'

/** A commit is prepared in one turn. */
export const USERS_PER_COMMIT = 100

/** Changes one user or its policies, in tables that have no other user. It can run again, and an error changes nothing. */
export type UserEdit = (tables: UserTables, username: string) => void

/** `live` is for changes that revoke nothing. They succeed although a server is unreachable. */
type Reach = 'all' | 'live'

interface UserDraft {
  get(kind: typeof USERS, key: string): UserEntry | undefined
  set(kind: typeof USERS, key: string, value: UserEntry): void
  delete(kind: typeof USERS, key: string): void
}

interface UserCatalogue {
  readonly isJoined: boolean
  change(edit: (draft: UserDraft) => undefined, options: { reach: Reach }): undefined | Promise<undefined>
}

interface Parts extends UserTables {
  readonly copies?: Pick<UserCopies, 'hold' | 'release'> | undefined
  /** The secret of `innerClientAuthenticationCredentials`. */
  readonly secret?: string | undefined
}

/** The tables of an edit are not stored. */
const NO_BOX = { newSecret: (): string => '', open: String, seal: String }

/** All protocols change users and policies here. They read them from the tables. */
export class UserDirectory {
  /** That of the broker. A NameServer without a broker has none. */
  catalogue: UserCatalogue | undefined
  /** Asked for each new user, except those of the settings. Set with a broker. */
  memory: HeapBudget | undefined
  /** The users of the settings that wait for the catalogue. Those of a start outside a catalogue have no edit. */
  readonly seeds: Map<string, UserEdit | undefined> = new Map()
  onSeed: (usernames: readonly string[]) => void = () => undefined
  readonly tables: UserTables
  /** Whether the stored users came from a catalogue. They may have been revoked since. */
  readonly wasShared: boolean
  readonly #parts: Parts
  #seal: SharedSeal | undefined

  constructor(parts: Parts) {
    this.tables = parts
    this.#parts = parts
    const users = parts.users.list()
    this.wasShared = users.some(({ origin }) => origin !== undefined)
    for (const user of users) if (user.origin) this.seal.remember(user.origin, user)
  }

  get isShared(): boolean {
    return this.catalogue?.isJoined === true
  }

  get seal(): SharedSeal {
    this.#seal ??= new SharedSeal(this.#parts.secret ?? '')
    return this.#seal
  }

  get entries(): UserEntries {
    return new UserEntries(this.tables, this.seal)
  }

  /**
   * Edits each of these users. Outside a catalogue, replicas get them together.
   * @returns undefined if it is done already
   * @throws the error of the edit; as `Catalogue.change`
   */
  change(usernames: readonly string[], edit: UserEdit, reach: Reach = 'all'): Promise<undefined> | undefined {
    if (usernames.length === 0) return undefined
    const count = this.isShared ? USERS_PER_COMMIT : usernames.length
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

  /** Like `change`, for users that the settings name at each start. A catalogue takes only names that it has never had. */
  seed(usernames: readonly string[], edit: UserEdit): Promise<undefined> | undefined {
    for (const name of usernames) this.seeds.set(name, this.wasShared || this.isShared ? edit : undefined)
    if (!this.isShared) return this.change(usernames, edit)
    this.onSeed(usernames)
    return undefined
  }

  /** Returns an entry after an edit. */
  edited(username: string, before: UserEntry | undefined, edit: UserEdit): UserEntry | undefined {
    const tables = { users: new UserTable(NO_BOX), acls: new AclTable() }
    const entries = new UserEntries(tables, this.seal)
    entries.put(username, before, true)
    edit(tables, username)
    const after = entries.get(username)
    const isUnread = tables.users.get(username)?.origin === UNREADABLE
    return before && isUnread ? { ...after, secret: before.secret } : after
  }

  #commit(usernames: readonly string[], edit: UserEdit, reach: Reach): Promise<undefined> | undefined {
    if (this.catalogue)
      return this.catalogue.change((draft) => this.#draft(draft, usernames, edit), { reach })
    for (const name of usernames) edit(this.tables, name)
    return undefined
  }

  #draft(draft: UserDraft, usernames: readonly string[], edit: UserEdit): undefined {
    let newCount = 0
    for (const name of usernames) {
      const before = draft.get(USERS, name)
      const after = this.edited(name, before, edit)
      if (after && !before) {
        this.tables.users.checkRoom(++newCount)
        if (!this.seeds.has(name)) this.memory?.foresee('users', newCount * USER_BYTES)
      }
      if (after) draft.set(USERS, name, after)
      else draft.delete(USERS, name)
    }
  }
}
