import { GUEST } from '../../../../../auth/host-accounts.ts'
import { readPermission, readTopicPermission } from '../../../../../auth/host-grants.ts'
import { permissionBytesOf, USER_BYTES } from '../../../../../auth/user-table.ts'
import { MqError } from '../../../../../base/errors.ts'
import type { MemoryKind } from '../../../../../base/heap-budget.ts'
import { queueBytesOf } from '../../../../../broker/queues/model/queue-state.ts'
import { type JsonFields, readInteger } from '../../../../../protocol/json/json-fields.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { bindingBytesOf, exchangeBytesOf, HOST_BYTES, policyBytesOf } from '../../../model/estimates.ts'
import { QUORUM_DELIVERY_LIMIT } from '../../../model/rules/effective-rules.ts'
import { inertSettings } from '../../../model/rules/inert-settings.ts'
import type { PolicyTarget } from '../../../model/rules/policy-list.ts'
import { completed } from '../../../model/rules/queue-arguments.ts'
import { SETTINGS } from '../../../model/rules/settings.ts'
import { storedText } from '../../../model/rules/value-checks.ts'
import type { Actor } from '../../../model/types/clients.ts'
import type { Binding } from '../../../model/types/definitions.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { objectAt, tableAt, tagsOf, unwatchedAt } from '../items/json-input.ts'
import type { Target } from '../items/target.ts'
import {
  OMITTED_HOST_SETTINGS,
  readBinding,
  readExchange,
  readHost,
  readPolicy,
  readQueue,
  storable,
} from '../items/topology-json.ts'
import type { UserEditor } from '../items/user-editor.ts'
import { readCredential } from '../items/user-json.ts'
import { isBefore } from './rabbitmq-3.ts'

/** One entry of a section, with what its import needs. */
export interface Item extends Target {
  readonly fields: JsonFields
  readonly actor: Actor
  /** See `Importer.group`. */
  readonly group: string | undefined
  readonly users: UserEditor
  /** Of the RabbitMQ that has written the file. */
  readonly version: string | undefined
  /** Users of the file that were not taken. Another user with such a name must not get their permissions. */
  readonly leftUsers: Set<string>
  /** The name of its virtual host, which can be on another group. */
  hostName(): string
  host(): VirtualHost
  warn(reason: string): void
}

/** One entry before the import. */
interface Preview extends Target {
  readonly fields: JsonFields
  /** Undefined if the import creates it. */
  readonly host: VirtualHost | undefined
}

export interface Section {
  readonly name: string
  /** What reports call an entry. */
  readonly kind: string
  /** Whether it is outside of the definitions of one virtual host. */
  readonly isGlobal?: true
  /** Whether reports do not count its entries, because they are no items of the source. */
  readonly isUncounted?: true
  /** Default: `definitions`. The sections of `users` are taken user by user. */
  readonly memoryKind?: MemoryKind
  /** What an entry adds to the memory budget. @throws MqError if it is wrong */
  newBytesOf?(entry: Preview): number
  /**
   * @returns a promise only if it has to wait
   * @throws MqError if the entry was not taken, or only in part
   */
  take(item: Item): unknown
}

/** They identify the RabbitMQ cluster. */
const CLUSTER_PARAMETERS = [
  'cluster_name',
  'cluster_tags',
  'internal_cluster_id',
  'imported_definition_hash_value',
]

/** In the order of their import. */
export const SECTIONS: readonly Section[] = [
  {
    name: 'vhosts',
    kind: 'vhost',
    isGlobal: true,
    take: takeHost,
    newBytesOf: ({ broker, fields }) =>
      broker.feature(amqpModel).hostDirectory.has(fields.text('name')) ? 0 : HOST_BYTES,
  },
  {
    name: 'users',
    kind: 'user',
    isGlobal: true,
    memoryKind: 'users',
    take: takeUser,
    newBytesOf: ({ accounts, fields }) => (accounts.tables.users.get(fields.text('name')) ? 0 : USER_BYTES),
  },
  {
    name: 'permissions',
    kind: 'permission of',
    isGlobal: true,
    memoryKind: 'users',
    newBytesOf: (entry) => newPermissionBytes(entry, 'permissions'),
    take: (item) => item.users.permit(userOf(item), readPermission(item.hostName(), item.fields)),
  },
  {
    name: 'topic_permissions',
    kind: 'topic permission of',
    isGlobal: true,
    memoryKind: 'users',
    newBytesOf: (entry) => newPermissionBytes(entry, 'topicPermissions'),
    take: takeTopicPermission,
  },
  {
    name: 'global_parameters',
    kind: 'global parameter',
    isUncounted: true,
    isGlobal: true,
    take({ fields, ignored }) {
      const name = fields.text('name')
      if (!CLUSTER_PARAMETERS.includes(name)) throw unsupported('global parameters')
      ignored.note(`the global parameter ${name} in definitions`)
    },
  },
  {
    name: 'policies',
    kind: 'policy',
    take: (item) => takePolicy(item, 'policies', item.fields),
    newBytesOf: (entry) => newPolicyBytes(entry, 'policies', entry.fields),
  },
  {
    name: 'parameters',
    kind: 'parameter',
    take: takeParameter,
    newBytesOf: (entry) =>
      entry.fields.text('component') === 'operator_policy'
        ? newPolicyBytes(entry, 'operatorPolicies', objectAt(entry.fields, 'value'))
        : 0,
  },
  {
    name: 'default_delivery_limits',
    kind: 'default delivery limit',
    isUncounted: true,
    take: takeDefaultLimit,
  },
  { name: 'exchanges', kind: 'exchange', take: takeExchange, newBytesOf: newExchangeBytes },
  { name: 'queues', kind: 'queue', take: takeQueue, newBytesOf: newQueueBytes },
  {
    name: 'bindings',
    kind: 'binding',
    memoryKind: 'bindings',
    take: takeBinding,
    newBytesOf: newBindingBytes,
  },
]

function takeHost({ broker, fields, group, warn }: Item): unknown {
  const limits = limitsAt(fields, 'limits')
  const name = fields.text('name')
  const settings = {
    ...OMITTED_HOST_SETTINGS,
    ...storable(broker, readHost(fields), (what) => warn(`no effect: ${what}`)),
    ...(Object.keys(limits).length > 0 && { limits }),
  }
  return broker
    .feature(amqpModel)
    .hostDirectory.put(
      name,
      () => settings,
      broker.feature(amqpModel).hostDirectory.has(name) ? undefined : group,
    )
}

/** A warning below its feature level, because a failure would end the start of an upgraded broker. */
function takeDefaultLimit({ broker, fields, host, warn }: Item): unknown {
  const value = fields.number('value')
  if (value !== -1 && value !== QUORUM_DELIVERY_LIMIT)
    throw new MqError(
      'invalidParameter',
      `its value must be -1 or ${QUORUM_DELIVERY_LIMIT}; use a policy for other limits`,
    )
  const lacksDeliveryLimit = value === -1
  if (broker.queues.allowsNewRules)
    return broker.feature(amqpModel).hostDirectory.put(host().name, () => ({ lacksDeliveryLimit }))
  if (lacksDeliveryLimit)
    warn(
      `quorum queues drop a message after ${QUORUM_DELIVERY_LIMIT} returns. Run ternmq cluster upgrade, and import again`,
    )
  return undefined
}

function takeUser({ accounts, fields, leftUsers, users, warn }: Item): void {
  const name = fields.text('name')
  leftUsers.add(name)
  const credential = readCredential(fields)
  const isNew = users.put(name, credential, tagsOf(fields))
  leftUsers.delete(name)
  if (isNew && !credential) warn('it has no password, so it can log in only with a certificate')
  if (name === GUEST.name && accounts.isGuestLocal)
    warn('it can log in only over loopback, unless amqpRemoteGuest is set')
  if (Object.keys(tableAt(fields, 'limits')).length > 0)
    throw unsupported('it was taken without its limits: limits of users')
}

function userOf({ fields, leftUsers, users }: Item): string {
  const name = fields.text('user')
  if (leftUsers.has(name) || !users.find(name))
    throw new MqError('notFound', 'its user is missing or was not taken')
  return name
}

function takeTopicPermission(item: Item): void {
  const { fields, hostName, users } = item
  const [user, vhost] = [userOf(item), hostName()]
  // this stays if the patterns are refused. Without a topic permission, all keys would be allowed
  users.permitTopic(user, { vhost, exchange: fields.text('exchange'), write: '(?!)', read: '(?!)' })
  users.permitTopic(user, readTopicPermission(vhost, fields))
}

function takeParameter(item: Item): unknown {
  const { broker, fields, host } = item
  const component = fields.text('component')
  if (component === 'operator_policy') return takePolicy(item, 'operatorPolicies', objectAt(fields, 'value'))
  if (component === 'vhost-limits')
    return broker
      .feature(amqpModel)
      .hostDirectory.put(host().name, () => ({ limits: limitsAt(fields, 'value') }))
  throw unsupported(`parameters of ${component}`)
}

/** Takes the known keys, so that a policy for mirroring or federation keeps its limits. */
function takePolicy(
  { fields, host, warn }: Item,
  kind: 'policies' | 'operatorPolicies',
  value: JsonFields,
): void {
  // an operator policy has no keys for exchanges. One that 0.12.0 has imported stays as it is,
  // or it could uncover another one, whose limits drop stored messages
  const applies = host()[kind].find(fields.text('name'))?.applyTo === 'all'
  const isIdle = kind === 'operatorPolicies' && !value.has('apply-to') && !applies
  if (isIdle) warn('it has no apply-to, so it matches no queue, as in RabbitMQ')
  const policy = { ...readPolicy(fields.text('name'), value), ...(isIdle && { applyTo: 'exchanges' }) }
  const entries = Object.entries(policy.definition)
  const known = entries.filter(([key]) => SETTINGS.has(key))
  const unknown = Object.keys(policy.definition).filter((key) => !SETTINGS.has(key) && !key.startsWith('ha-'))
  // a policy without known keys must still hide those of lower priority, which could drop messages
  const definition =
    known.length === 0 && entries.length > 0 ? { 'queue-version': 2 } : Object.fromEntries(known)
  host()[kind].put({ ...policy, definition })
  const inert = inertSettings(policy.definition).filter((key) => !unknown.includes(key))
  if (inert.length > 0) warn(`no effect: ${inert.join(', ')}`)
  if (unknown.length > 0) throw unsupported(`it was taken without ${unknown.join(', ')}: such keys`)
}

function takeExchange(item: Item): void {
  const { fields, host } = item
  const [{ exchanges }, name] = [host(), fields.text('name')]
  const exchange = readExchange(name, fields, true)
  // RabbitMQ exports its own exchanges for logs and events. A binding to a missing one is still reported
  if (name.startsWith('amq.rabbitmq.')) return
  if (!isBuiltIn(name) || !exchanges.find(name)) exchanges.declare(exchange)
  warnOfTies(item, 'exchange', name)
}

function takeQueue(item: Item): void {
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

/** A file does not say which of two policies with the same priority RabbitMQ has chosen. */
function warnOfTies({ host, warn }: Item, target: PolicyTarget, name: string): void {
  for (const policies of [host().policies, host().operatorPolicies]) {
    const [first, second] = policies.tied(target, name)
    const hasEffect = (each = ''): boolean =>
      target !== 'exchange' || policies.find(each)?.definition['alternate-exchange'] !== undefined
    if (second && (hasEffect(first) || hasEffect(second)))
      warn(
        `the policy ${first} applies here, but RabbitMQ may have chosen ${second}, which has the same priority`,
      )
  }
}

/** Undefined for a binding that is left out. */
function bindingIn(fields: JsonFields): Binding | undefined {
  const [source, destination] = [fields.text('source'), fields.text('destination')]
  const kind = fields.word('destination_type', ['queue', 'exchange'])
  const binding = readBinding({ source, kind, destination }, fields)
  const isImplicit = source === '' && binding.key === destination
  return kind === 'queue' && (isImplicit || destination.startsWith('amq.')) ? undefined : binding
}

function takeBinding({ actor, fields, host }: Item): boolean | Promise<boolean> {
  const binding = bindingIn(fields)
  if (!binding) return false
  const add = (): boolean => host().bindings.add(binding, actor)
  return host().bindings.prepare(binding)?.then(add) ?? add()
}

function newPermissionBytes({ accounts, fields }: Preview, kind: 'permissions' | 'topicPermissions'): number {
  const { exchange, vhost } = fields.whole
  const stored: readonly { readonly vhost: string; readonly exchange?: string }[] =
    accounts.tables.users.get(fields.text('user'))?.grants?.[kind] ?? []
  return stored.some((each) => each.vhost === vhost && each.exchange === exchange)
    ? 0
    : permissionBytesOf(fields.whole)
}

function newPolicyBytes(
  { fields, host }: Preview,
  kind: 'policies' | 'operatorPolicies',
  value: JsonFields,
): number {
  const name = fields.text('name')
  return host?.[kind].find(name) ? 0 : policyBytesOf(readPolicy(name, value))
}

function newExchangeBytes({ fields, host }: Preview): number {
  const name = fields.text('name')
  return isBuiltIn(name) || host?.exchanges.find(name) ? 0 : exchangeBytesOf(readExchange(name, fields))
}

function newQueueBytes({ fields, host }: Preview): number {
  const name = fields.text('name')
  if (isBuiltIn(name) || host?.queues.find(name)) return 0
  return queueBytesOf(name, { details: storedText(completed(readQueue(name, fields), 'classic').arguments) })
}

function newBindingBytes({ fields, host }: Preview): number {
  const binding = bindingIn(fields)
  return !binding || host?.bindings.has(binding)
    ? 0
    : bindingBytesOf(binding.key, storedText(binding.arguments))
}

/** Whether the broker creates this exchange itself. */
export function isBuiltIn(name: string): boolean {
  return name === '' || name.startsWith('amq.')
}

function limitsAt(fields: JsonFields, name: string): Record<string, number> {
  return Object.fromEntries(
    Object.entries(unwatchedAt(fields, name).whole).map(([key, value]) => [key, readInteger(value, key)]),
  )
}

function unsupported(what: string): MqError {
  return new MqError('notSupported', `${what} are not supported`)
}
