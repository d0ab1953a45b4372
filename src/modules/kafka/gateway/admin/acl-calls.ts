import { isDeepStrictEqual } from 'node:util'
import { type AccountAdmin, markGranted } from '../../../../auth/account-admin.ts'
import { subjectOf, usernameOf } from '../../../../auth/acl-table.ts'
import type { Action, Policies } from '../../../../auth/policy.ts'
import { isRole, roleOfSubject } from '../../../../auth/roles.ts'
import { groupedBy } from '../../../../base/lists.ts'
import type { PolicyEdits } from '../../../../cluster/other-servers.ts'
import type { AuditItem } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'
import {
  type AclFilter,
  AclResource,
  ANY,
  type Binding,
  bindingText,
  CreateAcls,
  DeleteAcls,
  DescribeAcls,
  matchesFilter,
  Op,
  PatternType,
  Permission,
} from './acl-api.ts'
import { withBindings, withoutBindings } from './acl-changes.ts'
import { type AclOwner, bindingsOf, refusalOf } from './acl-meanings.ts'
import {
  CHANGE_CALL_OPTIONS,
  changeAccounts,
  DESCRIBE_ACTIONS,
  invalidRequest,
  limitItems,
  localErrorOf,
  partlyAppliedErrorOf,
  READ_CALL_OPTIONS,
  requireCluster,
} from './admin-call.ts'

const CREATIONS_MAX = 10_000

/** Maximum filters in one DeleteAcls request. Each filter is compared with every ACL of the users it covers. */
const FILTERS_MAX = 1000

const NO_POLICIES: Policies = new Map()

type Outcome = Partial<ErrorFields>

export function aclHandlers(parts: GatewayParts): AnyHandler[] {
  return [
    defineHandler({
      ...READ_CALL_OPTIONS,
      api: DescribeAcls,
      handle: async (filter, call) => {
        const found = await new AclCall(parts, call, DESCRIBE_ACTIONS).find(filter)
        const groups = groupedBy(found, ({ name, pattern, type }) => `${type} ${pattern} ${name}`)
        return { resources: [...groups.values()].map((acls) => ({ ...acls[0], acls })) }
      },
      refuse: (_, error) => error,
    }),
    defineHandler({
      ...CHANGE_CALL_OPTIONS,
      api: CreateAcls,
      audit: ({ creations }, { results }) =>
        creations
          .slice(0, CREATIONS_MAX)
          .map((acl, index) => auditItemOf(acl, localErrorOf(results?.[index]))),
      handle: async ({ creations }, call) => ({
        results: await new AclCall(parts, call, ['Update']).create(creations),
      }),
      refuse: ({ creations }, error) => ({ results: creations.map(() => error) }),
    }),
    defineHandler({
      ...CHANGE_CALL_OPTIONS,
      api: DeleteAcls,
      audit: (_, { results = [] }) =>
        results.flatMap(({ acls = [], errorCode }): AuditItem[] => [
          ...(errorCode ? [{ subjects: [], errorCode }] : []),
          ...acls.map((acl) => auditItemOf(acl as Binding, localErrorOf(acl))),
        ]),
      handle: async ({ filters }, call) => ({
        results: await new AclCall(parts, call, ['Update']).delete(filters),
      }),
      refuse: ({ filters }, error) => ({ results: filters.map(() => error) }),
    }),
  ]
}

/** Runs one authorized DescribeAcls, CreateAcls or DeleteAcls call, user by user, yielding to the event loop. */
class AclCall {
  readonly #parts: GatewayParts
  readonly #accounts: AccountAdmin

  /** @throws Refusal if the caller lacks the cluster permission, or authorization is off */
  constructor(parts: GatewayParts, caller: KafkaCaller, anyOf: readonly Action[]) {
    requireCluster(parts, caller, anyOf)
    const { accounts } = parts.server
    if (!accounts?.isAuthorizing)
      throw new Refusal(
        ErrorCode.SECURITY_DISABLED,
        'this broker has no policies: set authenticationEnabled and authorizationEnabled',
      )
    this.#parts = parts
    this.#accounts = accounts
  }

  async find(filter: AclFilter): Promise<Binding[]> {
    const found: Binding[] = []
    await resultsOf(this.#parts, this.#usersOf([filter]), (username) => {
      for (const acl of this.#bindingsOf(username)) if (matchesFilter(filter, acl)) found.push(acl)
    })
    return found
  }

  async create(creations: readonly Binding[]): Promise<Outcome[]> {
    limitItems(creations, CREATIONS_MAX)
    const groups = [...groupedBy(creations, ({ principal }) => principal)]
    const edits = new Map<string, (before: Policies) => Policies>()
    const results = await changeAccounts(this.#parts, groups, async ([principal, acls]) => {
      const { isNew, username } = this.#requireUser(principal)
      const denial = acls.find(
        ({ operation, permission }) => operation === Op.Create && permission === Permission.Deny,
      )
      if (denial && this.#parts.broker.settings.autoCreateTopicEnable)
        throw refusalOf(denial, 'Write also creates topics. Set autoCreateTopicEnable=false first')
      const edit = (before: Policies): Policies => withBindings(before, acls)
      await this.#apply(username, edit, isNew)
      edits.set(username, edit)
      return username
    })
    const missed = await this.#propagateEdits(edits)
    const outcomes = new Map(
      results.map((result, index) => [
        groups[index]?.[0],
        typeof result === 'string' ? missed.get(result) : result,
      ]),
    )
    return creations.map(({ principal }) => outcomes.get(principal) ?? {})
  }

  /** Deletes the matching ACLs. Each deleted ACL is reported under the first filter that matches it. */
  async delete(filters: readonly AclFilter[]): Promise<(Outcome & { acls: (Binding & Outcome)[] })[]> {
    limitItems(filters, FILTERS_MAX)
    const usernames = this.#usersOf(filters)
    const named = new Set(filters.map(({ principal }) => principal))
    const matches = filters.map((): Binding[] => [])
    const indexOf = (acl: Binding): number => filters.findIndex((filter) => matchesFilter(filter, acl))
    const edits = new Map<string, (before: Policies) => Policies>()
    const errors = await changeAccounts(this.#parts, usernames, async (username): Promise<undefined> => {
      const owner = this.#ownerOf(username)
      const found = this.#bindingsOf(username).filter((acl) => indexOf(acl) >= 0)
      for (const acl of found) matches[indexOf(acl)]?.push(acl)
      const edit = (before: Policies): Policies => withoutBindings(before, owner, (acl) => indexOf(acl) >= 0)
      // Do not skip a named user without matching ACLs: a retry must still reach servers that missed the deletion.
      if (found.length === 0 && !named.has(owner.principal)) return
      await this.#apply(username, edit)
      edits.set(username, edit)
    })
    const missed = await this.#propagateEdits(edits)
    const outcomes = new Map(
      usernames.map((name, index) => [subjectOf(name), errors[index] ?? missed.get(name)]),
    )
    return matches.map((acls, index) => ({
      ...(acls.length === 0 && outcomes.get(filters[index]?.principal ?? '')),
      acls: acls.map((acl) => ({ ...acl, ...outcomes.get(acl.principal) })),
    }))
  }

  /** @param isNew whether to create an external user, for the holder of a token */
  #apply(username: string, edit: (before: Policies) => Policies, isNew = false): Promise<void> | undefined {
    if (isNew) this.#accounts.useUnifiedRights()
    return this.#accounts.directory.change([username], (tables) => {
      const { acls, users } = tables
      const before = acls.get(username) ?? NO_POLICIES
      const policies = edit(before)
      if (isNew && !users.get(username)) users.create(username, { isExternal: true })
      // Skip unchanged policies: tools resend all their ACLs, and each change sends all users to the replicas.
      if (!isDeepStrictEqual(policies, before)) acls.replace(username, policies)
      markGranted(this.#accounts, tables, username, edit(NO_POLICIES))
    })
  }

  /** Sends the edits to the other servers, except for hash-only users. @returns the errors by user name */
  async #propagateEdits(edits: PolicyEdits): Promise<Map<string, ErrorFields | undefined>> {
    const { copies, users } = this.#accounts
    const shared = new Map([...edits].filter(([username]) => !users.get(username)?.hashes))
    if (shared.size === 0) return new Map()
    const miss = partlyAppliedErrorOf(await this.#parts.server.others.changePolicies(shared, !copies))
    return new Map([...shared.keys()].map((username) => [username, miss]))
  }

  #requireUser(principal: string): { username: string; isNew: boolean } {
    const username = usernameOf(principal)
    if (username === '*')
      throw invalidRequest('a policy belongs to one user, so User:* is not possible. Name each user')
    const { authority, users } = this.#accounts
    const user = users.get(username)
    const isNew =
      authority.tokens?.hasIssuers === true &&
      !authority.principal(username) &&
      roleOfSubject(username) === undefined
    if (principal === subjectOf(username) && (user ? !isRole(user) : isNew)) return { username, isNew }
    throw invalidRequest(
      `${principal.slice(0, 140)} does not exist. Create it first, with kafka-configs or ternmq acl create-user`,
    )
  }

  #usersOf(filters: readonly AclFilter[]): string[] {
    if (!filters.every(isValidFilter))
      throw invalidRequest('a filter has an unknown resource type, pattern type, operation or permission')
    const named = new Set(filters.map(({ principal }) => principal))
    const all = this.#accounts.users.list().map(({ username }) => username)
    return named.has(null) ? all : all.filter((username) => named.has(subjectOf(username)))
  }

  #bindingsOf(username: string): Binding[] {
    const entries = [...(this.#accounts.acls.get(username) ?? NO_POLICIES).values()].flat()
    const owner = this.#ownerOf(username)
    return entries.flatMap((entry) => bindingsOf(entry, owner))
  }

  #ownerOf(username: string): AclOwner {
    return { principal: subjectOf(username), clusterName: this.#parts.broker.settings.brokerClusterName }
  }
}

function isValidFilter({ operation, pattern, permission, type }: AclFilter): boolean {
  const has = (codes: Readonly<Record<string, number>>, code: number): boolean =>
    code === ANY || Object.values(codes).includes(code)
  return (
    has(AclResource, type) && has(PatternType, pattern) && has(Op, operation) && has(Permission, permission)
  )
}

function auditItemOf(acl: Binding, errorCode: number | undefined): AuditItem {
  return { subjects: [acl.principal.slice(0, 140)], errorCode, details: [bindingText(acl)] }
}
