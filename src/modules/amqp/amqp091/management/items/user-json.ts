import { checkSaltedHash, SALTED_ALGORITHMS, type SaltedHash } from '../../../../../auth/salted-hash.ts'
import type { VhostGrants } from '../../../../../auth/vhost-grants.ts'
import { MqError } from '../../../../../base/errors.ts'
import type { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import type { Table } from '../../../model/types/table.ts'

const ALGORITHM_PREFIX = 'rabbit_password_hashing_'
const MD5_TEXT_LENGTH = 28

/** A password, its hash, or undefined for a user who logs in only with a certificate. */
export type Credential = string | SaltedHash | undefined

/** A user as an administrator sees it. */
export interface ShownUser extends VhostGrants {
  readonly name: string
  readonly hash?: SaltedHash | undefined
}

export function readCredential(fields: JsonFields): Credential {
  const [password, text] = [fields.text('password', ''), fields.text('password_hash', '')]
  if (password && text) throw new MqError('invalidParameter', 'give either password or password_hash')
  const given = fields.text('hashing_algorithm', '')
  if (!text) return password || undefined
  // Old RabbitMQ versions had only MD5, and named no algorithm.
  const name = given || (text.length === MD5_TEXT_LENGTH ? 'md5' : 'sha256')
  const algorithm = SALTED_ALGORITHMS.find(
    (each) => each === name.replace(ALGORITHM_PREFIX, '').replace('-', '').toLowerCase(),
  )
  if (!algorithm) throw new MqError('invalidParameter', `unknown hashing_algorithm '${name.slice(0, 100)}'`)
  checkSaltedHash({ algorithm, text })
  return { algorithm, text }
}

export function userJson({ hash, name, tags }: ShownUser): Table {
  const { algorithm = 'sha256', text = '' } = hash ?? {}
  return { name, password_hash: text, hashing_algorithm: ALGORITHM_PREFIX + algorithm, tags, limits: {} }
}

export type PermissionKind = Exclude<keyof VhostGrants, 'tags'>

export function permissionsJson(users: readonly ShownUser[], kind: PermissionKind): Table[] {
  return users.flatMap((user) => user[kind].map((permission) => ({ user: user.name, ...permission })))
}
