import type { NamePattern } from '../base/name-pattern.ts'
import { copiedString } from '../base/own-memory.ts'
import type { Principal } from './authority.ts'
import { type HostAction, type HostGrants, NO_GRANTS, permissionPattern } from './host-grants.ts'

/** Results that one pattern remembers. Clients choose the names. */
const RESULTS_MAX = 1024

type RouteRules = Readonly<Record<'write' | 'read', Rule>>

interface HostRules extends Readonly<Record<HostAction, Rule>> {
  readonly byExchange: ReadonlyMap<string, RouteRules>
}

/** The rights of one version of a user in virtual hosts. All its connections share the cached results. */
export class HostRights {
  readonly tags: readonly string[]
  readonly #username: string
  readonly #grants: HostGrants
  readonly #hasAll: boolean
  readonly #byHost = new Map<string, HostRules>()

  /** Grants apply also while `authorizationEnabled` is off, so that an import gives no user more rights. */
  constructor(user: Pick<Principal, 'grants' | 'isSuper' | 'isUnrestricted' | 'name'>) {
    this.#username = user.name
    this.#grants = user.grants ?? NO_GRANTS
    this.#hasAll = user.isSuper || (user.isUnrestricted === true && !user.grants)
    this.tags = this.#hasAll ? [...new Set(['administrator', ...this.#grants.tags])] : this.#grants.tags
  }

  mayEnter(vhost: string): boolean {
    return this.#hasAll || this.#rulesOf(vhost) !== undefined
  }

  may(action: HostAction, vhost: string, name: string): boolean {
    return this.#hasAll || this.#rulesOf(vhost)?.[action].allows(name) === true
  }

  /** An exchange without a topic permission allows all keys. */
  mayRoute(action: 'write' | 'read', vhost: string, exchange: string, key: string): boolean {
    if (this.#hasAll) return true
    const rules = this.#rulesOf(vhost)
    return rules !== undefined && rules.byExchange.get(exchange)?.[action].allows(key) !== false
  }

  #rulesOf(vhost: string): HostRules | undefined {
    return this.#byHost.get(vhost) ?? this.#compile(vhost)
  }

  #compile(vhost: string): HostRules | undefined {
    const permission = this.#grants.permissions.find((each) => each.vhost === vhost)
    if (!permission) return undefined
    const variables = { username: this.#username, vhost }
    const byExchange = new Map<string, RouteRules>()
    for (const { exchange, read, write } of this.#grants.topicPermissions.filter(
      (each) => each.vhost === vhost,
    ))
      byExchange.set(exchange, { write: new Rule(write, variables), read: new Rule(read, variables) })
    const { configure, read, write } = permission
    const rules = { configure: new Rule(configure), write: new Rule(write), read: new Rule(read), byExchange }
    this.#byHost.set(permission.vhost, rules)
    return rules
  }
}

class Rule {
  /** Undefined if it allows all names. */
  readonly #pattern: NamePattern | undefined
  /** A refusal is not remembered, because the pattern may only have exceeded its time limit. */
  readonly #allowed = new Set<string>()

  constructor(...[source, variables]: Parameters<typeof permissionPattern>) {
    this.#pattern = source === '.*' ? undefined : permissionPattern(source, variables)
  }

  allows(name: string): boolean {
    if (!this.#pattern || this.#allowed.has(name)) return true
    if (!this.#pattern.search(name)) return false
    if (this.#allowed.size >= RESULTS_MAX) this.#allowed.clear()
    this.#allowed.add(copiedString(name))
    return true
  }
}
