import { MqError } from '../../../../base/errors.ts'
import { endpointText } from '../../../../base/written/address.ts'
import { roundedRate } from '../../../../broker/admin/reports/report-page.ts'
import { trendRangeOf, trendsOf } from '../../../../broker/admin/reports/trends.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { clientNameOf, consumersOf } from '../../model/listing.ts'
import { amountsOf } from '../../model/queue-census.ts'
import { OPERATOR } from '../../model/types/clients.ts'
import { QUEUE_ORDERS } from '../../model/types/vhost-reports.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { VhostOperations } from './admin-request.ts'
import { nameOf, queueTypeOf, readCount, readEnumField, tableOf } from './vhost-fields.ts'
import { requestedPage } from './vhost-page.ts'

type RequestName =
  | 'TERN_LIST_QUEUES'
  | 'TERN_GET_QUEUE_TREND'
  | 'TERN_LIST_QUEUE_CONSUMERS'
  | `TERN_${'GET' | 'CREATE' | 'DELETE' | 'PURGE' | 'MOVE'}_QUEUE`

export const queueOperations: VhostOperations<RequestName> = {
  TERN_LIST_QUEUES(request, adminRequest) {
    const { host, permit } = adminRequest.openVhost()
    const sort = readEnumField(request, 'sort', QUEUE_ORDERS) ?? 'name'
    return requestedPage(adminRequest.broker, request, {
      items: host.queues.all(),
      nameOf: ({ name }) => name,
      figureOf: sort === 'name' ? undefined : (queue) => amountsOf(host.queues.statusOf(queue))[sort],
      isVisible: ({ name }) => permit.sees('queue', name),
      rowOf: (queue) => rowOf(host, queue),
    })
  },

  TERN_GET_QUEUE(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
    permit.checkInspect('queue', name)
    const queue = host.queues.get(name, OPERATOR)
    const { deliver, publish } = adminRequest.amqp.vhosts.rates.of(queue)
    const rates = { inPerSecond: roundedRate(publish), outPerSecond: roundedRate(deliver) }
    return { ...rowOf(host, queue), settings: host.queues.settingsOf(queue), ...rates }
  },

  TERN_GET_QUEUE_TREND(request, adminRequest) {
    const [vhost, name] = [request.text('vhost'), request.optionalText('queue') ?? '']
    // Try `sees` first, because `openVhost` fails on a follower, which has not loaded the queues.
    if (!adminRequest.sees({ kind: 'queue', vhost, name }))
      adminRequest.openVhost().permit.checkInspect('queue', name)
    return trendsOf(adminRequest.broker).read({ kind: 'queue', vhost, name }, trendRangeOf(request))
  },

  TERN_LIST_QUEUE_CONSUMERS(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
    permit.checkInspect('queue', name)
    const queue = host.queues.get(name, OPERATOR)
    const { isAdministrator, login } = adminRequest
    const seesOthers = isAdministrator || login.hasTag('monitoring')
    return requestedPage(adminRequest.broker, request, {
      items: consumersOf(host.connections),
      nameOf: ({ consumer }) => consumer.tag,
      isVisible: ({ connection, consumer }) =>
        consumer.queue === queue.name && (seesOthers || connection.user === login.name),
      rowOf: ({
        channel,
        connection,
        consumer: { isActive, isExclusive, needsAck, prefetch, tag, unacked },
      }) => ({
        ...{ consumer: tag, client: clientNameOf(connection), channel: channel.number },
        ...{ address: endpointText(connection.remote), user: connection.user },
        ...(unacked && { unacked: unacked.count, stalledSeconds: Math.floor(unacked.stalledMs / 1000) }),
        ...{ prefetch, needsAck, isExclusive, isActive },
      }),
    })
  },

  TERN_CREATE_QUEUE(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
    const type = queueTypeOf(request, 'type')
    const declared = { ...tableOf(request, 'arguments'), ...(type && { 'x-queue-type': type }) }
    permit.checkDeclare('queue', name, declared)
    adminRequest.requirePort()
    const [isNew, isAutoDelete] = [!host.queues.find(name), request.boolean('autoDelete')]
    host.queues.declare(
      { name, isDurable: true, isExclusive: false, isAutoDelete, arguments: declared },
      adminRequest,
    )
    return { isNew }
  },

  TERN_DELETE_QUEUE(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
    permit.require('delete', 'queue', name)
    const conditions = { ifEmpty: request.boolean('ifEmpty'), ifUnused: request.boolean('ifUnused') }
    const isMissing = !host.queues.find(name)
    return { isMissing, messages: host.queues.delete(name, adminRequest.queueUser, conditions) }
  },

  TERN_MOVE_QUEUE(request, adminRequest) {
    const [{ host, permit }, name, topic] = [
      adminRequest.openVhost(),
      nameOf(request, 'queue'),
      request.text('topic'),
    ]
    permit.require('read', 'queue', name)
    adminRequest.checkTopic(topic, 'Pub')
    const countMax = readCount(request, 'max')
    const { extension } = adminRequest.amqp.vhosts
    if (!extension) throw new MqError('notSupported', 'this broker cannot move messages to topics')
    return extension.mover.move(
      host.queues.get(name, adminRequest.queueUser),
      topic,
      countMax,
      permit.readable,
    )
  },

  TERN_PURGE_QUEUE(request, adminRequest) {
    const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
    permit.require('read', 'queue', name)
    return host.queues.find(name)
      ? { messages: host.queues.purge(name, adminRequest.queueUser) }
      : { isMissing: true }
  },
}

function rowOf({ name: vhost, queues }: VirtualHost, queue: Queue): object {
  const { name, type, ...definition } = queues.definitionOf(queue)
  const { operatorPolicy, policy } = queues.policiesOf(queue)
  return {
    vhost,
    queue: name,
    type,
    ...amountsOf(queues.statusOf(queue)),
    ...definition,
    policy,
    operatorPolicy,
  }
}
