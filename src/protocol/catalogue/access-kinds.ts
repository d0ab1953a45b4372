import type { FastJsonObject } from '../json/fastjson.ts'
import type { EntryKind } from './entry.ts'

/** A user with its policies and grants. The `auth` layer defines all fields but the encrypted or hashed password. */
export type UserEntry = FastJsonObject & { readonly secret: string }

/** Catalogue entries of the users, by user name. */
export const USERS: EntryKind<UserEntry> = {
  name: 'user',
  keepsDeletions: true,
  read: (fields) => ({ ...fields.whole, secret: fields.text('secret') }),
}

export type TextKind = EntryKind<{ readonly text: string }>

/** The setting `quotas`, once it was changed at run time. Has one entry, with the empty key. */
export const QUOTAS: TextKind = textKind('quotas')

/** Password hashes of MQTT users, by user name. */
export const DEVICE_USERS: TextKind = textKind('device-user')

/** MQTT access rules as lines of text, by the clients that they apply to. */
export const DEVICE_RULES: TextKind = textKind('device-rules')

function textKind(name: string): TextKind {
  return { name, keepsDeletions: true, read: (fields) => ({ text: fields.text('text') }) }
}
