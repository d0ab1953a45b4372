import type { Queue } from '../../../../../broker/queues/model/queue.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { OPERATOR } from '../../../model/types/clients.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { queueJson, readQueue } from '../items/topology-json.ts'
import type { ApiRequest } from './api-request.ts'
import { consumerRows } from './connections.ts'
import { itemResponse, listInVhosts } from './listing.ts'
import { createdResponse, foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'
import { backlogJson, messageStats } from './statistics.ts'

const HEAD_TIMESTAMP_FIELD = 'head_message_timestamp'

/** Limits how many queues' first messages one request reads for their timestamps, as each can be a disk read. */
const HEAD_READ_LIMITS = { count: 1000, bytes: 16 * 1024 * 1024 }

export const queueRoutes: readonly Route[] = [
  ...['GET queues/detailed', 'GET queues/:vhost?'].map((line) =>
    route(line, 'management', (call) =>
      listInVhosts(
        call,
        ({ queues }) => queues.all(),
        (host, queue) => rowOf(call, host, queue),
        headReader(call),
      ),
    ),
  ),
  route('GET queues/:vhost/:queue', 'management', async (call) => {
    const queue = queueOf(call)
    const row = { ...rowOf(call, call.host, queue), ...(await headReader(call)?.(call.host, queue)) }
    return itemResponse(call, {
      ...row,
      consumer_details: row.consumers === 0 ? [] : await consumerRows(call),
    })
  }),
  route('PUT queues/:vhost/:queue', 'management', (call) => {
    const queue = readQueue(call.name('queue'), call.fields())
    const isNew = !call.host.queues.find(queue.name)
    call.permit.checkDeclare('queue', queue.name, queue.arguments)
    call.host.queues.declare(queue, call)
    return createdResponse(isNew)
  }),
  route('DELETE queues/:vhost/:queue', 'management', (call) => {
    const { name } = queueOf(call)
    call.permit.require('delete', 'queue', name)
    const actor = call.hasRole('administrator') ? OPERATOR : call
    call.details = `messages=${call.host.queues.delete(name, actor, { ifEmpty: call.flag('if-empty'), ifUnused: call.flag('if-unused') })}`
    return NO_CONTENT
  }),
  route('DELETE queues/:vhost/:queue/contents', 'management', (call) => {
    const { name } = queueOf(call)
    call.permit.require('read', 'queue', name)
    call.details = `messages=${call.host.queues.purge(name, call)}`
    return NO_CONTENT
  }),
]

export function queueOf(call: ApiRequest): Queue {
  return foundOr404(call.host.queues.find(call.name('queue')))
}

/** Returns a function that reads the timestamp of a classic queue's first message, within `HEAD_READ_LIMITS`. */
function headReader(
  call: ApiRequest,
): ((host: VirtualHost, queue: Queue) => Promise<Table> | undefined) | undefined {
  if (call.flag('disable_stats') || call.query.get('columns')?.includes(HEAD_TIMESTAMP_FIELD) === false)
    return undefined
  const { queues: engine } = call.broker
  const { vhosts } = call.broker.feature(amqpModel)
  const left = { ...HEAD_READ_LIMITS }
  const read = async (queue: Queue): Promise<Table> => {
    const [{ message } = {}] = await engine.browse(queue, { skip: 0, countMax: 1, bytesMax: 1 })
    left.bytes -= message?.bodyBytes ?? 0
    return {
      [HEAD_TIMESTAMP_FIELD]:
        (message && vhosts.formats.of(message.format).propertiesOf(message).timestamp) ?? null,
    }
  }
  return ({ queues }, queue) => {
    const hasHead = queues.typeOf(queue) === 'classic' && !queue.isDeleted && queues.statusOf(queue).ready > 0
    return hasHead && left.bytes > 0 && engine.isServing && left.count-- > 0 ? read(queue) : undefined
  }
}

function rowOf({ broker, node }: ApiRequest, { name, queues }: VirtualHost, queue: Queue): Table {
  const [declared, status, applied] = [
    queues.definitionOf(queue),
    queues.statusOf(queue),
    queues.policiesOf(queue),
  ]
  const { returnsMax } = queues.rulesOf(queue)
  return {
    vhost: name,
    ...queueJson(declared),
    exclusive: declared.isExclusive,
    node,
    state: 'running',
    policy: applied.policy ?? null,
    operator_policy: applied.operatorPolicy ?? null,
    effective_policy_definition: applied.definition,
    ...(declared.type === 'quorum' && {
      delivery_limit: Number.isFinite(returnsMax) ? returnsMax : 'unlimited',
      messages_dlx: status.deadLettersHeld,
    }),
    consumers: status.consumers,
    ...backlogJson(status),
    message_bytes: status.readyBytes + status.unackedBytes,
    message_bytes_ready: status.readyBytes,
    message_bytes_unacknowledged: status.unackedBytes,
    message_stats: messageStats(status, broker.feature(amqpModel).vhosts.rates.of(queue)),
  }
}
