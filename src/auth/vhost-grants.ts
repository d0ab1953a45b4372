import { NamePattern } from '../base/name-pattern.ts'
import type { JsonFields } from '../protocol/json/json-fields.ts'

export const VHOST_ACTIONS = ['configure', 'write', 'read'] as const
export type VhostAction = (typeof VHOST_ACTIONS)[number]

/** A user's permission in one virtual host: regular expressions for queue and exchange names. */
export type VhostPermission = Readonly<Record<'vhost' | VhostAction, string>>

/** Regular expressions for the routing keys of one topic exchange. */
export type TopicPermission = Readonly<Record<'vhost' | 'exchange' | 'write' | 'read', string>>

/** What a user may do in virtual hosts, in RabbitMQ's terms. */
export type VhostGrants = {
  readonly tags: readonly string[]
  readonly permissions: readonly VhostPermission[]
  readonly topicPermissions: readonly TopicPermission[]
}

export const NO_GRANTS: VhostGrants = { tags: [], permissions: [], topicPermissions: [] }

export function fullPermission(vhost: string): VhostPermission {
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
export function readGrants(user: JsonFields): { readonly grants?: VhostGrants } {
  const fields = user.optionalObject('grants')
  if (!fields) return {}
  const permissions = fields.objects('permissions', (each) => readPermission(each.text('vhost'), each))
  const topicPermissions = fields.objects('topicPermissions', (each) =>
    readTopicPermission(each.text('vhost'), each),
  )
  return { grants: { tags: fields.texts('tags'), permissions, topicPermissions } }
}

export function readPermission(vhost: string, fields: Pick<JsonFields, 'text'>): VhostPermission {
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
