import { MqError } from '../base/errors.ts'
import type { FormatFeature } from '../base/release.ts'
import type { AclTable } from './acl-table.ts'
import type { Authority } from './authority.ts'
import { hasAllow, type Policies } from './policy.ts'
import type { Principal } from './principal.ts'
import { isSuperUser, type UserChange } from './user.ts'
import type { UserDirectory } from './user-directory.ts'
import type { UserTables } from './user-entries.ts'
import type { UserReplication } from './user-replication.ts'
import type { UserTable } from './user-table.ts'

/** The storage format feature for users with password hashes. Callers must mark it as used before storing any. */
export const HASHED_USERS: FormatFeature = { name: 'hashed-users', level: 4 }

/** The users and policies of a process, for the gateways that manage them. */
export interface AccountAdmin {
  readonly users: UserTable
  readonly acls: AclTable
  readonly directory: UserDirectory
  /** Finds users, and also ACL 1.0 accounts and the servers' own credentials. */
  readonly authority: Authority
  /** Whether ACL policies are enforced. */
  readonly isAuthorizing: boolean
  /** Whether each server that gets the users can read `UNIFIED_RIGHTS`. */
  readonly allowsUnifiedRights: () => boolean
  /** @throws MqError refused unless `allowsUnifiedRights` */
  readonly useUnifiedRights: () => void
  /** Batches the replication of user changes. Set only if users are replicated, which requires `haSecret`. */
  readonly copies: Pick<UserReplication, 'hold' | 'release'> | undefined
}

/** @throws MqError noPermission if a normal user changes or creates a super user */
export function checkMayChange(
  by: Principal | undefined,
  user: UserChange = {},
  change: UserChange = {},
): void {
  if ((isSuperUser(change) || isSuperUser(user)) && !by?.isSuper)
    throw new MqError('noPermission', 'the super user can only be changed by a super user')
}

/** Records that a user with RabbitMQ's hash was given a policy, which opens Kafka's PLAIN and the dashboard to it. */
export function markGranted(
  accounts: AccountAdmin,
  { users }: UserTables,
  username: string,
  given: Policies,
): void {
  const { hashes, isGranted } = users.get(username) ?? {}
  if (hashes?.salted && !isGranted && hasAllow(given) && accounts.allowsUnifiedRights())
    users.update(username, { isGranted: true })
}
