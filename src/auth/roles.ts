// A role is stored as an external user with the name `Role:name`, so it is replicated and shared like a user.
import { MqError } from '../base/errors.ts'
import type { FormatFeature } from '../base/release.ts'
import { POLICY_TYPES, type Policies } from './policy.ts'

/** Roles, external users, and policies for queues, exchanges and MQTT topics. Older releases cannot read them. */
export const UNIFIED_RIGHTS: FormatFeature = { name: 'unified-rights', level: 12 }

export const ROLE_PREFIX = 'Role:'

/** The built-in role that makes its holder a super user. */
export const ADMIN_ROLE = 'admin'

/** The built-in role that may look at everything, and change nothing. */
export const VIEWER_ROLE = 'viewer'

export const VIEWER_POLICIES: Policies = new Map([
  [
    'Custom',
    [
      {
        resource: { type: 'Any', kind: 'any', name: '' },
        actions: ['Get', 'List'],
        sourceIps: [],
        decision: 'Allow',
      },
    ],
  ],
])

export const ROLES_PER_USER_MAX = 64

export function isRole({
  isExternal,
  username,
}: {
  readonly isExternal?: boolean
  readonly username: string
}): boolean {
  return isExternal === true && username.startsWith(ROLE_PREFIX)
}

export function isBuiltInRole(name: string): boolean {
  return name === ADMIN_ROLE || name === VIEWER_ROLE
}

/** Returns the name in `Role:name`. Undefined for any other subject. */
export function roleOfSubject(subject: string): string | undefined {
  return /^role:/i.test(subject) ? subject.slice(ROLE_PREFIX.length) : undefined
}

/** Returns the name of a role that is written with or without `Role:`. @throws MqError invalidParameter */
export function parseRoleName(written: string): string {
  const name = roleOfSubject(written) ?? written
  if (/^[^\p{Cc}\s,]{1,120}$/u.test(name)) return name
  throw new MqError('invalidParameter', 'a role name must have 1 to 120 characters without spaces and commas')
}

/** Joins the policies of a user and its roles. All entries stay, so that a Deny wins at the same rank. */
export function joinPolicies(all: readonly Policies[]): Policies | undefined {
  if (all.length < 2) return all[0]
  const byType = POLICY_TYPES.map((type) => [type, all.flatMap((each) => each.get(type) ?? [])] as const)
  return new Map(byType.filter(([, entries]) => entries.length > 0))
}
