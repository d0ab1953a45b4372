import { NamePattern } from '../base/name-pattern.ts'
import type { JsonFields } from '../protocol/json/json-fields.ts'

export const HOST_ACTIONS = ['configure', 'write', 'read'] as const
export type HostAction = (typeof HOST_ACTIONS)[number]

/** Regular expressions for the names of queues and exchanges. */
export type HostPermission = Readonly<Record<'vhost' | HostAction, string>>

/** Regular expressions for the routing keys of one topic exchange. */
export type TopicPermission = Readonly<Record<'vhost' | 'exchange' | 'write' | 'read', string>>

/** What a user may do in virtual hosts, in RabbitMQ's terms. */
export type HostGrants = {
  readonly tags: readonly string[]
  readonly permissions: readonly HostPermission[]
  readonly topicPermissions: readonly TopicPermission[]
}

export const NO_GRANTS: HostGrants = { tags: [], permissions: [], topicPermissions: [] }

export function fullPermission(vhost: string): HostPermission {
  return { vhost, configure: '.*', write: '.*', read: '.*' }
}

/**
 * Compiles the pattern of a permission. An empty one allows no name.
 * @param variables the values of `{username}` and `{vhost}` in a topic permission
 * @throws MqError invalidParameter
 */
export function permissionPattern(
  source: string,
  variables?: Readonly<Record<'username' | 'vhost', string>>,
): NamePattern {
  const expanded = source.replace(
    /\{(username|vhost)\}/g,
    (whole, name: 'username' | 'vhost') => variables?.[name].replace(/[$()*+.?[\\\]^{|}]/g, '\\$&') ?? whole,
  )
  return new NamePattern(expanded || '^$')
}

/** Reads the field `grants` of a stored user. */
export function readGrants(user: JsonFields): { readonly grants?: HostGrants } {
  const fields = user.optionalObject('grants')
  if (!fields) return {}
  const permissions = fields.objects('permissions', (each) => readPermission(each.text('vhost'), each))
  const topicPermissions = fields.objects('topicPermissions', (each) =>
    readTopicPermission(each.text('vhost'), each),
  )
  return { grants: { tags: fields.texts('tags'), permissions, topicPermissions } }
}

export function readPermission(vhost: string, fields: Pick<JsonFields, 'text'>): HostPermission {
  return {
    vhost,
    configure: fields.text('configure'),
    write: fields.text('write'),
    read: fields.text('read'),
  }
}

export function readTopicPermission(vhost: string, fields: Pick<JsonFields, 'text'>): TopicPermission {
  return { vhost, exchange: fields.text('exchange'), write: fields.text('write'), read: fields.text('read') }
}
