import { permissionBytesOf, USER_BYTES } from '../../../../../auth/user-table.ts'
import { GUEST } from '../../../../../auth/vhost-accounts.ts'
import { readPermission, readTopicPermission } from '../../../../../auth/vhost-grants.ts'
import { MqError } from '../../../../../base/errors.ts'
import type { MemoryKind } from '../../../../../base/heap-budget.ts'
import { queueBytesOf } from '../../../../../broker/queues/model/queue-state.ts'
import { type JsonFields, readInteger } from '../../../../../protocol/json/json-fields.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { bindingBytesOf, exchangeBytesOf, policyBytesOf, VHOST_BYTES } from '../../../model/estimates.ts'
import { QUORUM_DELIVERY_LIMIT } from '../../../model/rules/effective-rules.ts'
import { inertSettings } from '../../../model/rules/inert-settings.ts'
import type { PolicyTarget } from '../../../model/rules/policy-list.ts'
import { withQueueType } from '../../../model/rules/queue-arguments.ts'
import { SETTINGS } from '../../../model/rules/settings.ts'
import { storedText } from '../../../model/rules/value-checks.ts'
import type { Actor } from '../../../model/types/clients.ts'
import type { Binding } from '../../../model/types/definitions.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { objectAt, tableAt, tagsOf, unwatchedAt } from '../items/json-input.ts'
import type { ManagementTarget } from '../items/target.ts'
import {
  readBinding,
  readExchange,
  readPolicy,
  readQueue,
  readVhostSettings,
  storableSettings,
  VHOST_SETTING_DEFAULTS,
} from '../items/topology-json.ts'
import type { UserEditor } from '../items/user-editor.ts'
import { readCredential } from '../items/user-json.ts'
import { isBefore } from './rabbitmq-3.ts'

/** One entry of a section, with what its import needs. */
export interface ImportItem extends ManagementTarget {
  readonly fields: JsonFields
  readonly actor: Actor
  /** The broker group for new virtual hosts. */
  readonly group: string | undefined
  readonly users: UserEditor
  /** The RabbitMQ version that wrote the file. */
  readonly version: string | undefined
  /** Users whose import failed. An existing user of the same name must not get their permissions. */
  readonly leftUsers: Set<string>
  /** The name of the entry's virtual host, which can be on another broker group. */
  vhostName(): string
  host(): VirtualHost
  warn(reason: string): void
}

/** An entry whose memory is estimated before the import. */
interface ImportPreview extends ManagementTarget {
  readonly fields: JsonFields
  /** The entry's virtual host. Undefined if the import will create it. */
  readonly host: VirtualHost | undefined
}

export interface Section {
  readonly name: string
  /** The word for one entry in reports, such as `queue`. */
  readonly kind: string
  /** Whether the section is broker-wide, and so not allowed in the definitions of one virtual host. */
  readonly isGlobal?: true
  /** Whether reports leave the entries out of their counts, because they are not items of the source broker. */
  readonly isUncounted?: true
  /** The memory budget to charge. Default: `definitions`. Sections with `users` are imported user by user. */
  readonly memoryKind?: MemoryKind
  /** Estimates the memory that an entry adds. @throws MqError if the entry is invalid */
  newBytesOf?(entry: ImportPreview): number
  /**
   * Imports one entry. Returns a promise only if it must wait.
   * @throws MqError if the entry was not imported, or only in part
   */
  importEntry(item: ImportItem): unknown
}

/** Global parameters that only identify the RabbitMQ cluster. The import ignores them. */
const CLUSTER_PARAMETERS = [
  'cluster_name',
  'cluster_tags',
  'internal_cluster_id',
  'imported_definition_hash_value',
]

/** The sections of a definitions file, in import order. */
export const SECTIONS: readonly Section[] = [
  {
    name: 'vhosts',
    kind: 'vhost',
    isGlobal: true,
    importEntry: importVhost,
    newBytesOf: ({ broker, fields }) =>
      broker.feature(amqpModel).vhostDirectory.has(fields.text('name')) ? 0 : VHOST_BYTES,
  },
  {
    name: 'users',
    kind: 'user',
    isGlobal: true,
    memoryKind: 'users',
    importEntry: importUser,
    newBytesOf: ({ accounts, fields }) => (accounts.tables.users.get(fields.text('name')) ? 0 : USER_BYTES),
  },
  {
    name: 'permissions',
    kind: 'permission of',
    isGlobal: true,
    memoryKind: 'users',
    newBytesOf: (entry) => newPermissionBytes(entry, 'permissions'),
    importEntry: (item) =>
      item.users.setPermission(userOf(item), readPermission(item.vhostName(), item.fields)),
  },
  {
    name: 'topic_permissions',
    kind: 'topic permission of',
    isGlobal: true,
    memoryKind: 'users',
    newBytesOf: (entry) => newPermissionBytes(entry, 'topicPermissions'),
    importEntry: importTopicPermission,
  },
  {
    name: 'global_parameters',
    kind: 'global parameter',
    isUncounted: true,
    isGlobal: true,
    importEntry({ fields, ignored }) {
      const name = fields.text('name')
      if (!CLUSTER_PARAMETERS.includes(name)) throw unsupported('global parameters')
      ignored.logOnce(`the global parameter ${name} in definitions`)
    },
  },
  {
    name: 'policies',
    kind: 'policy',
    importEntry: (item) => importPolicy(item, 'policies', item.fields),
    newBytesOf: (entry) => newPolicyBytes(entry, 'policies', entry.fields),
  },
  {
    name: 'parameters',
    kind: 'parameter',
    importEntry: importParameter,
    newBytesOf: (entry) =>
      entry.fields.text('component') === 'operator_policy'
        ? newPolicyBytes(entry, 'operatorPolicies', objectAt(entry.fields, 'value'))
        : 0,
  },
  {
    name: 'default_delivery_limits',
    kind: 'default delivery limit',
    isUncounted: true,
    importEntry: importDefaultLimit,
  },
  { name: 'exchanges', kind: 'exchange', importEntry: importExchange, newBytesOf: newExchangeBytes },
  { name: 'queues', kind: 'queue', importEntry: importQueue, newBytesOf: newQueueBytes },
  {
    name: 'bindings',
    kind: 'binding',
    memoryKind: 'bindings',
    importEntry: importBinding,
    newBytesOf: newBindingBytes,
  },
]

function importVhost({ broker, fields, group, warn }: ImportItem): unknown {
  const limits = limitsAt(fields, 'limits')
  const name = fields.text('name')
  const settings = {
    ...VHOST_SETTING_DEFAULTS,
    ...storableSettings(broker, readVhostSettings(fields), (what) => warn(`no effect: ${what}`)),
    ...(Object.keys(limits).length > 0 && { limits }),
  }
  return broker
    .feature(amqpModel)
    .vhostDirectory.put(
      name,
      () => settings,
      broker.feature(amqpModel).vhostDirectory.has(name) ? undefined : group,
    )
}

/** Imports a vhost's default delivery limit. A too low feature level only warns, so that startup continues. */
function importDefaultLimit({ broker, fields, host, warn }: ImportItem): unknown {
  const value = fields.number('value')
  if (value !== -1 && value !== QUORUM_DELIVERY_LIMIT)
    throw new MqError(
      'invalidParameter',
      `its value must be -1 or ${QUORUM_DELIVERY_LIMIT}; use a policy for other limits`,
    )
  const lacksDeliveryLimit = value === -1
  if (broker.queues.allowsNewRules)
    return broker.feature(amqpModel).vhostDirectory.put(host().name, () => ({ lacksDeliveryLimit }))
  if (lacksDeliveryLimit)
    warn(
      `quorum queues drop a message after ${QUORUM_DELIVERY_LIMIT} returns. Run ternmq cluster upgrade, and import again`,
    )
  return undefined
}

function importUser({ accounts, fields, leftUsers, users, warn }: ImportItem): void {
  const name = fields.text('name')
  leftUsers.add(name)
  const credential = readCredential(fields)
  const isNew = users.putUser(name, credential, tagsOf(fields))
  leftUsers.delete(name)
  if (isNew && !credential) warn('it has no password, so it can log in only with a certificate')
  if (name === GUEST.name && accounts.isGuestLocal)
    warn('it can log in only over loopback, unless amqpRemoteGuest is set')
  if (Object.keys(tableAt(fields, 'limits')).length > 0)
    throw unsupported('it was taken without its limits: limits of users')
}

function userOf({ fields, leftUsers, users }: ImportItem): string {
  const name = fields.text('user')
  if (leftUsers.has(name) || !users.find(name))
    throw new MqError('notFound', 'its user is missing or was not taken')
  return name
}

function importTopicPermission(item: ImportItem): void {
  const { fields, vhostName, users } = item
  const [user, vhost] = [userOf(item), vhostName()]
  // Deny all routing keys first: if the real patterns are invalid, a missing permission would allow all keys.
  users.setTopicPermission(user, { vhost, exchange: fields.text('exchange'), write: '(?!)', read: '(?!)' })
  users.setTopicPermission(user, readTopicPermission(vhost, fields))
}

function importParameter(item: ImportItem): unknown {
  const { broker, fields, host } = item
  const component = fields.text('component')
  if (component === 'operator_policy')
    return importPolicy(item, 'operatorPolicies', objectAt(fields, 'value'))
  if (component === 'vhost-limits')
    return broker
      .feature(amqpModel)
      .vhostDirectory.put(host().name, () => ({ limits: limitsAt(fields, 'value') }))
  throw unsupported(`parameters of ${component}`)
}

/** Imports a policy without its unsupported keys, such as mirroring, so that its limits still apply. */
function importPolicy(
  { fields, host, warn }: ImportItem,
  kind: 'policies' | 'operatorPolicies',
  value: JsonFields,
): void {
  // An operator policy without `apply-to` matches nothing. But keep one that 0.12.0 has imported, or another policy
  // could take effect and drop stored messages.
  const applies = host()[kind].find(fields.text('name'))?.applyTo === 'all'
  const isIdle = kind === 'operatorPolicies' && !value.has('apply-to') && !applies
  if (isIdle) warn('it has no apply-to, so it matches no queue, as in RabbitMQ')
  const policy = { ...readPolicy(fields.text('name'), value), ...(isIdle && { applyTo: 'exchanges' }) }
  const entries = Object.entries(policy.definition)
  const known = entries.filter(([key]) => SETTINGS.has(key))
  const unknown = Object.keys(policy.definition).filter((key) => !SETTINGS.has(key) && !key.startsWith('ha-'))
  // Give an emptied policy a harmless key, so that it still overrides policies that could drop messages.
  const definition =
    known.length === 0 && entries.length > 0 ? { 'queue-version': 2 } : Object.fromEntries(known)
  host()[kind].put({ ...policy, definition })
  const inert = inertSettings(policy.definition).filter((key) => !unknown.includes(key))
  if (inert.length > 0) warn(`no effect: ${inert.join(', ')}`)
  if (unknown.length > 0) throw unsupported(`it was taken without ${unknown.join(', ')}: such keys`)
}

function importExchange(item: ImportItem): void {
  const { fields, host } = item
  const [{ exchanges }, name] = [host(), fields.text('name')]
  const exchange = readExchange(name, fields, true)
  // Skip RabbitMQ's built-in log and event exchanges. Bindings to them are still reported as problems.
  if (name.startsWith('amq.rabbitmq.')) return
  if (!isBuiltIn(name) || !exchanges.find(name)) exchanges.declare(exchange)
  warnOfTies(item, 'exchange', name)
}

function importQueue(item: ImportItem): void {
  const { actor, fields, host, version, warn } = item
  const queue = readQueue(fields.text('name'), fields, true)
  if (queue.name === '') throw new MqError('invalidParameter', 'its name is empty')
  if (queue.name.startsWith('amq.')) {
    warn('left out, because RabbitMQ has named it for one client')
    return
  }
  const { queues } = host()
  const declared = queues.declare(queue, actor)
  const inert = inertSettings(queue.arguments, 'x-')
  if (inert.length > 0) warn(`no effect: ${inert.join(', ')}`)
  const type = queues.typeOf(declared)
  warnOfTies(item, type, queue.name)
  const isShortened = (): boolean =>
    Number(queue.arguments['x-expires']) < Number(queues.policiesOf(declared).definition.expires)
  if (type === 'quorum' && isBefore(version, 400) && isShortened())
    warn('x-expires applies here, but RabbitMQ 3 has preferred the longer expires of its policy')
}

/** Warns of two matching policies with equal priority, because the file does not say which one RabbitMQ chose. */
function warnOfTies({ host, warn }: ImportItem, target: PolicyTarget, name: string): void {
  for (const policies of [host().policies, host().operatorPolicies]) {
    const [first, second] = policies.tiedPolicies(target, name)
    const hasEffect = (each = ''): boolean =>
      target !== 'exchange' || policies.find(each)?.definition['alternate-exchange'] !== undefined
    if (second && (hasEffect(first) || hasEffect(second)))
      warn(
        `the policy ${first} applies here, but RabbitMQ may have chosen ${second}, which has the same priority`,
      )
  }
}

/** Reads a binding. Returns undefined for an implicit binding, or one to a server-named queue. */
function bindingIn(fields: JsonFields): Binding | undefined {
  const [source, destination] = [fields.text('source'), fields.text('destination')]
  const kind = fields.word('destination_type', ['queue', 'exchange'])
  const binding = readBinding({ source, kind, destination }, fields)
  const isImplicit = source === '' && binding.key === destination
  return kind === 'queue' && (isImplicit || destination.startsWith('amq.')) ? undefined : binding
}

function importBinding({ actor, fields, host }: ImportItem): boolean | Promise<boolean> {
  const binding = bindingIn(fields)
  if (!binding) return false
  const add = (): boolean => host().bindings.add(binding, actor)
  return host().bindings.prepare(binding)?.then(add) ?? add()
}

function newPermissionBytes(
  { accounts, fields }: ImportPreview,
  kind: 'permissions' | 'topicPermissions',
): number {
  const { exchange, vhost } = fields.whole
  const stored: readonly { readonly vhost: string; readonly exchange?: string }[] =
    accounts.tables.users.get(fields.text('user'))?.grants?.[kind] ?? []
  return stored.some((each) => each.vhost === vhost && each.exchange === exchange)
    ? 0
    : permissionBytesOf(fields.whole)
}

function newPolicyBytes(
  { fields, host }: ImportPreview,
  kind: 'policies' | 'operatorPolicies',
  value: JsonFields,
): number {
  const name = fields.text('name')
  return host?.[kind].find(name) ? 0 : policyBytesOf(readPolicy(name, value))
}

function newExchangeBytes({ fields, host }: ImportPreview): number {
  const name = fields.text('name')
  return isBuiltIn(name) || host?.exchanges.find(name) ? 0 : exchangeBytesOf(readExchange(name, fields))
}

function newQueueBytes({ fields, host }: ImportPreview): number {
  const name = fields.text('name')
  if (isBuiltIn(name) || host?.queues.find(name)) return 0
  return queueBytesOf(name, {
    details: storedText(withQueueType(readQueue(name, fields), 'classic').arguments),
  })
}

function newBindingBytes({ fields, host }: ImportPreview): number {
  const binding = bindingIn(fields)
  return !binding || host?.bindings.has(binding)
    ? 0
    : bindingBytesOf(binding.key, storedText(binding.arguments))
}

/** Whether the broker creates this exchange itself. */
export function isBuiltIn(name: string): boolean {
  return name === '' || name.startsWith('amq.')
}

export function limitsAt(fields: JsonFields, name: string): Record<string, number> {
  return Object.fromEntries(
    Object.entries(unwatchedAt(fields, name).whole).map(([key, value]) => [key, readInteger(value, key)]),
  )
}

function unsupported(what: string): MqError {
  return new MqError('notSupported', `${what} are not supported`)
}
