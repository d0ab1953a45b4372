// Applies Kafka's ACLs to the policies of one user: all of them, or none.

import { checkEntryCount } from '../../../../auth/acl-table.ts'
import { isAddressRange } from '../../../../auth/address-range.ts'
import { overriddenDenies } from '../../../../auth/overridden-denies.ts'
import {
  ACTIONS,
  type Action,
  type Policies,
  type PolicyEntry,
  type PolicyType,
  policyText,
} from '../../../../auth/policy.ts'
import {
  matchesResource,
  type ResourcePattern,
  resourcePatternText,
  storedPatternText,
} from '../../../../auth/resource.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { AclResource, type Binding, Op, Permission } from './acl-api.ts'
import {
  type AclOwner,
  actionsImplying,
  actionsOf,
  bindingsOf,
  hostsOf,
  refusalOf,
  resourceOf,
  separateActionsOf,
} from './acl-meanings.ts'
import { invalidRequest, withKafkaErrorCode } from './admin-call.ts'

interface Rule {
  type: PolicyType
  entry: PolicyEntry
  /** Whether this change added actions or hosts to the entry, or requested the entry as a Deny. */
  isWidened?: boolean
  /** Whether the entry was already an Allow that overrides a Deny before this change. */
  isException?: boolean
}

/** The actions of one policy entry, keyed by client host. */
type ActionsByHost = Map<string, Set<Action>>

/** Returns the policies with the ACLs added. @throws Refusal if they cannot express Kafka's meaning */
export function withBindings(before: Policies, acls: readonly Binding[]): Policies {
  for (const acl of acls)
    if (acl.host !== '*' && !isAddressRange(acl.host))
      throw refusalOf(acl, 'the host must be an IP address or *')
  const exceptions = new Set(overriddenDenies(before).map(({ allow }) => allow.entry))
  const rules: Rule[] = rulesOf(before).map((rule) => ({ ...rule, isException: exceptions.has(rule.entry) }))
  const known = groupedBy(rules, ({ entry }) => keyOf(entry))
  const stored = acls.filter((acl) => !actionsImplying(acl))
  for (const [key, added] of groupedBy(stored, (acl) => keyOf(emptyEntryOf(acl)))) {
    const found = known.get(key)?.[0]
    const rule: Rule = found ?? { type: 'Custom', entry: emptyEntryOf(added[0] as Binding) }
    if (!found) rules.push(rule)
    checkDenyAllIsAlone(rule.entry, added)
    addAclsToRule(rule, added)
  }
  withKafkaErrorCode(ErrorCode.POLICY_VIOLATION, () => checkEntryCount('the user', rules.length))
  letDeniesWin(rules)
  for (const acl of acls) checkAclImplied(rules, acl)
  return policiesOf(rules)
}

/** Returns the policies without the deleted ACLs. @throws Refusal if they cannot express the remaining ACLs */
export function withoutBindings(
  before: Policies,
  owner: AclOwner,
  isDeleted: (acl: Binding) => boolean,
): Policies {
  const left = rulesOf(before).flatMap(({ entry, type }) => {
    const all = bindingsOf(entry, owner)
    const deleted = all.filter(isDeleted)
    if (deleted.length === 0) return [{ type, entry }]
    // Drop the whole policy entry, because Kafka's tools could not see what remains of its action `All`.
    if (deleted.length === all.length && entry.actions.includes('All')) return []
    checkAltersPaired(deleted)
    const grants = grantsOf(entry)
    for (const acl of deleted)
      for (const action of removedActionsOf(acl)) grants.get(acl.host)?.delete(action)
    const rest = entryWith(entry, grants)
    return rest.actions.length > 0 ? [{ type, entry: rest }] : []
  })
  return policiesOf(left)
}

/** The actions to remove with an ACL. Deleting Allow All on a group removes every action except `Pub`. */
function removedActionsOf(acl: Binding): readonly Action[] {
  const isAll = acl.type === AclResource.Group && acl.operation === Op.All
  return isAll && acl.permission === Permission.Allow
    ? ACTIONS.filter((action) => action !== 'Pub')
    : actionsOf(acl)
}

/** Refuses Deny All plus another Deny on one group: they share an entry, so deleting All would delete both. */
function checkDenyAllIsAlone(entry: PolicyEntry, added: readonly Binding[]): void {
  if (entry.decision !== 'Deny') return
  const acls = [...added, ...bindingsOf(entry, { principal: '', clusterName: '' })].filter(
    ({ type }) => type === AclResource.Group,
  )
  const operations = new Set(acls.map(({ operation }) => operation))
  if (acls[0] && operations.has(Op.All) && operations.size > 1)
    throw refusalOf(
      acls[0],
      'a group cannot have both Deny All and another Deny. Remove the existing one first',
    )
}

function addAclsToRule(rule: Rule, acls: readonly Binding[]): void {
  const grants = grantsOf(rule.entry)
  const added = acls.filter((acl) => !actionsOf(acl).every((action) => grants.get(acl.host)?.has(action)))
  // An existing Deny may be overridden by an Allow, so a repeated Deny is checked for conflicts too.
  rule.isWidened = added.length > 0 || rule.entry.decision === 'Deny'
  if (added.length === 0) return
  checkAltersPaired(added)
  for (const acl of added) grants.set(acl.host, new Set([...(grants.get(acl.host) ?? []), ...actionsOf(acl)]))
  rule.entry = entryWith(rule.entry, grants)
}

/**
 * In Kafka a Deny always wins. In a policy the more specific entry wins, and a resource has one entry. So an Allow
 * that conflicts with a Deny moves to the Default policy, which yields to all Custom entries.
 */
function letDeniesWin(rules: readonly Rule[]): void {
  const hasDefaultDeny = rules.some(({ entry, type }) => type === 'Default' && entry.decision === 'Deny')
  // Keep an Allow in place if moving it to the Default policy would remove access that no ACL denies.
  for (const [allow] of conflictsOf(rules))
    if (allow.entry.decision === 'Allow' && !allow.isException && !hasDefaultDeny)
      Object.assign(allow, { type: 'Default', isWidened: true })
  const [conflict] = conflictsOf(rules)
  if (!conflict) return
  const texts = conflict.map(({ entry, type }) => policyText(type, entry))
  throw invalidRequest(
    `the user's policies cannot have both ${texts.join(' and ')} with Kafka's meaning. Use ternmq acl grant`,
  )
}

/** Returns the new [Allow, Deny] pairs in which the Allow overrides the Deny, or both need the same entry. */
function conflictsOf(rules: readonly Rule[]): (readonly [Rule, Rule])[] {
  const byEntry = new Map(rules.map((rule) => [rule.entry, rule]))
  const overrides = overriddenDenies(policiesOf(rules)).map(({ allow, deny }) => [
    byEntry.get(allow.entry),
    byEntry.get(deny.entry),
  ])
  const places = groupedBy(rules, ({ entry, type }) => `${type} ${storedPatternText(entry.resource)}`)
  return [...overrides, ...places.values()].flatMap(([one, other]): (readonly [Rule, Rule])[] => {
    if (!one || !other || !(one.isWidened || other.isWidened)) return []
    return [one.entry.decision === 'Allow' ? [one, other] : [other, one]]
  })
}

/** Throws unless another policy entry implies an ACL that maps to no action, and therefore cannot be stored. */
function checkAclImplied(rules: readonly Rule[], acl: Binding): void {
  const including = actionsImplying(acl)
  if (!including) return
  const resource = resourceOf(acl)
  const includes = ({ entry }: Rule): boolean =>
    entry.decision === 'Allow' &&
    patternCovers(entry.resource, resource) &&
    entry.actions.some((action) => including.includes(action)) &&
    (entry.sourceIps.length === 0 || entry.sourceIps.includes(acl.host))
  if (including.length === 0 || rules.some(includes)) return
  throw refusalOf(
    acl,
    `TernMQ has it only as a part of ${acl.operation === Op.Describe ? 'Write' : 'Describe'}. Allow that too`,
  )
}

function patternCovers(outer: ResourcePattern, { alias, kind, name, type }: ResourcePattern): boolean {
  if (type === 'Any' || (outer.kind === 'literal' && kind !== 'literal')) return false
  return matchesResource(outer, { type, name: alias ?? name })
}

/** Requires Alter and AlterConfigs to change together, as they are one action. @param acls those of one entry */
function checkAltersPaired(acls: readonly Binding[]): void {
  const alters = acls.filter(({ operation }) => operation === Op.Alter || operation === Op.AlterConfigs)
  for (const [first, ...others] of groupedBy(alters, ({ host }) => host).values())
    if (first && others.every(({ operation }) => operation === first.operation))
      throw refusalOf(first, 'Alter and AlterConfigs are one action in TernMQ. Add or remove them together')
}

function grantsOf(entry: PolicyEntry): ActionsByHost {
  return new Map(hostsOf(entry).map((host) => [host, new Set(separateActionsOf(entry))]))
}

function entryWith(entry: PolicyEntry, grants: ActionsByHost): PolicyEntry {
  const used = [...grants].filter(([, { size }]) => size > 0)
  const actions = ACTIONS.filter((action) => used.some(([, held]) => held.has(action)))
  if (used.some(([host, { size }]) => size < actions.length || (host === '*' && used.length > 1)))
    throw invalidRequest(
      `all operations of a user's ${entry.decision} on ${resourcePatternText(entry.resource)} must have the same hosts: either * or a list of addresses`,
    )
  return { ...entry, actions, sourceIps: used.map(([host]) => host).filter((host) => host !== '*') }
}

function emptyEntryOf(acl: Binding): PolicyEntry {
  const decision = acl.permission === Permission.Allow ? 'Allow' : 'Deny'
  return { resource: resourceOf(acl), actions: [], sourceIps: [], decision }
}

function keyOf({ decision, resource }: PolicyEntry): string {
  return `${decision} ${storedPatternText(resource)}`
}

function rulesOf(policies: Policies): Rule[] {
  return [...policies].flatMap(([type, entries]) => entries.map((entry) => ({ type, entry })))
}

function policiesOf(rules: readonly Rule[]): Policies {
  const policies = new Map<PolicyType, PolicyEntry[]>(rules.map(({ type }) => [type, []]))
  for (const { entry, type } of rules) policies.get(type)?.push(entry)
  return policies
}
