import type { NamePattern } from '../base/name-pattern.ts'
import { copiedString } from '../base/own-memory.ts'
import type { Principal } from './principal.ts'
import { VIEWER_ROLE } from './roles.ts'
import { NO_GRANTS, permissionPattern, type VhostAction, type VhostGrants } from './vhost-grants.ts'
import {
  entryInVhost,
  hasMessagingEntry,
  opensVhost,
  VHOST_OPERATIONS,
  type VhostOperation,
  type VhostResource,
} from './vhost-policies.ts'

/** Maximum number of match results cached per pattern. The limit is needed because clients choose the names. */
const CACHED_RESULTS_MAX = 1024

type RightsOwner = Pick<
  Principal,
  'grants' | 'isSuper' | 'isUnrestricted' | 'name' | 'policies' | 'roles' | 'token'
>

type RouteRules = Readonly<Record<'write' | 'read', NameRule>>

interface VhostRules extends Readonly<Record<VhostAction, NameRule>> {
  readonly byExchange: ReadonlyMap<string, RouteRules>
}

/** A user's compiled virtual host permissions, with match results that all the user's connections share. */
export class VhostRights {
  readonly tags: readonly string[]
  readonly #user: RightsOwner
  readonly #grants: VhostGrants
  readonly #hasFullAccess: boolean
  readonly #byVhost = new Map<string, VhostRules>()

  /** Permissions apply even if `authorizationEnabled` is off, so that users imported from RabbitMQ gain no access. */
  constructor(user: RightsOwner) {
    this.#user = user
    this.#grants = user.grants ?? NO_GRANTS
    this.#hasFullAccess = user.isSuper || (user.isUnrestricted === true && !user.grants)
    const ofRole = this.#hasFullAccess ? 'administrator' : user.roles?.includes(VIEWER_ROLE) && 'monitoring'
    this.tags = [
      ...new Set([...(ofRole ? [ofRole] : []), ...this.#grants.tags, ...(user.token?.scopes?.tags ?? [])]),
    ]
  }

  mayEnter(vhost: string): boolean {
    if (this.#hasFullAccess || this.#rulesOf(vhost) !== undefined) return true
    const { policies, token } = this.#user
    if (token?.scopes?.mayEnter(vhost)) return true
    return policies !== undefined && hasMessagingEntry(policies) && opensVhost(policies, vhost)
  }

  /** A policy for the resource decides. Without one, the user's permission for the virtual host does. */
  may(operation: VhostOperation, resource: VhostResource, ip: string): boolean {
    return this.byPolicy(operation, resource, ip) ?? this.byPermission(operation, resource)
  }

  /** Returns undefined if no policy applies. */
  byPolicy(operation: VhostOperation, resource: VhostResource, ip: string): boolean | undefined {
    const { policies } = this.#user
    if (!policies || !hasMessagingEntry(policies)) return undefined
    const found = entryInVhost(policies, VHOST_OPERATIONS[operation].anyOf, resource, ip)
    return found && found.entry.decision === 'Allow'
  }

  byPermission(operation: VhostOperation, { name, vhost }: VhostResource): boolean {
    const { permission } = VHOST_OPERATIONS[operation]
    return (
      this.#hasFullAccess ||
      this.#rulesOf(vhost)?.[permission].allows(name) === true ||
      this.#user.token?.scopes?.allows(permission, vhost, name) === true
    )
  }

  /** Whether a topic permission leaves a routing key to a user who may use the exchange. */
  mayRoute(action: 'write' | 'read', vhost: string, exchange: string, key: string): boolean {
    const scopes = this.#user.token?.scopes
    if (this.#hasFullAccess || scopes?.allows(action, vhost, exchange, key)) return true
    const rules = this.#rulesOf(vhost)
    // A scope with a pattern for keys limits the access that it gives.
    if (scopes?.allows(action, vhost, exchange) && !rules?.[action].allows(exchange)) return false
    return rules?.byExchange.get(exchange)?.[action].allows(key) !== false
  }

  #rulesOf(vhost: string): VhostRules | undefined {
    return this.#byVhost.get(vhost) ?? this.#compile(vhost)
  }

  #compile(vhost: string): VhostRules | undefined {
    const permission = this.#grants.permissions.find((each) => each.vhost === vhost)
    if (!permission) return undefined
    const variables = { username: this.#user.name, vhost }
    const byExchange = new Map<string, RouteRules>()
    for (const { exchange, read, write } of this.#grants.topicPermissions.filter(
      (each) => each.vhost === vhost,
    ))
      byExchange.set(exchange, { write: new NameRule(write, variables), read: new NameRule(read, variables) })
    const { configure, read, write } = permission
    const rules = {
      configure: new NameRule(configure),
      write: new NameRule(write),
      read: new NameRule(read),
      byExchange,
    }
    this.#byVhost.set(permission.vhost, rules)
    return rules
  }
}

class NameRule {
  /** Undefined if the rule allows all names. */
  readonly #pattern: NamePattern | undefined
  /** Cache of allowed names. Refusals are not cached, because the match may only have timed out. */
  readonly #allowedNames = new Set<string>()

  constructor(...[source, variables]: Parameters<typeof permissionPattern>) {
    this.#pattern = source === '.*' ? undefined : permissionPattern(source, variables)
  }

  allows(name: string): boolean {
    if (!this.#pattern || this.#allowedNames.has(name)) return true
    if (!this.#pattern.search(name)) return false
    if (this.#allowedNames.size >= CACHED_RESULTS_MAX) this.#allowedNames.clear()
    this.#allowedNames.add(copiedString(name))
    return true
  }
}
