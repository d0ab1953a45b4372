import { deletion } from '../../../../admin/deletion.ts'
import { flag, required, text, textOr } from '../../../../admin/option.ts'
import { record, type Verb, verb } from '../../../../admin/verb.ts'
import { amqpCalls } from '../calls.ts'
import { messageOptions, publish } from './publishing.ts'
import { tableOption } from './table-option.ts'
import { askHosts, needs, vhostOptions } from './vhost-calls.ts'
import { createItem, deleteItem } from './vhost-changes.ts'
import { listOptions, pageTable, rowOf } from './vhost-rows.ts'

const exchange = required('exchange', 'name of the exchange')
const exchangeVerbDefaults = { needs, positional: ['exchange'] } as const

const list = verb('exchange', 'list', {
  about: 'list the exchanges of a virtual host',
  empty: 'No exchanges were found.',
  needs,
  options: { ...listOptions, ...vhostOptions },
  api: { changes: false, rows: 'Exchange', record: 'ListSize' },
  mcp: { about: 'AMQP exchanges with their types.', paging: 'own' },
  run: async (context, input) =>
    pageTable(await askHosts(context, amqpCalls.TERN_LIST_EXCHANGES, input), input, {
      shown: [
        'exchange',
        'type',
        'isDurable',
        'isInternal',
        'inPerSecond',
        'unroutable',
        'unroutablePerSecond',
        'policy',
        'arguments',
      ],
      spare: ['isInternal', 'isDurable', 'unroutablePerSecond', 'inPerSecond', 'policy'],
    }),
})

const show = verb('exchange', 'show', {
  about: 'show the type, arguments and policy of an exchange',
  ...exchangeVerbDefaults,
  options: { exchange, ...vhostOptions },
  api: { changes: false, record: 'Exchange' },
  run: async (context, input) => record(rowOf(await askHosts(context, amqpCalls.TERN_GET_EXCHANGE, input))),
})

const send = verb('exchange', 'send', {
  about: 'send a message to an exchange',
  needs,
  positional: ['exchange', 'body'],
  options: { exchange, routingKey: text('key', 'routing key (default: empty)'), ...messageOptions },
  api: { changes: true, record: 'PublishedMessage' },
  mcp: { about: 'Sends one message to an AMQP exchange.', onlyAdds: true },
  run: (context, { routingKey = '', ...input }) => publish(context, { ...input, routingKey }),
})

const create = verb('exchange', 'create', {
  about: 'create a durable exchange',
  ...exchangeVerbDefaults,
  options: {
    exchange,
    type: textOr('direct', 'type', 'direct, fanout, topic, headers, x-consistent-hash or x-delayed-message'),
    autoDelete: flag('delete it with its last binding'),
    internal: flag('accept messages only from other exchanges'),
    arguments: tableOption('arguments such as alternate-exchange=unrouted'),
    ...vhostOptions,
  },
  api: { changes: true, record: 'CreatedItem' },
  mcp: { about: 'Creates a durable AMQP exchange.', onlyAdds: true },
  run: (context, input) =>
    createItem(context, amqpCalls.TERN_CREATE_EXCHANGE, input, `Exchange ${input.exchange}`),
})

const remove = deletion('exchange', 'delete', {
  about: 'delete an exchange with its bindings',
  ...exchangeVerbDefaults,
  options: { exchange, ifUnused: flag('fail if it is the source of a binding'), ...vhostOptions },
  destroys: (input) => input.exchange,
  effect: (input) =>
    `This deletes exchange ${input.exchange} in virtual host ${input.vhost} with its bindings.`,
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes an AMQP exchange with its bindings.' },
  run: (context, input) =>
    deleteItem(context, amqpCalls.TERN_DELETE_EXCHANGE, input, `Exchange ${input.exchange}`),
})

export const exchangeVerbs: readonly Verb[] = [list, show, send, create, remove]
