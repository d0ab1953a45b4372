import { MqError } from '../base/errors.ts'
import type { FormatFeature } from '../base/release.ts'
import type { AclTable } from './acl-table.ts'
import type { Authority } from './authority.ts'
import type { Principal } from './principal.ts'
import { isSuperUser, type UserChange } from './user.ts'
import type { UserDirectory } from './user-directory.ts'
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
  /** @throws MqError refused if a server that gets the users could not read `UNIFIED_RIGHTS` */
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
