import { MqError } from '../base/errors.ts'
import { storedGroupNameOf, storedTopicNameOf } from '../protocol/model/written-names.ts'
import { checkRuleFilter, matchesDenial, matchesFilter } from './mqtt-filter.ts'

/** The types that only TernMQ has. `*` does not cover them, so that no policy for topics opens a virtual host. */
const MESSAGING_TYPES = ['Queue', 'Exchange', 'Mqtt'] as const

/** Types of resources to which permissions apply. The first five are RocketMQ's ResourceType. */
export const RESOURCE_TYPES = ['Any', 'Cluster', 'Namespace', 'Topic', 'Group', ...MESSAGING_TYPES] as const
export type ResourceType = (typeof RESOURCE_TYPES)[number]

/** How a pattern's name is matched, in order of precedence. */
export type PatternKind = 'literal' | 'prefixed' | 'any'

/** Resources of a policy: `*`, `Topic:*`, `Topic:orders*`, `Topic:orders` (RocketMQ Resource). */
export interface ResourcePattern {
  readonly type: ResourceType
  readonly kind: PatternKind
  /** The resource name as written in the policy. '' matches all names. */
  readonly name: string
  /** The stored alias, if `name` is a Kafka name that the broker stores under one. The pattern matches both. */
  readonly alias?: string
}

/** A single resource. */
export interface Resource {
  readonly type: Exclude<ResourceType, 'Any'>
  readonly name: string
}

/** @throws MqError invalidParameter */
export function parseResourcePattern(text: string): ResourcePattern {
  if (text === '*') return { type: 'Any', kind: 'any', name: '' }
  const colon = text.indexOf(':')
  const typeText = text.slice(0, colon).toLowerCase()
  const type = RESOURCE_TYPES.find((candidate) => candidate.toLowerCase() === typeText)
  const name = text.slice(colon + 1)
  if (colon < 1 || type === undefined || type === 'Any' || name === '') {
    throw new MqError(
      'invalidParameter',
      `a resource must have the form Topic:name, Topic:prefix* or *, with the type Topic, Group, Cluster, Queue, Exchange or Mqtt, got "${text.slice(0, 100)}"`,
    )
  }
  if (name === '*') return { type, kind: 'any', name: '' }
  if (type === 'Mqtt') {
    checkRuleFilter(name)
    return { type, kind: 'literal', name }
  }
  // Reject a `*` before the end: the name would look like a pattern, but be compared literally.
  if (name.slice(0, -1).includes('*')) {
    throw new MqError(
      'invalidParameter',
      `a resource may have a star only at the end, got "${text.slice(0, 100)}"`,
    )
  }
  return name.endsWith('*')
    ? patternOf(type, 'prefixed', name.slice(0, -1))
    : patternOf(type, 'literal', name)
}

function patternOf(type: ResourceType, kind: PatternKind, name: string): ResourcePattern {
  const alias = canonicalNameOf(type, name)
  if (isInVhost(type)) return { type, kind, name: alias }
  return alias === name ? { type, kind, name } : { type, kind, name, alias }
}

export function isInVhost(type: ResourceType): type is 'Queue' | 'Exchange' {
  return type === 'Queue' || type === 'Exchange'
}

/** Whether only TernMQ from 0.13.0 on knows this type. */
export function isMessagingType(type: ResourceType): boolean {
  return isInVhost(type) || type === 'Mqtt'
}

/** Returns the name against which requests are checked: the alias of a Kafka name, or a name with its virtual host. */
export function canonicalNameOf(type: ResourceType, written: string): string {
  if (isInVhost(type)) return written.includes('/') ? written : `/${written}`
  if (type === 'Topic') return storedTopicNameOf(written)
  return type === 'Group' ? storedGroupNameOf(written) : written
}

/** Formats a pattern with the stored name, so that a Kafka name and its alias give the same text. */
export function storedPatternText(pattern: ResourcePattern): string {
  return resourcePatternText({ ...pattern, name: storedNameOf(pattern) })
}

/**
 * Whether two texts name the same resource.
 * @param held a text from a broker. A RocketMQ broker may have texts that are not valid here
 * @throws MqError invalidParameter if `written` is not valid
 */
export function isSameResource(held: string, written: string): boolean {
  const pattern = parseResourcePattern(written)
  const { kind, type } = pattern
  if (type === 'Any' || !held.startsWith(`${type}:`)) return held === resourcePatternText(pattern)
  if (type === 'Mqtt') return held === resourcePatternText(pattern)
  const isPrefix = held.endsWith('*')
  const name = held.slice(type.length + 1, isPrefix ? -1 : undefined)
  return isPrefix === (kind !== 'literal') && canonicalNameOf(type, name) === storedNameOf(pattern)
}

function storedNameOf({ alias, name }: ResourcePattern): string {
  return alias ?? name
}

export function resourcePatternText({ type, kind, name }: ResourcePattern): string {
  if (type === 'Any') return '*'
  return `${type}:${name}${kind === 'literal' ? '' : '*'}`
}

export function matchesResource(pattern: ResourcePattern, resource: Resource, isDeny = false): boolean {
  if (pattern.type === 'Any') return !isMessagingType(resource.type)
  if (pattern.type !== resource.type) return false
  const { alias, kind, name } = pattern
  if (pattern.type === 'Mqtt')
    return kind === 'any' || (isDeny ? matchesDenial : matchesFilter)(name, resource.name)
  if (kind === 'literal') return resource.name === name || (alias !== undefined && resource.name === alias)
  return resource.name.startsWith(name) || (alias !== undefined && resource.name.startsWith(alias))
}

/**
 * Returns a negative number if `one` is more specific than `other`: a type before any type, a name
 * before a prefix, a longer prefix before a shorter one.
 */
export function comparePrecedence(one: ResourcePattern, other: ResourcePattern): number {
  // Filters can overlap without one being narrower, so they all have one rank, at which Deny wins.
  if (one.type === 'Mqtt' || other.type === 'Mqtt')
    return Number(one.type === 'Mqtt') - Number(other.type === 'Mqtt')
  return rankOf(one) - rankOf(other) || storedNameOf(other).length - storedNameOf(one).length
}

function rankOf({ type, kind }: ResourcePattern): number {
  if (type === 'Any') return 3
  return kind === 'literal' ? 0 : kind === 'prefixed' ? 1 : 2
}
