import { MqError } from '../base/errors.ts'
import type { FastJsonObject } from '../protocol/json/fastjson.ts'
import { JsonFields, REQUEST_BODY } from '../protocol/json/json-fields.ts'
import type { PasswordHashes } from './scram-credentials.ts'
import type { VhostGrants } from './vhost-grants.ts'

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

/** Whether a user came from RabbitMQ's definitions or API. Only such users exist without `authenticationEnabled`. */
export function isVhostUser({ grants, hashes }: Pick<UserChange, 'grants' | 'hashes'>): boolean {
  return grants !== undefined && hashes !== undefined
}

/** Valid usernames. They appear in JSON, logs and access keys, so they have no spaces or control characters. */
const USERNAME_PATTERN = /^[^\p{Cc}\s]{1,128}$/u

/**
 * @param hasGrants allows inner spaces, which the distinguished name of a certificate can have
 * @throws MqError invalidParameter
 */
export function checkUsername(username: string, hasGrants = false): void {
  if (USERNAME_PATTERN.test(hasGrants ? username.replace(/(?<=.) (?=.)/g, '_') : username)) return
  throw new MqError('invalidParameter', 'a user name must have 1 to 128 characters without spaces')
}

/**
 * Reads a UserInfo body.
 * @throws MqError badBody
 */
export function decodeUserChange(body: Buffer): UserChange {
  const fields = JsonFields.ofLimitedBody(body, 'user', REQUEST_BODY)
  const text = (name: string): string | undefined => fields.optionalText(name) || undefined
  return {
    password: text('password'),
    userType: parseEnumValue(USER_TYPES, text('userType')),
    userStatus: parseEnumValue(USER_STATUSES, text('userStatus')),
  }
}

/** Returns a UserInfo body without the password (guarantee R25). */
export function userInfoJson({ hashes, username, userType, userStatus }: User): FastJsonObject {
  return { ...(hashes && { isHashed: true }), userStatus, userType, username }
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
