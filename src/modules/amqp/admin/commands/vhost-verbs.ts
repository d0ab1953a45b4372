import { deletion } from '../../../../admin/deletion.ts'
import { optionalOneOf, required, text } from '../../../../admin/option.ts'
import { type Verb, verb } from '../../../../admin/verb.ts'
import { amqpCalls } from '../calls.ts'
import { brokerOptions, needs } from './vhost-calls.ts'
import { createItem, deleteItem } from './vhost-changes.ts'
import { listVhosts } from './vhost-list.ts'
import { chooseRequestTarget } from './vhost-request-target.ts'
import { listOptions, pageTable } from './vhost-rows.ts'

const vhost = required('vhost', 'name of the virtual host')

const list = verb('vhost', 'list', {
  about: 'list the virtual hosts',
  empty: 'No virtual hosts were found.',
  needs,
  options: {
    ...listOptions,
    ...brokerOptions,
    broker: text('broker', 'only the hosts of this broker, by name or host:port'),
  },
  api: { changes: false, rows: 'VirtualHost', record: 'ListSize' },
  mcp: {
    about: 'The virtual hosts, which contain the queues and exchanges of AMQP (RabbitMQ) clients.',
    paging: 'own',
  },
  run: async (context, input) =>
    pageTable(await listVhosts(context, input), input, {
      shown: [
        'vhost',
        'queues',
        'exchanges',
        'bindings',
        'connections',
        'queueType',
        'broker',
        'description',
      ],
      spare: ['description', 'queueType', 'bindings', 'exchanges'],
    }),
})

const create = verb('vhost', 'create', {
  about: 'create a virtual host, or change its settings',
  needs,
  positional: ['vhost'],
  options: {
    vhost,
    description: text('text', 'what it is for'),
    queueType: optionalOneOf(
      ['classic', 'quorum', 'stream'],
      'type of the queues that are declared without one',
    ),
    ...brokerOptions,
    broker: text(
      'broker',
      'its broker group (default: the first one that serves AMQP). A host without queues and sessions moves there',
    ),
  },
  api: { changes: true, record: 'CreatedItem' },
  mcp: { about: 'Creates a virtual host, or changes its settings.' },
  async run(context, input) {
    const place = await chooseRequestTarget(context, input, true)
    const title = `Virtual host ${input.vhost}${place.group ? ` on ${place.group}` : ''}`
    const existing = place.group
      ? `Virtual host ${input.vhost} is now on ${place.group}, with these settings.`
      : undefined
    return createItem(context, amqpCalls.TERN_CREATE_VHOST, { ...input, ...place }, title, existing)
  },
})

const remove = deletion('vhost', 'delete', {
  about: 'delete a virtual host with all that it contains',
  needs,
  positional: ['vhost'],
  options: { vhost, ...brokerOptions },
  destroys: (input) => input.vhost,
  effect: (input) =>
    `This deletes virtual host ${input.vhost} with its queues, messages, exchanges, policies and permissions, and closes its connections.`,
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes a virtual host with all its queues. This cannot be undone.' },
  run: async (context, input) =>
    deleteItem(
      context,
      amqpCalls.TERN_DELETE_VHOST,
      { ...input, ...(await chooseRequestTarget(context, input, false)) },
      `Virtual host ${input.vhost}`,
    ),
})

export const vhostVerbs: readonly Verb[] = [list, create, remove]
