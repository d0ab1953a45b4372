import { createHmac } from 'node:crypto'
import type { Clock, Random, Timer } from '../base/host.ts'
import { writeFastJson } from '../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import { type AclTable, usernameOf } from './acl-table.ts'
import { readGrants } from './host-grants.ts'
import { aclJson, decodeAcl } from './policy.ts'
import { credentialsText, parseCredentials } from './scram-credentials.ts'
import { SecretBox } from './secret-box.ts'
import { isHostUser, USER_STATUSES, USER_TYPES, type User } from './user.ts'
import type { UserTable } from './user-table.ts'

/** Changes that follow each other, as of a script, are sent together. */
const COLLECT_MS = 100

type CopiedUser = Omit<User, 'password'> & { readonly password?: string }

interface Parts {
  readonly users: UserTable
  readonly acls: AclTable
  /** Secret that only the brokers of the cluster have. */
  readonly secret: string
  readonly clock: Clock
  readonly random: Random
  /** Whether only the users of virtual hosts are copied. They have no passwords. Default: false. */
  readonly isPartial?: boolean
}

/**
 * Users and policies as the slaves of a broker copy them. Signatures can only be checked with the
 * original passwords, so everything is encrypted for the brokers that know the secret. This also
 * keeps others on the network from changing it.
 */
export class UserCopies {
  /** Whether they are those of the master: then only it can change them. */
  isCopy = false
  /** Whether each change is passed on at once, because its response waits until the group has it. */
  isAtOnce = false
  /** Whether replicas get the changes from the catalogue. They still need a whole copy for the disputed users. */
  isShared = false
  /** Called after `take`. */
  onTaken: () => void = () => undefined
  readonly #parts: Parts
  #onContent: ((content: Buffer) => void) | undefined
  #timer: Timer | undefined
  #isHolding = false
  #hasHeld = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether there is nothing to copy, as at most brokers without authentication. */
  get isUnused(): boolean {
    return this.#parts.isPartial === true && !this.#parts.users.hasHostUsers
  }

  get #box(): SecretBox {
    const { random, secret } = this.#parts
    return new SecretBox(createHmac('sha256', secret).update('users and policies').digest(), random)
  }

  /** Must be called after each change. */
  changed(): void {
    if (this.isShared || this.isUnused) return
    this.#hasHeld = this.#isHolding
    if (this.#isHolding) return
    if (this.isAtOnce) {
      this.#onContent?.(this.encode())
      return
    }
    if (!this.#onContent || this.#timer) return
    this.#timer = this.#parts.clock.after(COLLECT_MS, () => {
      this.#timer = undefined
      this.#onContent?.(this.encode())
    })
  }

  /** Makes one of many changes, without encoding all users. `release` must follow before the response. */
  hold<Result>(change: () => Result): Result {
    const wasHolding = this.#isHolding
    this.#isHolding = true
    try {
      return change()
    } finally {
      this.#isHolding = wasHolding
    }
  }

  /** Passes on the changes of `hold`. */
  release(): void {
    if (this.#hasHeld) this.changed()
  }

  /**
   * Passes on the whole content after changes.
   * @returns stops it
   */
  follow(onContent: (content: Buffer) => void): () => void {
    this.#onContent = onContent
    return () => {
      this.#onContent = undefined
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  /** Equal at brokers with the same secret, users and policies. It reveals nothing without the secret. */
  digest(): string {
    const { acls, secret, users } = this.#parts
    const lines = [...users.list().map(copyText), ...acls.list().map((acl) => writeFastJson(aclJson(acl)))]
    return createHmac('sha256', secret)
      .update('digest of users\n')
      .update(lines.sort().join('\n'))
      .digest('hex')
  }

  encode(): Buffer {
    const { acls, isPartial, users } = this.#parts
    const content = isPartial
      ? { users: users.list().filter(isHostUser).map(copyJson) }
      : { users: users.list().map(copyJson), acls: writeFastJson(acls.content()) }
    return Buffer.from(this.#box.seal(JSON.stringify(content)))
  }

  /**
   * Replaces users and policies with those of the master.
   * @throws MqError badBody
   */
  take(content: Buffer): void {
    this.#take(content)
    this.onTaken()
  }

  #take(content: Buffer): void {
    const fields = JsonFields.ofBody(Buffer.from(this.#box.open(content.toString())), 'users of the master')
    const users = fields.objects('users', readUser)
    if (this.#parts.isPartial || !fields.has('acls')) {
      this.#takeUsers(users.filter(isHostUser), this.#parts.users.list().filter(isHostUser))
      return
    }
    const acls = JsonFields.ofBody(Buffer.from(fields.text('acls')), 'acls of the master')
    this.isCopy = true
    this.#takeUsers(users, this.#parts.users.list())
    this.#takeAcls(acls.list('acls', (item) => decodeAcl(item, '')))
  }

  #takeUsers(given: readonly CopiedUser[], replaced: readonly CopiedUser[]): void {
    const { acls, users } = this.#parts
    const names = new Set(given.map(({ username }) => username))
    for (const { username } of replaced) {
      if (names.has(username)) continue
      users.delete(username)
      acls.deleteUser(username)
    }
    for (const user of given) {
      const own = users.get(user.username)
      if (!own || copyText(own) !== copyText(user)) users.replace(user, user)
    }
  }

  #takeAcls(given: ReturnType<AclTable['list']>): void {
    const { acls } = this.#parts
    const texts = new Map(acls.list().map((acl) => [acl.subject, writeFastJson(aclJson(acl))]))
    const subjects = new Set(given.map(({ subject }) => subject))
    for (const subject of texts.keys()) if (!subjects.has(subject)) acls.deleteUser(usernameOf(subject))
    for (const acl of given) {
      if (texts.get(acl.subject) === writeFastJson(aclJson(acl))) continue
      // otherwise, entries that the master has deleted would stay
      acls.deleteUser(usernameOf(acl.subject))
      acls.put(acl)
    }
  }
}

function readUser(fields: JsonFields): CopiedUser {
  const hashes = fields.optionalText('hashes')
  return {
    username: fields.text('username'),
    ...(hashes === undefined ? { password: fields.text('password') } : { hashes: parseCredentials(hashes) }),
    ...readGrants(fields),
    userType: fields.word('userType', USER_TYPES),
    userStatus: fields.word('userStatus', USER_STATUSES),
  }
}

function copyJson({ grants, hashes, password, username, userStatus, userType }: CopiedUser): object {
  const secrets = hashes ? { hashes: credentialsText(hashes) } : { password }
  return { username, ...secrets, userType, userStatus, grants }
}

function copyText(user: CopiedUser): string {
  return JSON.stringify(copyJson(user))
}
