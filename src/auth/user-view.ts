import type { Logger } from '../base/host.ts'
import { USERS } from '../protocol/catalogue/access-kinds.ts'
import { DISPUTES, disputedBy, disputeKey } from '../protocol/catalogue/disputes.ts'
import { type EntryLog, valueIn } from '../protocol/catalogue/entry-log.ts'
import { UNREADABLE } from './user.ts'
import type { UserDirectory } from './user-directory.ts'

/** What a view needs of the catalogue. */
export const USER_KINDS: readonly string[] = [USERS.name, DISPUTES.name]

/**
 * Keeps the users of a process equal to those in its copy of the catalogue. It stores no position, and compares all
 * users with each new copy. So no crash, snapshot or undone entry can leave their files behind the copy.
 */
export class UserView {
  readonly #directory: UserDirectory
  readonly #log: Logger
  readonly #group: string | undefined
  /** The copies with the revisions that the users have. */
  #taken = new Map<EntryLog, number>()

  /** @param group undefined at a NameServer, which keeps its own version of each disputed user */
  constructor(directory: UserDirectory, log: Logger, group?: string) {
    this.#directory = directory
    this.#log = log
    this.#group = group
  }

  get clusterIds(): string[] {
    return [...this.#taken.keys()].map(({ position }) => position.clusterId)
  }

  /** Whether a change of this user in the tables would be undone. */
  decides(username: string): boolean {
    return (
      [...this.#taken.keys()].some((copy) => copy.entry(USERS.name, username)) && !this.#isDisputed(username)
    )
  }

  /** Makes the next `follow` compare all users. */
  reset(): void {
    this.#taken.clear()
  }

  /** @param copies several at a NameServer of several clusters. The first one that has a user applies */
  follow(copies: readonly EntryLog[]): void {
    if (!copies.every(({ isWhole }) => isWhole)) return
    const { users } = this.#directory.tables
    const names = new Set(copies.flatMap((copy) => [...changedUsers(copy, this.#taken.get(copy) ?? 0)]))
    if (!copies.every((copy) => this.#taken.has(copy)))
      for (const { username } of users.list()) names.add(username)
    // after an error, the next call begins again
    this.#taken = new Map(copies.map((copy) => [copy, 0]))
    for (const name of names) if (!this.#isDisputed(name)) this.#take(name, copies)
    for (const copy of copies) this.#taken.set(copy, copy.position.revision)
    const unreadable = [...names].filter((name) => users.get(name)?.origin === UNREADABLE)
    if (unreadable.length > 0)
      this.#log.error(
        { user: unreadable[0], count: unreadable.length },
        'cannot decrypt passwords of the catalogue, so their users are refused. Give all servers the same innerClientAuthenticationCredentials, or set new passwords',
      )
  }

  /** Makes the users this server's own again. */
  leave(): void {
    const { users } = this.#directory.tables
    this.reset()
    for (const { origin, ...user } of users.list()) if (origin) users.replace(user, user)
  }

  #take(username: string, copies: readonly EntryLog[]): void {
    const { entries, tables } = this.#directory
    const recorded = copies.flatMap((copy) => copy.entry(USERS.name, username) ?? [])
    const present = recorded.find(({ text }) => text !== undefined)
    // a user that never was in a catalogue belongs to this server
    if (recorded.length > 0 || tables.users.get(username)?.origin !== undefined)
      entries.put(username, valueIn(USERS, present), true)
  }

  #isDisputed(username: string): boolean {
    return [...this.#taken.keys()].some((copy) =>
      copy
        .get(DISPUTES, disputeKey(USERS.name, username))
        ?.groups.some((each) => each === (this.#group ?? each)),
    )
  }
}

function* changedUsers(copy: EntryLog, since: number): Iterable<string> {
  for (let after = since; after < copy.position.revision; ) {
    const { entries, position } = copy.pageAfter(after, USER_KINDS)
    for (const entry of entries) {
      const [kind, key] = entry.kind === DISPUTES.name ? disputedBy(entry.key) : [entry.kind, entry.key]
      if (kind === USERS.name) yield key
    }
    after = position.revision
  }
}
