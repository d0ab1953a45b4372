import { MqError } from '../base/errors.ts'
import { SizeTrackingMap } from '../base/size-tracking-map.ts'
import type { FastJson, FastJsonObject } from '../protocol/json/fastjson.ts'
import { writeFastJson } from '../protocol/json/fastjson-writer.ts'
import { type JsonBody, JsonFields } from '../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../protocol/json/lazy-json.ts'
import { isRole } from './roles.ts'
import { credentialsText, type PasswordHashes, parseCredentials } from './scram-credentials.ts'
import type { SecretBox } from './secret-box.ts'
import { checkUsername, isVhostUser, readTraits, traitsOf, type User, type UserChange } from './user.ts'

/** The default of the setting `usersMax`. */
export const USERS_MAX = 10_000

/** Estimated heap sizes for the memory budget: of a user, and of each of its virtual host permissions. */
export const USER_BYTES = 1536

export function permissionBytesOf(permission: object): number {
  return Object.values(permission).reduce(
    (sum: number, text) => sum + (typeof text === 'string' ? 2 * text.length : 0),
    256,
  )
}

type Box = Pick<SecretBox, 'newSecret' | 'open' | 'seal'>

type Secrets = Pick<User, 'password' | 'hashes'>

/** All users, like RocketMQ's AuthenticationMetadataManager. Stored as a metadata table with encrypted passwords. */
export class UserTable {
  readonly fileName = 'users.json'
  readonly journalKind = 'u'
  readonly syncsAtOnce = true
  onChange: (text: string) => void = () => undefined
  readonly countMax: number
  readonly #box: Box
  readonly #users = new SizeTrackingMap<string, User>(userBytesOf)
  /** Cached result of `hasVhostUsers`. Undefined after a change. */
  #hasVhostUsers: boolean | undefined

  constructor(box: Box, countMax: number = USERS_MAX) {
    this.#box = box
    this.countMax = countMax
  }

  get memoryBytes(): number {
    return this.#users.bytes
  }

  /** @throws MqError invalidParameter if `newCount` more users would exceed the limit */
  checkUserLimit(newCount = 1): void {
    if (newCount === 0 || this.size + newCount <= this.countMax) return
    throw new MqError(
      'invalidParameter',
      `there would be ${this.size + newCount} users, but at most ${this.countMax} are allowed (setting usersMax)`,
    )
  }

  get size(): number {
    return this.#users.size
  }

  get hasVhostUsers(): boolean {
    this.#hasVhostUsers ??= this.list().some(isVhostUser)
    return this.#hasVhostUsers
  }

  get(username: string): User | undefined {
    return this.#users.get(username)
  }

  /** Returns the users whose name contains `filter`. */
  list(filter = ''): User[] {
    return this.listWithRoles().filter((user) => !isRole(user) && user.username.includes(filter))
  }

  listWithRoles(): User[] {
    return [...this.#users.values()]
  }

  /** @throws MqError noPermission if the user already exists, invalidParameter */
  create(username: string, given: UserChange): void {
    checkUsername(username, given.grants !== undefined)
    const secrets = this.#secretsOf(given)
    if (!secrets)
      throw new MqError(
        'noPermission',
        'password can not be blank. To copy users from TernMQ, set superUsersReadSecrets=true on the source, and name them: copyUser -u',
      )
    if (this.#users.has(username)) throw new MqError('noPermission', 'the user is existed')
    this.checkUserLimit()
    this.#put({ username, ...secrets, ...traitsOf(given) })
  }

  /** @throws MqError noPermission if the user does not exist */
  update(username: string, given: UserChange): void {
    const user = this.#users.get(username)
    if (!user || isRole(user)) throw new MqError('noPermission', 'the user is not exist')
    const secrets = this.#secretsOf(given, user)
    const { hashes, origin, password } = secrets ? { ...secrets, origin: undefined } : user
    const traits = traitsOf({
      grants: given.grants ?? user.grants,
      roles: given.roles ?? user.roles,
      isGranted: given.isGranted ?? user.isGranted,
      isExternal: given.isExternal ?? (secrets ? false : user.isExternal),
      userType: given.userType ?? user.userType,
      userStatus: given.userStatus ?? user.userStatus,
    })
    this.#put({
      username,
      password,
      ...(hashes && { hashes }),
      ...(origin !== undefined && { origin }),
      ...traits,
    })
  }

  /** Stores a user without validation, because the caller has already checked it. */
  replace(user: Omit<User, keyof Secrets>, secrets: UserChange): void {
    const before = this.#users.get(user.username)
    const { hashes, password } = this.#secretsOf(secrets, before) ?? before ?? this.#secretsForHashes({})
    this.#put({ ...user, password, ...(hashes && { hashes }) })
  }

  /** @returns whether the user existed */
  delete(username: string): boolean {
    if (!this.#users.delete(username)) return false
    this.#hasVhostUsers = undefined
    this.onChange(`-${username}`)
    return true
  }

  load(content: JsonBody): void {
    this.#users.clear()
    this.#hasVhostUsers = undefined
    for (const user of JsonFields.ofBody(content, 'users').objects('users', (fields) => this.#read(fields))) {
      this.#users.set(user.username, user)
    }
  }

  replay(text: string): void {
    this.#hasVhostUsers = undefined
    if (text.startsWith('-')) {
      this.#users.delete(text.slice(1))
      return
    }
    const user = this.#read(JsonFields.ofBody(Buffer.from(text.slice(1)), 'user'))
    this.#users.set(user.username, user)
  }

  content(): FastJsonObject {
    return { users: new LazyList(mapLazily([...this.#users.values()], (user) => this.#json(user))) }
  }

  /**
   * Returns a user's new password or hashes, or undefined if they are unchanged, so that the user's sessions stay
   * valid.
   */
  #secretsOf(
    { isExternal, password, hashes = isExternal ? {} : undefined }: UserChange,
    before?: User,
  ): Secrets | undefined {
    if (!hashes) return password === undefined ? undefined : { password }
    const isSame = before?.hashes && credentialsText(before.hashes) === credentialsText(hashes)
    return isSame ? undefined : this.#secretsForHashes(hashes)
  }

  #secretsForHashes(hashes: PasswordHashes): Secrets {
    return { hashes, password: this.#box.newSecret() }
  }

  #put(user: User): void {
    // Serialize the user before changing the table, because encrypting the password throws without a usable key.
    const line = `+${writeFastJson(this.#json(user))}`
    this.#users.set(user.username, user)
    this.#hasVhostUsers = isVhostUser(user) || undefined
    this.onChange(line)
  }

  #json(user: User): FastJson {
    const { hashes, origin, username, password } = user
    const shown = { username, ...traitsOf(user), ...(origin !== undefined && { origin }) }
    if (hashes) return { ...shown, sealedHashes: this.#box.seal(credentialsText(hashes)) }
    return { ...shown, sealedPassword: this.#box.seal(password) }
  }

  #read(fields: JsonFields): User {
    const hashes = fields.optionalText('sealedHashes')
    return {
      username: fields.text('username'),
      ...(hashes === undefined
        ? { password: this.#box.open(fields.text('sealedPassword')) }
        : this.#secretsForHashes(parseCredentials(this.#box.open(hashes)))),
      ...(fields.has('origin') && { origin: fields.text('origin') }),
      ...readTraits(fields),
    }
  }
}

function userBytesOf({ grants, roles }: User): number {
  const permissions = grants ? [...grants.permissions, ...grants.topicPermissions] : []
  return permissions.reduce(
    (sum, each) => sum + permissionBytesOf(each),
    USER_BYTES + (roles ? permissionBytesOf(roles) : 0),
  )
}
