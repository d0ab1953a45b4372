import type { BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import { deletion } from '../../../../admin/deletion.ts'
import { type InputOf, oneOf, optional, required, text } from '../../../../admin/option.ts'
import { type Verb, verb } from '../../../../admin/verb.ts'
import { amqpCalls } from '../calls.ts'
import { tableOption } from './table-option.ts'
import { askHosts, needs, vhostOptions } from './vhost-calls.ts'
import { createItem, deleteItem } from './vhost-changes.ts'
import { listOptions, pageTable } from './vhost-rows.ts'

const options = {
  exchange: required('exchange', 'the exchange from which messages come'),
  destination: required('name', 'the queue or exchange that gets them'),
  kind: oneOf('queue', ['queue', 'exchange'], 'kind of the destination'),
  routingKey: text('key', 'routing key or pattern (default: empty)'),
  arguments: tableOption('arguments such as x-match=all'),
  ...vhostOptions,
}

const bindingVerbDefaults = { needs, options, positional: ['exchange', 'destination'] } as const

const list = verb('binding', 'list', {
  about: 'list the bindings of a virtual host, an exchange or a queue',
  empty: 'No bindings were found.',
  needs,
  options: {
    exchange: optional(options.exchange),
    destination: optional(options.destination),
    kind: options.kind,
    ...listOptions,
    ...vhostOptions,
  },
  api: { changes: false, rows: 'Binding', record: 'ListSize' },
  mcp: { about: 'AMQP bindings: which routing keys lead from an exchange to a queue.', paging: 'own' },
  run: async (context, input) =>
    pageTable(await askHosts(context, amqpCalls.TERN_LIST_BINDINGS, input), input, {
      shown: ['exchange', 'routingKey', 'kind', 'destination', 'arguments'],
      spare: ['kind'],
    }),
})

const create = verb('binding', 'create', {
  about: 'bind a queue or an exchange to an exchange',
  ...bindingVerbDefaults,
  api: { changes: true, record: 'CreatedItem' },
  mcp: { about: 'Binds an AMQP queue or exchange to an exchange.', onlyAdds: true },
  run: (context, input) =>
    createItem(context, amqpCalls.TERN_CREATE_BINDING, requestFieldsOf(input), titleOf(input)),
})

const remove = deletion('binding', 'delete', {
  about: 'delete the binding with this key and these arguments',
  ...bindingVerbDefaults,
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes one AMQP binding.' },
  run: (context, input) =>
    deleteItem(context, amqpCalls.TERN_DELETE_BINDING, requestFieldsOf(input), titleOf(input)),
})

export const bindingVerbs: readonly Verb[] = [list, create, remove]

/** Sends the key as `bindingKey`, because the audit log shows that field but omits `routingKey`. */
function requestFieldsOf({ routingKey, ...input }: InputOf<typeof options>): BrokerChoice & Fields {
  return { ...input, bindingKey: routingKey }
}

function titleOf({ destination, exchange, kind, routingKey = '' }: InputOf<typeof options>): string {
  return `The binding "${routingKey}" from ${exchange} to ${kind} ${destination}`
}
