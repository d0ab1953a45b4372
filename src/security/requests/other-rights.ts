// The rights of a user that are no policies: its roles, RabbitMQ's permissions, and the rules of features such as MQTT.
import { ROLE_PREFIX } from '../../auth/roles.ts'
import type { User } from '../../auth/user.ts'
import type { UserTables } from '../../auth/user-entries.ts'
import { NO_GRANTS, VHOST_ACTIONS, type VhostGrants } from '../../auth/vhost-grants.ts'
import type { ListedRight, PasswordFeature } from '../../broker/tables/lifecycle/password-feature.ts'

/** Returns them in the form of RocketMQ's policies, under types of their own. */
export function otherPoliciesOf(
  { grants = NO_GRANTS, roles = [], username }: User,
  features: readonly PasswordFeature[],
): { policyType: string; entries: ListedRight[] }[] {
  return [
    { policyType: 'Role', entries: roles.map((role) => allowed(ROLE_PREFIX + role, [])) },
    { policyType: 'RabbitMQ', entries: rightsIn(grants) },
    { policyType: 'Device', entries: features.flatMap((each) => each.rightsOf?.(username) ?? []) },
  ].filter(({ entries }) => entries.length > 0)
}

/** Empty grants stay, because a user without any has all virtual hosts while `authorizationEnabled` is off. */
export function revokeGrants({ users }: UserTables, username: string): void {
  const { grants, roles } = users.get(username) ?? {}
  if (grants && rightsIn(grants).length > 0) users.update(username, { grants: NO_GRANTS })
  if (roles) users.update(username, { roles: [] })
}

function rightsIn({ permissions, tags, topicPermissions }: VhostGrants): ListedRight[] {
  return [
    ...permissions.map((each) =>
      allowed(
        `Vhost:${each.vhost}`,
        VHOST_ACTIONS.map((action) => `${action}=${each[action]}`),
      ),
    ),
    ...topicPermissions.map(({ exchange, read, vhost, write }) =>
      allowed(`Vhost:${vhost}`, [`exchange=${exchange}`, `write=${write}`, `read=${read}`]),
    ),
    ...(tags.length > 0 ? [allowed('Management API', [...tags])] : []),
  ]
}

function allowed(resource: string, actions: string[]): ListedRight {
  return { resource, actions, decision: 'Allow' }
}
