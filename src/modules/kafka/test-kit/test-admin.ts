import { pbkdf2Sync } from 'node:crypto'
import {
  type AclFilter,
  AclResource,
  ANY,
  type Binding,
  Op,
  PatternType,
  Permission,
} from '../gateway/admin/acl-api.ts'
import type { AlterUserScramCredentials } from '../gateway/admin/scram-users.ts'
import type { RequestOf } from '../gateway/codec/api.ts'

export const ALL_ACLS: AclFilter = {
  type: ANY,
  name: null,
  pattern: ANY,
  principal: null,
  host: null,
  operation: ANY,
  permission: ANY,
}

/** @param text in the form of `bindingText` */
export function aclOf(text: string, user = 'ann'): Binding {
  const [, permission, operation, type, name = '', star, host = '*'] =
    /^(\w+) (\w+) on (\w+):(.+?)(\*)?(?: from (.+))?$/.exec(text) ?? []
  return {
    ...{ name, host, principal: `User:${user}`, pattern: star ? PatternType.Prefixed : PatternType.Literal },
    type: AclResource[type as keyof typeof AclResource],
    operation: Op[operation as keyof typeof Op],
    permission: Permission[permission as keyof typeof Permission],
  }
}

/** What Kafka's admin client sends for a password. */
export function upsertionOf(
  name: string,
  password: string,
  bits: 256 | 512 = 256,
): RequestOf<typeof AlterUserScramCredentials>['upsertions'][number] {
  const salt = Buffer.alloc(24, name)
  const saltedPassword = pbkdf2Sync(password, salt, 4096, bits / 8, `sha${bits}`)
  return { name, mechanism: bits / 256, iterations: 4096, salt, saltedPassword }
}
