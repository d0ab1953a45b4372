// Converts virtual hosts and their content to and from the JSON of RabbitMQ's API and definitions files.
import type { Broker } from '../../../../../broker/broker.ts'
import type { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import {
  type Binding,
  type ExchangeDefinition,
  type Policy,
  QUEUE_TYPES,
  type QueueDefinition,
  type VhostSettings,
} from '../../../model/types/definitions.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { objectAt, tableAt, tagsOf } from './json-input.ts'

/** Some releases of RabbitMQ write the text `undefined` for a missing queue type. */
const NO_TYPE: readonly unknown[] = [undefined, '', 'undefined']

/** As in RabbitMQ, an update resets these settings if it omits them. Flags and limits are kept. */
export const VHOST_SETTING_DEFAULTS: Partial<VhostSettings> = {
  description: '',
  tags: [],
  defaultQueueType: 'classic',
}

/** The field names for the default queue type. RabbitMQ 3.11.0 used the second one. */
const TYPE_FIELDS = ['default_queue_type', 'defaultqueuetype']

export function readVhostSettings(fields: JsonFields): Partial<VhostSettings> {
  const [type] = TYPE_FIELDS.filter((name) => !NO_TYPE.includes(fields.raw(name)))
  return {
    ...(fields.has('metadata') && readVhostSettings(objectAt(fields, 'metadata'))),
    ...(fields.has('description') && { description: fields.text('description') }),
    ...(fields.has('tags') && { tags: tagsOf(fields) }),
    ...(type && { defaultQueueType: fields.word(type, QUEUE_TYPES) }),
    ...(fields.has('tracing') && { isTraced: fields.flag('tracing') }),
    ...(fields.has('protected_from_deletion') && { isProtected: fields.flag('protected_from_deletion') }),
  }
}

/** Drops the flags that the feature level cannot store yet, so that the rest of a request works during an upgrade. */
export function storableSettings(
  { queues }: Broker,
  settings: Partial<VhostSettings>,
  warn: (what: string) => void,
): Partial<VhostSettings> {
  const { isProtected, isTraced, ...others } = settings
  if (isTraced) warn('tracing')
  if (queues.allowsNewRules) return settings
  if (isProtected) warn('protected_from_deletion before ternmq cluster upgrade')
  return others
}

export function vhostJson({
  name,
  settings: { defaultQueueType, description, isProtected, tags },
}: Pick<VirtualHost, 'name' | 'settings'>): Table {
  const metadata = { description, tags, default_queue_type: defaultQueueType }
  return {
    name,
    ...metadata,
    metadata: { ...metadata, ...(isProtected && { protected_from_deletion: true }) },
  }
}

/** @param isDurable the default for `durable`. As in RabbitMQ: true in definitions, false for a PUT */
export function readQueue(name: string, fields: JsonFields, isDurable = false): QueueDefinition {
  const { 'x-queue-type': given, ...others } = tableAt(fields, 'arguments')
  const type = [given, fields.optionalText('type')].find((each) => !NO_TYPE.includes(each))
  return {
    name,
    ...readLifetime(fields, isDurable),
    isExclusive: false,
    arguments: type ? { ...others, 'x-queue-type': type } : others,
  }
}

export function queueJson(queue: QueueDefinition & { readonly type: string }): Table {
  return { ...declaredJson(queue), arguments: { ...queue.arguments, 'x-queue-type': queue.type } }
}

/** @param isDurable the default for `durable`, as in `readQueue` */
export function readExchange(name: string, fields: JsonFields, isDurable = false): ExchangeDefinition {
  const [type, isInternal] = [fields.text('type', 'direct'), fields.flag('internal', false)]
  return {
    name,
    type,
    ...readLifetime(fields, isDurable),
    isInternal,
    arguments: tableAt(fields, 'arguments'),
  }
}

export function exchangeJson(exchange: ExchangeDefinition): Table {
  return { ...declaredJson(exchange), internal: exchange.isInternal, arguments: exchange.arguments }
}

export type BindingEnds = Pick<Binding, 'destination' | 'kind' | 'source'>

export function readBinding(ends: BindingEnds, fields: JsonFields): Binding {
  return { ...ends, key: fields.text('routing_key', ''), arguments: tableAt(fields, 'arguments') }
}

export function bindingJson({ arguments: table, destination, key, kind, source }: Binding): Table {
  return { source, destination, destination_type: kind, routing_key: key, arguments: table }
}

export function readPolicy(name: string, fields: JsonFields): Policy {
  return {
    name,
    pattern: fields.text('pattern'),
    applyTo: fields.text('apply-to', '') || 'all',
    priority: fields.number('priority', 0),
    definition: tableAt(fields, 'definition'),
  }
}

/** Converts a policy to RabbitMQ's JSON, without its name. */
export function policyJson({ applyTo, definition, pattern, priority }: Policy): Table {
  return { pattern, 'apply-to': applyTo, definition, priority }
}

function readLifetime(
  fields: JsonFields,
  isDurable: boolean,
): Pick<QueueDefinition, 'isAutoDelete' | 'isDurable'> {
  return { isDurable: fields.flag('durable', isDurable), isAutoDelete: fields.flag('auto_delete', false) }
}

function declaredJson({
  isAutoDelete,
  isDurable,
  name,
  type,
}: Omit<ExchangeDefinition, 'isInternal'>): Table {
  return { name, type, durable: isDurable, auto_delete: isAutoDelete }
}
