import { MqError } from '../base/errors.ts'
import type { FastJsonObject } from '../protocol/json/fastjson.ts'
import { JsonFields, REQUEST_BODY } from '../protocol/json/json-fields.ts'
import type { HostGrants } from './host-grants.ts'
import type { PasswordHashes } from './scram-credentials.ts'

export const USER_TYPES = ['Super', 'Normal'] as const
export const USER_STATUSES = ['enable', 'disable'] as const

/** A user that can sign requests (RocketMQ User). The name is the access key. */
export interface User {
  readonly username: string
  /** With `hashes`: a random text that never leaves this process, so that no signature is right. */
  readonly password: string
  /** Set if the server does not know the password. Such a user can log in only with SASL. */
  readonly hashes?: PasswordHashes
  /** Its rights in virtual hosts. */
  readonly grants?: HostGrants
  /** Super users may do everything. */
  readonly userType: (typeof USER_TYPES)[number]
  readonly userStatus: (typeof USER_STATUSES)[number]
  /** For a user of a catalogue: the sealed secret of its entry, or `UNREADABLE`. */
  readonly origin?: string
}

/** The origin of a user whose secret this server cannot decrypt. It is refused. */
export const UNREADABLE = ''

/**
 * Changes of a user in a request (UserInfo). Omitted fields keep their value, or get the default
 * for a new user. A password replaces hashes, and hashes replace a password.
 */
export type UserChange = {
  readonly [Name in Exclude<keyof User, 'origin' | 'username'>]?: User[Name] | undefined
}

/** Whether a user came from RabbitMQ's definitions or API. Only these exist without `authenticationEnabled`. */
export function isHostUser({ grants, hashes }: Pick<UserChange, 'grants' | 'hashes'>): boolean {
  return grants !== undefined && hashes !== undefined
}

/** The name appears in JSON, logs and access keys. */
const NAME = /^[^\p{Cc}\s]{1,128}$/u

/**
 * @param hasGrants allows inner spaces, which the distinguished name of a certificate can have
 * @throws MqError invalidParameter
 */
export function checkUsername(username: string, hasGrants = false): void {
  if (NAME.test(hasGrants ? username.replace(/(?<=.) (?=.)/g, '_') : username)) return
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
    userType: wordOf(USER_TYPES, text('userType')),
    userStatus: wordOf(USER_STATUSES, text('userStatus')),
  }
}

/** Returns a UserInfo body without the password (R25). */
export function userInfoJson({ hashes, username, userType, userStatus }: User): FastJsonObject {
  return { ...(hashes && { isHashed: true }), userStatus, userType, username }
}

function wordOf<Word extends string>(words: readonly Word[], text: string | undefined): Word | undefined {
  if (text === undefined) return undefined
  const word = words.find((candidate) => candidate.toLowerCase() === text.toLowerCase())
  if (word !== undefined) return word
  throw new MqError('badBody', `"${text.slice(0, 40)}" is not one of ${words.join(', ')}`)
}
