import type { UserEntry } from '../protocol/catalogue/access-kinds.ts'
import type { FastJsonObject } from '../protocol/json/fastjson.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import type { AclTable } from './acl-table.ts'
import { aclJson, decodeAcl } from './policy.ts'
import type { SharedSecretBox } from './shared-secret-box.ts'
import { readTraits, traitsOf, UNREADABLE } from './user.ts'
import type { UserTable } from './user-table.ts'

export interface UserTables {
  readonly users: UserTable
  readonly acls: AclTable
}

/** Converts between the local user and policy tables and the catalogue's user entries. */
export class UserEntries {
  readonly #tables: UserTables
  readonly #secretBox: SharedSecretBox

  constructor(tables: UserTables, seal: SharedSecretBox) {
    this.#tables = tables
    this.#secretBox = seal
  }

  get(username: string): UserEntry | undefined {
    const user = this.#tables.users.get(username)
    if (!user) return undefined
    return {
      secret: this.#secretBox.seal(username, user),
      ...traitsOf(user),
      ...this.#policiesOf(username),
    }
  }

  /**
   * Writes only what differs, so that unchanged users stay logged in.
   * @param isShared whether the entry is in a catalogue
   * @throws MqError badBody
   */
  put(username: string, entry: UserEntry | undefined, isShared: boolean): void {
    if (!entry) {
      deleteUser(this.#tables, username)
      return
    }
    this.#putUser(username, entry, isShared)
    if (!isSame(this.#policiesOf(username).policies, entry.policies))
      this.#tables.acls.replace(username, decodeAcl(entry, '').policies)
  }

  #putUser(username: string, entry: UserEntry, isShared: boolean): void {
    const { users } = this.#tables
    const traits = readTraits(new JsonFields(entry, `user ${username}`))
    const user = users.get(username)
    const secret = user && (isShared ? user.origin : this.#secretBox.seal(username, user))
    if (user && secret === entry.secret && isSame(traitsOf(user), traits)) return
    const secrets = this.#secretBox.open(entry.secret)
    const origin = secrets ? entry.secret : UNREADABLE
    users.replace({ username, ...traits, ...(isShared && { origin }) }, secrets ?? { hashes: {} })
  }

  #policiesOf(username: string): FastJsonObject {
    const policies = this.#tables.acls.get(username)
    return policies ? { policies: aclJson({ subject: '', policies }).policies } : {}
  }
}

export function deleteUser({ acls, users }: UserTables, username: string): void {
  users.delete(username)
  acls.deleteUser(username)
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other)
}
