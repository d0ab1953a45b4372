import type { Logger } from '../base/host.ts'
import { USERS } from '../protocol/catalogue/access-kinds.ts'
import { DISPUTES, disputeKey, parseDisputeKey } from '../protocol/catalogue/disputes.ts'
import { type EntryLog, valueIn } from '../protocol/catalogue/entry-log.ts'
import { UNREADABLE } from './user.ts'
import type { UserDirectory } from './user-directory.ts'

/** The kinds of catalogue entries that `UserView` reads. */
export const USER_KINDS: readonly string[] = [USERS.name, DISPUTES.name]

/**
 * Keeps a process's users in sync with its copy of the catalogue. It stores no position and compares all users with
 * each new copy, so no crash, snapshot or undone entry can leave the user files stale.
 */
export class UserView {
  readonly #directory: UserDirectory
  readonly #log: Logger
  readonly #group: string | undefined
  /** For each catalogue copy, the revision that has been applied to the users. */
  #appliedRevisions = new Map<EntryLog, number>()

  /** @param group this broker's group. Undefined on a NameServer, which keeps its own version of users in conflict */
  constructor(directory: UserDirectory, log: Logger, group?: string) {
    this.#directory = directory
    this.#log = log
    this.#group = group
  }

  get clusterIds(): string[] {
    return [...this.#appliedRevisions.keys()].map(({ position }) => position.clusterId)
  }

  /** Whether the catalogue controls this user, so that a local change would be undone. */
  controlsUser(username: string): boolean {
    return (
      [...this.#appliedRevisions.keys()].some((copy) => copy.entry(USERS.name, username)) &&
      !this.#isDisputed(username)
    )
  }

  /** Makes the next sync with the catalogue compare all users, not only the changed ones. */
  reset(): void {
    this.#appliedRevisions.clear()
  }

  /**
   * Applies the catalogue's users to the local tables.
   * @param copies one per cluster on a NameServer. The first copy that has a user wins
   */
  follow(copies: readonly EntryLog[]): void {
    if (!copies.every(({ isConsistent }) => isConsistent)) return
    const { users } = this.#directory.tables
    const names = new Set(
      copies.flatMap((copy) => [...changedUsers(copy, this.#appliedRevisions.get(copy) ?? 0)]),
    )
    if (!copies.every((copy) => this.#appliedRevisions.has(copy)))
      for (const { username } of users.listWithRoles()) names.add(username)
    // Reset the revisions first, so that the next call starts over after an error.
    this.#appliedRevisions = new Map(copies.map((copy) => [copy, 0]))
    for (const name of names) if (!this.#isDisputed(name)) this.#applyUser(name, copies)
    for (const copy of copies) this.#appliedRevisions.set(copy, copy.position.revision)
    const unreadable = [...names].filter((name) => users.get(name)?.origin === UNREADABLE)
    if (unreadable.length > 0)
      this.#log.error(
        { user: unreadable[0], count: unreadable.length },
        'cannot decrypt passwords of the catalogue, so their users are refused. Give all servers the same innerClientAuthenticationCredentials, or set new passwords',
      )
  }

  /** Detaches the users from the catalogue, so that they are local users again. */
  leaveCatalogue(): void {
    const { users } = this.#directory.tables
    this.reset()
    for (const { origin, ...user } of users.listWithRoles()) if (origin) users.replace(user, user)
  }

  #applyUser(username: string, copies: readonly EntryLog[]): void {
    const { entries, tables } = this.#directory
    const recorded = copies.flatMap((copy) => copy.entry(USERS.name, username) ?? [])
    const present = recorded.find(({ text }) => text !== undefined)
    // A user who never was in a catalogue is local, and stays unchanged.
    if (recorded.length > 0 || tables.users.get(username)?.origin !== undefined)
      entries.put(username, valueIn(USERS, present), true)
  }

  #isDisputed(username: string): boolean {
    return [...this.#appliedRevisions.keys()].some((copy) =>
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
      const [kind, key] = entry.kind === DISPUTES.name ? parseDisputeKey(entry.key) : [entry.kind, entry.key]
      if (kind === USERS.name) yield key
    }
    after = position.revision
  }
}
