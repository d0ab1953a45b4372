import { MqError } from '../base/errors.ts'
import type { FastJson, FastJsonObject } from '../protocol/json/fastjson.ts'
import { JsonFields, REQUEST_BODY, readText } from '../protocol/json/json-fields.ts'
import { isAddressRange, isInRange } from './address-range.ts'
import { PatternIndex } from './pattern-index.ts'
import {
  comparePrecedence,
  isMessagingType,
  matchesResource,
  parseResourcePattern,
  type Resource,
  type ResourcePattern,
  resourcePatternText,
  storedPatternText,
} from './resource.ts'

/** Actions on a resource (RocketMQ Action). */
export const ACTIONS = ['All', 'Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List'] as const
export type Action = (typeof ACTIONS)[number]

export const POLICY_TYPES = ['Custom', 'Default'] as const
export type PolicyType = (typeof POLICY_TYPES)[number]

const DECISIONS = ['Allow', 'Deny'] as const

/** Access that a request needs. Permission for one of the actions is enough. */
export interface Access {
  readonly resource: Resource
  readonly anyOf: readonly Action[]
}

/** One entry of a policy. */
export interface PolicyEntry {
  readonly resource: ResourcePattern
  readonly actions: readonly Action[]
  /** Addresses or CIDR ranges to which the entry applies; empty: all addresses. */
  readonly sourceIps: readonly string[]
  readonly decision: (typeof DECISIONS)[number]
}

/** Entries of a subject by policy type. Each type has at most one entry per resource. */
export type Policies = ReadonlyMap<PolicyType, readonly PolicyEntry[]>

/** Permissions of one subject, `User:name` (RocketMQ Acl; its body is AclInfo). */
export interface Acl {
  readonly subject: string
  readonly policies: Policies
}

/** An entry with the type of its policy. */
export interface TypedEntry {
  readonly type: PolicyType
  readonly entry: PolicyEntry
}

/** Whether the policies allow at least one of the actions from an address, even if they deny the others. */
export function isAllowed(policies: Policies, access: Access, sourceIp: string): boolean {
  return decidingEntry(policies, access, sourceIp)?.entry.decision === 'Allow'
}

/** Whether one of the actions is explicitly denied. A missing Allow does not count. */
export function isDenied(policies: Policies, { anyOf, resource }: Access, sourceIp: string): boolean {
  return anyOf.some((action) => entryFor(policies, resource, action, sourceIp)?.entry.decision === 'Deny')
}

export function hasAllow(policies: Policies | undefined): boolean {
  return [...(policies?.values() ?? [])].flat().some(({ decision }) => decision === 'Allow')
}

/** Whether there is a Deny of one of the actions for any resource of a type. */
export function hasDeny(
  policies: Policies,
  resourceType: Resource['type'],
  anyOf: readonly Action[],
  sourceIp: string,
): boolean {
  const isSuch = (entry: PolicyEntry): boolean =>
    entry.decision === 'Deny' &&
    (entry.resource.type === resourceType ||
      (entry.resource.type === 'Any' && !isMessagingType(resourceType))) &&
    anyOf.some((action) => entryApplies(entry, action, sourceIp))
  return POLICY_TYPES.some((type) => policies.get(type)?.some(isSuch))
}

/** Returns the entry that allows one of the actions, or else one that denies. Undefined if none matches. */
export function decidingEntry(policies: Policies, access: Access, sourceIp: string): TypedEntry | undefined {
  let deny: TypedEntry | undefined
  for (const action of access.anyOf) {
    const found = entryFor(policies, access.resource, action, sourceIp)
    if (found?.entry.decision === 'Allow') return found
    deny ??= found
  }
  return deny
}

/**
 * Custom entries take precedence over Default ones, then more specific resources over less specific ones, then Deny
 * over Allow (AclAuthorizationHandler).
 */
function entryFor(
  policies: Policies,
  resource: Resource,
  action: Action,
  sourceIp: string,
): TypedEntry | undefined {
  for (const type of POLICY_TYPES) {
    const entries = policies.get(type)
    if (!entries) continue
    const index = indexOf(entries)
    const named = index.entriesNamed(resource.name)
    const found =
      (named && firstMatchingEntry(named, resource, action, sourceIp)) ??
      firstMatchingEntry(index.wildcards, resource, action, sourceIp)
    if (found) return { type, entry: found }
  }
  return undefined
}

function firstMatchingEntry(
  entries: readonly PolicyEntry[],
  resource: Resource,
  action: Action,
  sourceIp: string,
): PolicyEntry | undefined {
  for (const entry of entries)
    if (
      matchesResource(entry.resource, resource, entry.decision === 'Deny') &&
      entryApplies(entry, action, sourceIp)
    )
      return entry
  return undefined
}

/** Cached lookup index for each list of ACL entries. A policy change creates a new list, so none is ever stale. */
const indexes = new WeakMap<readonly PolicyEntry[], PatternIndex<PolicyEntry>>()

function indexOf(entries: readonly PolicyEntry[]): PatternIndex<PolicyEntry> {
  const known = indexes.get(entries)
  if (known) return known
  const index = new PatternIndex(entries.toSorted(compareEntries))
  indexes.set(entries, index)
  return index
}

/** Formats a policy entry, such as `Allow Pub,Sub on Topic:orders from 10.0.0.0/8`. */
export function policyText(
  type: PolicyType,
  { actions, decision, resource, sourceIps }: PolicyEntry,
): string {
  const from = sourceIps.length > 0 ? ` from ${sourceIps.join(',')}` : ''
  const text = `${decision} ${actions.join(',')} on ${resourcePatternText(resource)}${from}`
  return type === 'Default' ? `${text} (Default)` : text
}

function entryApplies({ actions, sourceIps }: PolicyEntry, action: Action, sourceIp: string): boolean {
  if (!actions.includes('All') && !actions.includes(action)) return false
  for (const range of sourceIps) if (isInRange(sourceIp, range)) return true
  return sourceIps.length === 0
}

function compareEntries(one: PolicyEntry, other: PolicyEntry): number {
  const order = comparePrecedence(one.resource, other.resource)
  return order || Number(other.decision === 'Deny') - Number(one.decision === 'Deny')
}

/**
 * Returns the policies with `added`, whose entries replace those for the same resource, by Kafka name or by alias. If
 * `added` has both the name and the alias, both stay, so that no Deny is lost.
 */
export function withEntries(policies: Policies, added: Policies): Policies {
  const merged = new Map(policies)
  for (const [type, entries] of added) {
    const byResource = new Map<string, PolicyEntry>()
    const spellings = new Set(entries.map(({ resource }) => resourcePatternText(resource)))
    const replaced = new Set(entries.map(({ resource }) => storedPatternText(resource)))
    // An entry with the same resource spelling keeps its position in the list.
    const kept = (policies.get(type) ?? []).filter(
      ({ resource }) =>
        spellings.has(resourcePatternText(resource)) || !replaced.has(storedPatternText(resource)),
    )
    for (const entry of [...kept, ...entries]) byResource.set(resourcePatternText(entry.resource), entry)
    merged.set(type, [...byResource.values()])
  }
  return merged
}

/** Returns the policies without a resource's entry. Looks for the name as written first, then for its alias. */
export function withoutEntry(policies: Policies, type: PolicyType, resource: ResourcePattern): Policies {
  const entries = policies.get(type) ?? []
  const others = (textOf: (pattern: ResourcePattern) => string): PolicyEntry[] => {
    const text = textOf(resource)
    return entries.filter((entry) => textOf(entry.resource) !== text)
  }
  const exact = others(resourcePatternText)
  const left = exact.length < entries.length ? exact : others(storedPatternText)
  const rest = new Map(policies)
  if (left.length > 0) rest.set(type, left)
  else rest.delete(type)
  return rest
}

/** @throws MqError invalidParameter */
export function parseAction(text: string): Action {
  return parseEnumValue('action', ACTIONS, text)
}

/** @throws MqError invalidParameter */
export function parsePolicyType(text: string | undefined): PolicyType {
  return text === undefined || text === '' ? 'Custom' : parseEnumValue('policy type', POLICY_TYPES, text)
}

/**
 * Reads an AclInfo body.
 * @throws MqError badBody; invalidParameter for ambiguous values
 */
export function decodeAcl(body: FastJson | Buffer, subject: string): Acl {
  const fields = Buffer.isBuffer(body)
    ? JsonFields.ofLimitedBody(body, 'acl', REQUEST_BODY)
    : new JsonFields(body, 'acl')
  const policies = new Map<PolicyType, readonly PolicyEntry[]>()
  for (const [type, entries] of fields.objects('policies', readPolicy)) {
    policies.set(type, withEntries(policies, new Map([[type, entries]])).get(type) ?? [])
  }
  return { subject: fields.text('subject', subject), policies }
}

function readPolicy(fields: JsonFields): [PolicyType, readonly PolicyEntry[]] {
  const entries = fields.objects('entries', readEntry)
  if (entries.length === 0) throw new MqError('invalidParameter', 'a policy must have entries')
  return [parsePolicyType(fields.optionalText('policyType')), entries]
}

function readEntry(fields: JsonFields): PolicyEntry {
  const texts = (name: string): string[] => {
    const value = fields.raw(name)
    // Some tools send a comma-separated string instead of a list.
    return typeof value === 'string'
      ? value.split(',').map((text) => text.trim())
      : fields.list(name, readText)
  }
  const actions = texts('actions').map(parseAction)
  if (actions.length === 0) throw new MqError('invalidParameter', 'a policy entry must have actions')
  const sourceIps = texts('sourceIps').filter((text) => text !== '')
  const wrong = sourceIps.find((text) => !isAddressRange(text))
  if (wrong !== undefined)
    throw new MqError('invalidParameter', `"${wrong.slice(0, 60)}" is not an IP address or CIDR range`)
  return {
    resource: parseResourcePattern(fields.text('resource')),
    actions,
    sourceIps,
    decision: parseEnumValue('decision', DECISIONS, fields.text('decision')),
  }
}

/** Returns an AclInfo body. */
export function aclJson({ subject, policies }: Acl): FastJsonObject {
  return {
    policies: [...policies].map(([policyType, entries]) => ({
      entries: entries.map(({ actions, decision, resource, sourceIps }) => ({
        actions: [...actions],
        decision,
        resource: resourcePatternText(resource),
        ...(sourceIps.length > 0 && { sourceIps: [...sourceIps] }),
      })),
      policyType,
    })),
    subject,
  }
}

function parseEnumValue<Word extends string>(what: string, words: readonly Word[], text: string): Word {
  const word = words.find((candidate) => candidate.toLowerCase() === text.toLowerCase())
  if (word !== undefined) return word
  throw new MqError(
    'invalidParameter',
    `${what} must be one of ${words.join(', ')}, got "${text.slice(0, 60)}"`,
  )
}
