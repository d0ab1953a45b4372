import { deletion } from '../../../../admin/deletion.ts'
import { bodyCells } from '../../../../admin/messages/content-cells.ts'
import { DecodedRows } from '../../../../admin/messages/decoded-rows.ts'
import { flag, type InputOf, oneOf, optionalOneOf, required } from '../../../../admin/option.ts'
import { countText, timeCells } from '../../../../admin/output/rows.ts'
import { unlessRefused } from '../../../../admin/reports/reporting-cluster.ts'
import { done, record, type Verb, type VerbContext, verb } from '../../../../admin/verb.ts'
import {
  BROWSED_BYTES_MAX,
  type BrowsedMessage,
  DEFAULT_EXCHANGE,
  type JsonTable,
  QUEUE_ORDERS,
  type QueueFigures,
  type VhostPage,
} from '../../model/types/vhost-reports.ts'
import { amqpCalls } from '../calls.ts'
import { messageOptions, publish } from './publishing.ts'
import { moveOptions, moveQueue, targetOf } from './queue-move.ts'
import { tableOption } from './table-option.ts'
import { askHosts, hostsAddress, needs, vhostOptions } from './vhost-calls.ts'
import { createItem, deleteItem, requestDeletion } from './vhost-changes.ts'
import { bodyBytes, listOptions, pageOptions, pageTable, rowOf } from './vhost-rows.ts'

const queue = required('queue', 'name of the queue')
const queueVerbDefaults = { needs, positional: ['queue'] } as const

type QueueInput = InputOf<typeof vhostOptions> & { readonly queue: string }

const list = verb('queue', 'list', {
  about: 'list the queues of a virtual host with their messages and consumers',
  empty: 'No queues were found.',
  needs,
  options: {
    sort: oneOf('name', QUEUE_ORDERS, 'order of the rows. Large figures come first'),
    ...listOptions,
    ...vhostOptions,
  },
  api: { changes: false, rows: 'Queue', record: 'ListSize' },
  mcp: {
    about:
      'AMQP queues with their ready and unacknowledged messages, consumers and arguments. Sort by ready to find backlogs.',
    paging: 'own',
  },
  run: async (context, input) =>
    pageTable(await askHosts(context, amqpCalls.TERN_LIST_QUEUES, input), input, {
      shown: ['queue', 'type', 'ready', 'unacked', 'bytes', 'consumers', 'policy'],
      spare: ['policy', 'bytes', 'type'],
    }),
})

const show = verb('queue', 'show', {
  about: 'show the figures, arguments and policies of a queue',
  ...queueVerbDefaults,
  options: { queue, ...vhostOptions },
  api: { changes: false, record: 'QueueDetails' },
  run: async (context, input) => record(rowOf(await askHosts(context, amqpCalls.TERN_GET_QUEUE, input))),
})

const consumers = verb('queue', 'consumers', {
  about: 'list the consumers of a queue',
  empty: 'No consumers were found.',
  ...queueVerbDefaults,
  options: { queue, ...pageOptions, ...vhostOptions },
  api: { changes: false, rows: 'QueueConsumer', record: 'ListSize' },
  mcp: { about: 'The consumers of one AMQP queue.', paging: 'own' },
  run: async (context, input) =>
    pageTable(await askHosts(context, amqpCalls.TERN_LIST_QUEUE_CONSUMERS, input), input, {
      shown: [
        'consumer',
        'client',
        'address',
        'user',
        'channel',
        'prefetch',
        'unacked',
        'stalledSeconds',
        'needsAck',
        'isActive',
      ],
      spare: ['channel', 'needsAck', 'address', 'user', 'consumer'],
    }),
})

const browse = verb('queue', 'browse', {
  about: 'show the ready messages of a queue without consuming them',
  empty: 'The queue has no ready messages.',
  ...queueVerbDefaults,
  options: {
    queue,
    ...pageOptions,
    max: { ...pageOptions.max, fallback: 20 },
    bodyBytes,
    ...vhostOptions,
  },
  api: { changes: false, rows: 'QueuedMessage', record: 'ListSize' },
  mcp: { about: 'The ready messages of one AMQP queue. It consumes nothing.', paging: 'own' },
  async run(context, input) {
    const broker = await hostsAddress(context, input)
    const items: JsonTable[] = []
    const decoded = new DecodedRows(context)
    let [total, bytes] = [Number.POSITIVE_INFINITY, 0]
    // Request several pages, because large messages fill a page early, even if their bodies are truncated.
    while (items.length < Math.min(input.max, total - input.skip) && bytes < BROWSED_BYTES_MAX) {
      const rest = { ...input, broker, skip: input.skip + items.length, max: input.max - items.length }
      const page = await askHosts<VhostPage<BrowsedMessage>>(context, amqpCalls.TERN_BROWSE_QUEUE, rest)
      total = page.total
      if (page.items.length === 0) break
      bytes += JSON.stringify(page).length
      for (const { bodyBase64, storedMs, ...message } of page.items) {
        const body = Buffer.from(bodyBase64, 'base64')
        const isCut = message.bodyBytes > body.length
        items.push({
          position: input.skip + items.length + 1,
          ...timeCells('stored', storedMs, context.clock),
          ...bodyCells(body, input.bodyBytes),
          ...message,
          ...(await decoded.ofQueue(isCut ? { cut: body } : { whole: body }, input)),
        })
      }
    }
    return pageTable({ items, total }, input, {
      shown: ['position', 'stored', 'exchange', 'routingKey', 'isRedelivered', 'body'],
      spare: ['isRedelivered', 'exchange', 'routingKey'],
    })
  },
})

const send = verb('queue', 'send', {
  about: 'send a message to a queue',
  needs,
  positional: ['queue', 'body'],
  options: { queue, ...messageOptions },
  api: { changes: true, record: 'PublishedMessage' },
  mcp: { about: 'Sends one message to an AMQP queue.', onlyAdds: true },
  run: (context, input) =>
    publish(context, { ...input, exchange: DEFAULT_EXCHANGE, routingKey: input.queue }),
})

const create = verb('queue', 'create', {
  about: 'create a durable queue',
  ...queueVerbDefaults,
  options: {
    queue,
    type: optionalOneOf(
      ['classic', 'quorum', 'stream'],
      'type of the queue (default: that of the virtual host)',
    ),
    autoDelete: flag('delete it when its last consumer leaves'),
    arguments: tableOption('arguments such as x-message-ttl=60000'),
    ...vhostOptions,
  },
  api: { changes: true, record: 'CreatedItem' },
  mcp: { about: 'Creates a durable AMQP queue.', onlyAdds: true },
  run: (context, input) => createItem(context, amqpCalls.TERN_CREATE_QUEUE, input, `Queue ${input.queue}`),
})

const move = verb('queue', 'move', {
  about: 'move the ready messages of a queue to another queue, an exchange or a topic',
  ...queueVerbDefaults,
  options: moveOptions,
  ...confirmationOf<InputOf<typeof moveOptions>>(
    (name, input) =>
      `This moves ${input.max ? `up to ${input.max}` : 'the'} ready messages of ${name} into ${targetOf(input)}.`,
  ),
  api: { changes: true, record: 'MovedMessages' },
  mcp: { about: 'Moves the ready messages of an AMQP queue to a queue, an exchange or a topic.' },
  run: moveQueue,
})

const purge = deletion('queue', 'purge', {
  about: 'delete the ready messages of a queue',
  ...queueVerbDefaults,
  options: { queue, ...vhostOptions },
  ...confirmationOf((name) => `This deletes the ready messages of ${name}.`),
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes the ready messages of an AMQP queue. This cannot be undone.' },
  async run(context, input) {
    const messages =
      (await requestDeletion(context, amqpCalls.TERN_PURGE_QUEUE, input, `Queue ${input.queue}`)) ?? 0
    return done(`Deleted ${countText(messages, 'message')} of queue ${input.queue}.`, { messages })
  },
})

const remove = deletion('queue', 'delete', {
  about: 'delete a queue with its messages and bindings',
  ...queueVerbDefaults,
  options: {
    queue,
    ifEmpty: flag('fail if it has ready messages'),
    ifUnused: flag('fail if it has consumers'),
    ...vhostOptions,
  },
  ...confirmationOf((name) => `This deletes ${name} with its messages and bindings.`),
  api: { changes: true, record: 'DeletedItem' },
  mcp: { about: 'Deletes an AMQP queue with its messages. This cannot be undone.' },
  run: (context, input) => deleteItem(context, amqpCalls.TERN_DELETE_QUEUE, input, `Queue ${input.queue}`),
})

export const queueVerbs: readonly Verb[] = [list, show, consumers, browse, send, create, move, purge, remove]

interface Confirmation<Input> {
  destroys(input: Input): string
  effect(input: Input): string
  question(context: VerbContext, input: Input): Promise<string>
}

function confirmationOf<Input extends QueueInput = QueueInput>(
  sentence: (name: string, input: Input) => string,
): Confirmation<Input> {
  const effect = (input: Input): string =>
    sentence(`queue ${input.queue} in virtual host ${input.vhost}`, input)
  return {
    destroys: (input) => input.queue,
    effect,
    async question(context, input) {
      const found = await unlessRefused(askHosts<QueueFigures>(context, amqpCalls.TERN_GET_QUEUE, input))
      if (!found) return effect(input)
      return `${effect(input)} Ready: ${found.ready}. Unacknowledged: ${found.unacked}. Consumers: ${found.consumers}.`
    },
  }
}
