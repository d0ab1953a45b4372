import { MqError } from '../../../../base/errors.ts'
import { endpointText } from '../../../../base/written/address.ts'
import { rateOf } from '../../../../broker/admin/reports/report-page.ts'
import { trendRangeOf, trendsOf } from '../../../../broker/admin/reports/trends.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { consumersOf } from '../../model/listing.ts'
import { amountsOf } from '../../model/queue-census.ts'
import { OPERATOR } from '../../model/types/clients.ts'
import { QUEUE_ORDERS } from '../../model/types/host-reports.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import { countOf, nameOf, queueTypeOf, tableOf, wordOf } from './host-fields.ts'
import { hostPage } from './host-page.ts'
import type { HostOperations } from './visit.ts'

type Name =
  | 'TERN_LIST_QUEUES'
  | 'TERN_GET_QUEUE_TREND'
  | 'TERN_LIST_QUEUE_CONSUMERS'
  | `TERN_${'GET' | 'CREATE' | 'DELETE' | 'PURGE' | 'MOVE'}_QUEUE`

export const queueOperations: HostOperations<Name> = {
  TERN_LIST_QUEUES(request, visit) {
    const { host, permit } = visit.enter()
    const sort = wordOf(request, 'sort', QUEUE_ORDERS) ?? 'name'
    return hostPage(visit.broker, request, {
      items: host.queues.all(),
      nameOf: ({ name }) => name,
      figureOf: sort === 'name' ? undefined : (queue) => amountsOf(host.queues.statusOf(queue))[sort],
      isVisible: ({ name }) => permit.sees(name),
      rowOf: (queue) => rowOf(host, queue),
    })
  },

  TERN_GET_QUEUE(request, visit) {
    const [{ host, permit }, name] = [visit.enter(), nameOf(request, 'queue')]
    permit.toInspect('queue', name)
    const queue = host.queues.get(name, OPERATOR)
    const { deliver, publish } = visit.amqp.hosts.rates.of(queue)
    const rates = { inPerSecond: rateOf(publish), outPerSecond: rateOf(deliver) }
    return { ...rowOf(host, queue), settings: host.queues.settingsOf(queue), ...rates }
  },

  TERN_GET_QUEUE_TREND(request, visit) {
    const [vhost, name] = [request.text('vhost'), request.optionalText('queue') ?? '']
    // a follower has not loaded the queues, so it cannot enter
    if (!visit.sees(vhost, name)) visit.enter().permit.toInspect('queue', name)
    return trendsOf(visit.broker).read({ kind: 'queue', vhost, name }, trendRangeOf(request))
  },

  TERN_LIST_QUEUE_CONSUMERS(request, visit) {
    const [{ host, permit }, name] = [visit.enter(), nameOf(request, 'queue')]
    permit.toInspect('queue', name)
    const queue = host.queues.get(name, OPERATOR)
    const { isAdministrator, login } = visit
    const seesOthers = isAdministrator || login.hasTag('monitoring')
    return hostPage(visit.broker, request, {
      items: consumersOf(host.connections),
      nameOf: ({ consumer }) => consumer.tag,
      isVisible: ({ connection, consumer }) =>
        consumer.queue === queue.name && (seesOthers || connection.user === login.name),
      rowOf: ({
        channel,
        connection: { remote, user },
        consumer: { isActive, isExclusive, needsAck, prefetch, tag },
      }) => ({
        ...{ consumer: tag, address: endpointText(remote), user, channel: channel.number },
        ...{ prefetch, needsAck, isExclusive, isActive },
      }),
    })
  },

  TERN_CREATE_QUEUE(request, visit) {
    const [{ host, permit }, name] = [visit.enter(), nameOf(request, 'queue')]
    const type = queueTypeOf(request, 'type')
    const declared = { ...tableOf(request, 'arguments'), ...(type && { 'x-queue-type': type }) }
    permit.toDeclare('queue', name, declared)
    visit.requirePort()
    const [isNew, isAutoDelete] = [!host.queues.find(name), request.boolean('autoDelete')]
    host.queues.declare(
      { name, isDurable: true, isExclusive: false, isAutoDelete, arguments: declared },
      visit,
    )
    return { isNew }
  },

  TERN_DELETE_QUEUE(request, visit) {
    const [{ host, permit }, name] = [visit.enter(), nameOf(request, 'queue')]
    permit.require('configure', 'queue', name)
    const conditions = { ifEmpty: request.boolean('ifEmpty'), ifUnused: request.boolean('ifUnused') }
    const isMissing = !host.queues.find(name)
    return { isMissing, messages: host.queues.delete(name, visit.queueUser, conditions) }
  },

  TERN_MOVE_QUEUE(request, visit) {
    const [{ host, permit }, name, topic] = [visit.enter(), nameOf(request, 'queue'), request.text('topic')]
    permit.require('read', 'queue', name)
    visit.checkTopic(topic, 'Pub')
    const countMax = countOf(request, 'max')
    const { extension } = visit.amqp.hosts
    if (!extension) throw new MqError('notSupported', 'this broker cannot move messages to topics')
    return extension.mover.move(host.queues.get(name, visit.queueUser), topic, countMax)
  },

  TERN_PURGE_QUEUE(request, visit) {
    const [{ host, permit }, name] = [visit.enter(), nameOf(request, 'queue')]
    permit.require('read', 'queue', name)
    return host.queues.find(name)
      ? { messages: host.queues.purge(name, visit.queueUser) }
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
