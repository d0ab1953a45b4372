import type { FastJsonObject } from '../json/fastjson.ts'
import type { Kind } from './entry.ts'

/** A user with its policies and grants. The layer `auth` defines the fields beside the sealed password or hashes. */
export type UserEntry = FastJsonObject & { readonly secret: string }

/** By user name. */
export const USERS: Kind<UserEntry> = {
  name: 'user',
  keepsDeletions: true,
  read: (fields) => ({ ...fields.whole, secret: fields.text('secret') }),
}

export type TextKind = Kind<{ readonly text: string }>

/** The setting `quotas`, after a change at run time. Has one entry, with the empty key. */
export const QUOTAS: TextKind = textKind('quotas')

/** Password hashes by user name. */
export const DEVICE_USERS: TextKind = textKind('device-user')

/** Lines of rules by their clients. */
export const DEVICE_RULES: TextKind = textKind('device-rules')

function textKind(name: string): TextKind {
  return { name, keepsDeletions: true, read: (fields) => ({ text: fields.text('text') }) }
}
