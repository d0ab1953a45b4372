import { createHmac } from 'node:crypto'
import type { Clock, Random, Timer } from '../base/host.ts'
import { writeFastJson } from '../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import { type AclTable, usernameOf } from './acl-table.ts'
import { aclJson, decodeAcl } from './policy.ts'
import { credentialsText, parseCredentials } from './scram-credentials.ts'
import { SecretBox } from './secret-box.ts'
import { isVhostUser, readTraits, traitsOf, type User } from './user.ts'
import type { UserTable } from './user-table.ts'

/** Delay for batching user changes, such as those of a script, before they are replicated. */
const BATCH_DELAY_MS = 100

type CopiedUser = Omit<User, 'password'> & { readonly password?: string }

interface UserReplicationParts {
  readonly users: UserTable
  readonly acls: AclTable
  /** Secret that only the brokers of the cluster have. */
  readonly secret: string
  readonly clock: Clock
  readonly random: Random
  /** Whether only virtual host users, who have hashes instead of passwords, are replicated. Default: false. */
  readonly isPartial?: boolean
}

/**
 * Replicates users and policies from a master to its slaves. Checking signatures needs the original passwords, so the
 * data is encrypted with the brokers' shared secret. That also prevents tampering on the network.
 */
export class UserReplication {
  /** Whether the users were copied from the master. Only the master can change them then. */
  isCopy = false
  /** Whether each change is replicated without a batching delay, because its response waits for the replicas. */
  isAtOnce = false
  /** Whether replicas get user changes from the catalogue, so that single changes are not replicated here. */
  isShared = false
  /** Called after the master's users and policies were applied. */
  onApplied: () => void = () => undefined
  readonly #parts: UserReplicationParts
  #onContent: ((content: Buffer) => void) | undefined
  #timer: Timer | undefined
  #isBatching = false
  #hasBatchedChanges = false

  constructor(parts: UserReplicationParts) {
    this.#parts = parts
  }

  /** Whether there are no users to replicate, as on most brokers without authentication. */
  get hasNoUsers(): boolean {
    return this.#parts.isPartial === true && !this.#parts.users.hasVhostUsers
  }

  get #box(): SecretBox {
    const { random, secret } = this.#parts
    return new SecretBox(createHmac('sha256', secret).update('users and policies').digest(), random)
  }

  /** Schedules replication. Must be called after each change to users or policies. */
  scheduleReplication(): void {
    if (this.isShared || this.hasNoUsers) return
    this.#hasBatchedChanges = this.#isBatching
    if (this.#isBatching) return
    if (this.isAtOnce) {
      this.#onContent?.(this.encode())
      return
    }
    if (!this.#onContent || this.#timer) return
    this.#timer = this.#parts.clock.after(BATCH_DELAY_MS, () => {
      this.#timer = undefined
      this.#onContent?.(this.encode())
    })
  }

  /** Makes a change but defers its replication, to batch many. Call `release` before sending the response. */
  hold<Result>(change: () => Result): Result {
    const wasHolding = this.#isBatching
    this.#isBatching = true
    try {
      return change()
    } finally {
      this.#isBatching = wasHolding
    }
  }

  /** Replicates the user changes whose replication was deferred for batching. */
  release(): void {
    if (this.#hasBatchedChanges) this.scheduleReplication()
  }

  /**
   * Calls `onContent` with all encoded users and policies after changes.
   * @returns a function that unsubscribes
   */
  follow(onContent: (content: Buffer) => void): () => void {
    this.#onContent = onContent
    return () => {
      this.#onContent = undefined
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  /** Returns a keyed hash of all users and policies, for comparing brokers. It reveals nothing without the secret. */
  digest(): string {
    const { acls, secret, users } = this.#parts
    const lines = [
      ...users.listWithRoles().map(copyText),
      ...acls.list().map((acl) => writeFastJson(aclJson(acl))),
    ]
    return createHmac('sha256', secret)
      .update('digest of users\n')
      .update(lines.sort().join('\n'))
      .digest('hex')
  }

  encode(): Buffer {
    const { acls, isPartial, users } = this.#parts
    const content = isPartial
      ? { users: users.listWithRoles().filter(isVhostUser).map(copyJson) }
      : { users: users.listWithRoles().map(copyJson), acls: writeFastJson(acls.content()) }
    return Buffer.from(this.#box.seal(JSON.stringify(content)))
  }

  /**
   * Replaces users and policies with those of the master.
   * @throws MqError badBody
   */
  applyFromMaster(content: Buffer): void {
    this.#applyCopy(content)
    this.onApplied()
  }

  #applyCopy(content: Buffer): void {
    const fields = JsonFields.ofBody(Buffer.from(this.#box.open(content.toString())), 'users of the master')
    const users = fields.objects('users', readUser)
    if (this.#parts.isPartial || !fields.has('acls')) {
      this.#applyUsers(users.filter(isVhostUser), this.#parts.users.listWithRoles().filter(isVhostUser))
      return
    }
    const acls = JsonFields.ofBody(Buffer.from(fields.text('acls')), 'acls of the master')
    this.isCopy = true
    this.#applyUsers(users, this.#parts.users.listWithRoles())
    this.#applyAcls(acls.list('acls', (item) => decodeAcl(item, '')))
  }

  #applyUsers(given: readonly CopiedUser[], replaced: readonly CopiedUser[]): void {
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

  #applyAcls(given: ReturnType<AclTable['list']>): void {
    const { acls } = this.#parts
    const texts = new Map(acls.list().map((acl) => [acl.subject, writeFastJson(aclJson(acl))]))
    const subjects = new Set(given.map(({ subject }) => subject))
    for (const subject of texts.keys()) if (!subjects.has(subject)) acls.deleteUser(usernameOf(subject))
    for (const acl of given) {
      if (texts.get(acl.subject) === writeFastJson(aclJson(acl))) continue
      // Delete the old entries first, or those that the master has deleted would stay.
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
    ...readTraits(fields),
  }
}

function copyJson(user: CopiedUser): object {
  const { hashes, password, username } = user
  const secrets = hashes ? { hashes: credentialsText(hashes) } : { password }
  return { username, ...secrets, ...traitsOf(user) }
}

function copyText(user: CopiedUser): string {
  return JSON.stringify(copyJson(user))
}
