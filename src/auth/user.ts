import { MqError } from '../base/errors.ts'
import type { FastJsonObject } from '../protocol/json/fastjson.ts'
import { JsonFields, REQUEST_BODY } from '../protocol/json/json-fields.ts'
import { ADMIN_ROLE, parseRoleName, ROLES_PER_USER_MAX } from './roles.ts'
import type { PasswordHashes } from './scram-credentials.ts'
import { readGrants, type VhostGrants } from './vhost-grants.ts'

export const USER_TYPES = ['Super', 'Normal'] as const
export const USER_STATUSES = ['enable', 'disable'] as const

/** A user that can sign requests (RocketMQ User). The name is the access key. */
export interface User {
  readonly username: string
  /** The user's password. If only hashes are known, a random text that stays here, so that no signature can match. */
  readonly password: string
  /** The password hashes, if the server does not know the password itself. Such a user can log in only with SASL. */
  readonly hashes?: PasswordHashes
  /** The user's permissions in virtual hosts. */
  readonly grants?: VhostGrants
  /** The names of the roles whose policies join the user's own. Never empty. */
  readonly roles?: readonly string[]
  /** Set for a user without a password, who logs in with a token or a certificate. */
  readonly isExternal?: boolean
  /** Set when a user with RabbitMQ's hash gets a policy. One from before 0.13.0 must not open further ports. */
  readonly isGranted?: boolean
  /** Super users may do everything. */
  readonly userType: (typeof USER_TYPES)[number]
  readonly userStatus: (typeof USER_STATUSES)[number]
  /** For a user from a catalogue: the encrypted secret in its catalogue entry, or `UNREADABLE`. */
  readonly origin?: string
}

/** Value of `User.origin` if this server cannot decrypt the user's secret. Such a user is refused. */
export const UNREADABLE = ''

/**
 * Changes of a user in a request (UserInfo). Omitted fields keep their value, or get the default
 * for a new user. A password replaces hashes, and hashes replace a password.
 */
export type UserChange = {
  readonly [Name in Exclude<keyof User, 'origin' | 'username'>]?: User[Name] | undefined
}

/** The fields of a user that are stored and replicated without encryption. */
export type UserTraits = Pick<
  User,
  'grants' | 'isExternal' | 'isGranted' | 'roles' | 'userStatus' | 'userType'
>

/** Leaves out what has its default, so that a user who needs no new feature is stored as in older releases. */
export function traitsOf(given: UserChange): UserTraits & FastJsonObject {
  const { grants, isExternal, isGranted, roles = [], userStatus = 'enable', userType = 'Normal' } = given
  return {
    userType,
    userStatus,
    ...(grants && { grants }),
    ...(roles.length > 0 && { roles }),
    ...(isExternal && { isExternal }),
    ...(isGranted && { isGranted }),
  }
}

export function readTraits(fields: JsonFields): UserTraits {
  return traitsOf({
    userType: fields.word('userType', USER_TYPES),
    userStatus: fields.word('userStatus', USER_STATUSES),
    ...readGrants(fields),
    roles: fields.texts('roles'),
    isExternal: fields.flag('isExternal', false),
    isGranted: fields.flag('isGranted', false),
  })
}

export function isSuperUser({ roles, userType }: UserChange): boolean {
  return userType === 'Super' || roles?.includes(ADMIN_ROLE) === true
}

/** Whether a user came from RabbitMQ's definitions or API. Only such users exist without `authenticationEnabled`. */
export function isVhostUser({ grants, hashes }: Pick<UserChange, 'grants' | 'hashes'>): boolean {
  return grants !== undefined && hashes !== undefined
}

/** Valid usernames. They appear in JSON, logs and access keys, so they have no spaces or control characters. */
const USERNAME_PATTERN = /^[^\p{Cc}\s]{1,128}$/u

export function isUsername(text: string): boolean {
  return USERNAME_PATTERN.test(text)
}

/**
 * @param hasGrants allows inner spaces, which the distinguished name of a certificate can have
 * @throws MqError invalidParameter
 */
export function checkUsername(username: string, hasGrants = false): void {
  if (isUsername(hasGrants ? username.replace(/(?<=.) (?=.)/g, '_') : username)) return
  throw new MqError('invalidParameter', 'a user name must have 1 to 128 characters without spaces')
}

/**
 * Reads a UserInfo body.
 * @throws MqError badBody
 */
export function decodeUserChange(body: Buffer): UserChange {
  const fields = JsonFields.ofLimitedBody(body, 'user', REQUEST_BODY)
  const text = (name: string): string | undefined => fields.optionalText(name) || undefined
  const roles = fields.has('roles')
    ? [...new Set(fields.texts('roles').map(parseRoleName))].sort()
    : undefined
  const isExternal = fields.flag('isExternal', false) || undefined
  if (roles && roles.length > ROLES_PER_USER_MAX)
    throw new MqError('invalidParameter', `a user can have at most ${ROLES_PER_USER_MAX} roles`)
  if (isExternal && text('password'))
    throw new MqError('invalidParameter', 'an external user has no password')
  return {
    roles,
    isExternal,
    password: text('password'),
    userType: parseEnumValue(USER_TYPES, text('userType')),
    userStatus: parseEnumValue(USER_STATUSES, text('userStatus')),
  }
}

/** Returns a UserInfo body without the password (guarantee R25). */
export function userInfoJson({
  hashes,
  isExternal,
  roles,
  username,
  userType,
  userStatus,
}: User): FastJsonObject {
  const kind = isExternal ? { isExternal } : hashes && { isHashed: true }
  return { ...kind, ...(roles && { roles }), userStatus, userType, username }
}

function parseEnumValue<Word extends string>(
  words: readonly Word[],
  text: string | undefined,
): Word | undefined {
  if (text === undefined) return undefined
  const word = words.find((candidate) => candidate.toLowerCase() === text.toLowerCase())
  if (word !== undefined) return word
  throw new MqError('badBody', `"${text.slice(0, 40)}" is not one of ${words.join(', ')}`)
}
