import { MqError } from '../base/errors.ts'
import type { Authority } from './authority.ts'
import type { Access, Action } from './policy.ts'
import type { Principal, Verdict } from './principal.ts'
import { RemotePattern } from './remote-pattern.ts'
import { canonicalNameOf } from './resource.ts'

/** An ACL 1.0 account, as in plain_acl.yml (RocketMQ PlainAccessConfig). */
export interface PlainAccount {
  readonly accessKey: string
  readonly secretKey: string
  /**
   * Addresses from which the account may be used; '' for all. Unlike in RocketMQ, requests from
   * these addresses still need a signature.
   */
  readonly whiteRemoteAddress: string
  /** Whether the account may do everything. */
  readonly admin: boolean
  readonly defaultTopicPerm: string
  readonly defaultGroupPerm: string
  /** Topic permissions, each in the form `name=PUB|SUB`. */
  readonly topicPerms: readonly string[]
  readonly groupPerms: readonly string[]
}

/** Access keys and secret keys must be longer than this, as in RocketMQ's PlainPermissionManager. */
const KEY_LENGTH_MIN = 6

/** Allowed actions on one topic or group; empty: DENY. */
type Perm = readonly ('Pub' | 'Sub')[]

const perms: Readonly<Record<string, Perm>> = {
  DENY: [],
  PUB: ['Pub'],
  SUB: ['Sub'],
  'PUB|SUB': ['Pub', 'Sub'],
  'SUB|PUB': ['Pub', 'Sub'],
}

/** The accounts of RocketMQ's ACL 1.0 (plain_acl.yml). */
export class PlainAccounts implements Authority {
  #accounts: PlainAccount[] = []
  #principals = new Map<string, PlainPrincipal>()

  /** @throws MqError badSetting if an account is invalid */
  constructor(accounts: readonly PlainAccount[]) {
    for (const account of accounts) this.add(account)
  }

  get accounts(): readonly PlainAccount[] {
    return this.#accounts
  }

  /** @throws MqError badSetting that names the account and the problem */
  add(account: PlainAccount): void {
    this.#register(account)
    this.#accounts.push(account)
  }

  /**
   * Returns a copy in which the account at an index is replaced, added or, without `account`, deleted.
   * @throws MqError badSetting for an invalid account
   */
  withAccountAt(index: number, account: PlainAccount | undefined): PlainAccounts {
    const copy = new PlainAccounts([])
    copy.#accounts = [...this.#accounts]
    copy.#principals = new Map(this.#principals)
    const [removed] = copy.#accounts.splice(index, 1, ...(account ? [account] : []))
    if (removed) copy.#principals.delete(removed.accessKey)
    if (account) copy.#register(account)
    return copy
  }

  #register(account: PlainAccount): void {
    const { accessKey } = account
    if (this.#principals.has(accessKey))
      throw new MqError('badSetting', `account ${accessKey} is defined twice`)
    this.#principals.set(accessKey, new PlainPrincipal(account))
  }

  principal(accessKey: string): Principal | undefined {
    return this.#principals.get(accessKey)
  }
}

class PlainPrincipal implements Principal {
  readonly name: string
  readonly secret: string
  readonly isSuper: boolean
  readonly #allowedAddresses: RemotePattern | undefined
  readonly #perms: Readonly<Record<'Topic' | 'Group', ReadonlyMap<string, Perm>>>
  readonly #defaultPerms: Readonly<Record<'Topic' | 'Group', Perm>>

  constructor(account: PlainAccount) {
    const { accessKey, secretKey, admin, whiteRemoteAddress } = account
    if (accessKey.length <= KEY_LENGTH_MIN || secretKey.length <= KEY_LENGTH_MIN) {
      throw new MqError(
        'badSetting',
        `account "${accessKey}": accessKey and secretKey must have more than ${KEY_LENGTH_MIN} characters`,
      )
    }
    this.name = accessKey
    this.secret = secretKey
    this.isSuper = admin
    this.#allowedAddresses =
      whiteRemoteAddress.trim() === '' ? undefined : new RemotePattern(whiteRemoteAddress)
    this.#perms = {
      Topic: withAliases('Topic', permTable(accessKey, account.topicPerms)),
      Group: withAliases('Group', permTable(accessKey, account.groupPerms)),
    }
    this.#defaultPerms = {
      Topic: permOf(accessKey, account.defaultTopicPerm || 'DENY'),
      Group: permOf(accessKey, account.defaultGroupPerm || 'DENY'),
    }
  }

  get dependsOnAddress(): boolean {
    return this.#allowedAddresses !== undefined
  }

  /** Whether the access is allowed. Pub or Sub also allows reading settings; only admins may change them. */
  mayDo({ resource: { type, name }, anyOf }: Access): boolean {
    if (this.isSuper) return true
    if (type !== 'Topic' && type !== 'Group') return false
    const perm = this.#perms[type].get(name) ?? this.#defaultPerms[type]
    return anyOf.some((action: Action) =>
      action === 'Get' ? perm.length > 0 : (action === 'Pub' || action === 'Sub') && perm.includes(action),
    )
  }

  /** Whether the topic or group is explicitly listed as DENY. A default of DENY does not count. */
  denies({ resource: { type, name } }: Access): boolean {
    return (
      !this.isSuper && (type === 'Topic' || type === 'Group') && this.#perms[type].get(name)?.length === 0
    )
  }

  deniesSomeTopic(): boolean {
    if (this.isSuper) return false
    for (const perm of this.#perms.Topic.values()) if (perm.length === 0) return true
    return false
  }

  verdict(access: Access): Verdict {
    const isAllowed = this.mayDo(access)
    const { name, type } = access.resource
    if (this.isSuper) return { isAllowed, reason: `account ${this.name} is an admin`, policy: 'admin: true' }
    const isForAll = access.anyOf.some((action) => ['Pub', 'Sub', 'Get'].includes(action))
    if ((type !== 'Topic' && type !== 'Group') || !isForAll)
      return { isAllowed, reason: `only admins may do this, and account ${this.name} is not an admin` }
    const own = this.#perms[type].get(name)
    const perm = (own ?? this.#defaultPerms[type]).join('|').toUpperCase() || 'DENY'
    return {
      isAllowed,
      reason: `account ${this.name} of plain_acl.yml ${isAllowed ? 'has' : 'lacks'} this permission`,
      policy: own ? `${type.toLowerCase()}Perms: ${name}=${perm}` : `default${type}Perm: ${perm}`,
    }
  }

  refusal(sourceIp: string): string | undefined {
    if (!this.#allowedAddresses || this.#allowedAddresses.matches(sourceIp)) return undefined
    return `account ${this.name} must not be used from ${sourceIp}`
  }
}

function permTable(accessKey: string, lines: readonly string[]): Map<string, Perm> {
  const table = new Map<string, Perm>()
  for (const line of lines) {
    const [name = '', perm, ...rest] = line.split('=').map((part) => part.trim())
    if (name === '' || perm === undefined || rest.length > 0) {
      throw new MqError(
        'badSetting',
        `account ${accessKey}: a permission must have the form name=PUB|SUB, got "${line.slice(0, 100)}"`,
      )
    }
    table.set(name, permOf(accessKey, perm))
  }
  return table
}

/**
 * Adds entries for the aliases under which Kafka names are stored. A name that is listed in both spellings gets only
 * what both allow.
 */
function withAliases(type: 'Topic' | 'Group', written: ReadonlyMap<string, Perm>): Map<string, Perm> {
  const table = new Map(written)
  for (const [name, perm] of written) {
    const alias = canonicalNameOf(type, name)
    table.set(alias, table.get(alias)?.filter((action) => perm.includes(action)) ?? perm)
  }
  return table
}

function permOf(accessKey: string, text: string): Perm {
  const perm = Object.hasOwn(perms, text.trim()) ? perms[text.trim()] : undefined
  if (perm) return perm
  const accepted = Object.keys(perms).join(', ')
  throw new MqError(
    'badSetting',
    `account ${accessKey}: a permission must be one of ${accepted}, got "${text.slice(0, 40)}"`,
  )
}
