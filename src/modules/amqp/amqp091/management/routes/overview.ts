import type { HttpResponse } from '../../../../../base/http-server.ts'
import { RELEASE } from '../../../../../base/release.ts'
import { rabbitNodeStatsOf } from '../../../../../broker/admin/reports/node-figures.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import { EXCHANGE_TYPES } from '../../../model/routing/exchange-types.ts'
import { isTable, type Table } from '../../../model/types/table.ts'
import type { ApiRequest } from './api-request.ts'
import { selectedConnections } from './connections.ts'
import { itemResponse, list } from './listing.ts'
import { queryOtherGroups } from './other-groups.ts'
import { foundOr404 } from './responses.ts'
import { type Route, route } from './route.ts'
import { backlogJson, backlogOf, messageStats } from './statistics.ts'

type Listener = {
  readonly node: string
  readonly protocol: string
  readonly ip_address: string
  readonly port: number
}

export const overviewRoutes: readonly Route[] = [
  route('GET overview', 'management', overview),
  route('GET cluster-name', 'management', (call) =>
    itemResponse(call, { name: call.broker.settings.brokerClusterName }),
  ),
  route('GET nodes', 'monitor', (call) => list(call, [nodeRow(call)])),
  route('GET nodes/:node', 'monitor', (call) =>
    itemResponse(call, foundOr404(call.name('node') === call.node && nodeRow(call))),
  ),
  route('GET nodes/:node/memory', 'monitor', (call) => {
    foundOr404(call.name('node') === call.node)
    return itemResponse(call, {
      memory: { strategy: 'rss', total: { rss: call.parts.server.usage.residentBytes() ?? null } },
    })
  }),
]

export function productJson({ parts }: ApiRequest): Table {
  const version = parts.server.config.properties().amqpVersion ?? ''
  return { rabbitmq_version: version, product_name: 'TernMQ', product_version: RELEASE.version }
}

export function listenersOf({ node, parts }: ApiRequest): Listener[] {
  return [...parts.server.endpoints()].map(([name, { host, port }]) => ({
    node,
    protocol: name === parts.access.protocol ? 'http' : name,
    ip_address: host,
    port,
  }))
}

async function overview(call: ApiRequest): Promise<HttpResponse> {
  const { broker, monitoredVhosts: hosts, node } = call
  const backlog = await backlogOf(broker, hosts)
  const [connections, product] = [[...selectedConnections(call)], productJson(call)]
  const own: Table = {
    ...product,
    management_version: product.rabbitmq_version ?? '',
    cluster_name: broker.settings.brokerClusterName,
    exchange_types: EXCHANGE_TYPES.map((name) => ({ name, enabled: true })),
    rates_mode: 'basic',
    disable_stats: false,
    queue_totals: backlogJson(backlog),
    object_totals: {
      connections: connections.length,
      channels: connections.reduce((sum, each) => sum + each.facts().channelCount, 0),
      consumers: backlog.consumers,
      exchanges: hosts.reduce((sum, { exchanges }) => sum + exchanges.count, 0),
      queues: hosts.reduce((sum, { queues }) => sum + queues.count, 0),
    },
    ...(call.hasRole('monitor') && {
      node,
      listeners: listenersOf(call),
      message_stats: totalStats(call),
    }),
  }
  return itemResponse(call, (await queryOtherGroups<Table>(call)).reduce(sumOf, own))
}

function totalStats({ broker }: ApiRequest): Table {
  const { queues } = broker
  const { vhosts } = broker.feature(amqpModel)
  const [{ traffic }, { totals }] = [vhosts, queues]
  return {
    ...messageStats(totals, vhosts.rates.total()),
    deliver: traffic.manualAckCounts(totals).pushed,
    deliver_no_ack: traffic.pushedWithoutAck,
    get: traffic.basicGetsWithAck,
    get_no_ack: traffic.basicGetsWithoutAck,
    get_empty: traffic.emptyGets,
    redeliver: totals.redelivered,
    confirm: traffic.confirmed,
    drop_unroutable: traffic.dropped,
    return_unroutable: traffic.returned,
  }
}

/** Adds another group's numbers to this group's overview. Non-numeric fields keep this group's values. */
function sumOf(own: Table, other: Table): Table {
  const fields = Object.entries(own).map(([name, value]) => {
    const added = other[name]
    if (typeof value === 'number' && typeof added === 'number') return [name, value + added]
    return [name, isTable(value) && isTable(added) ? sumOf(value, added) : value]
  })
  return Object.fromEntries(fields)
}

function nodeRow({ broker, node, parts }: ApiRequest): Table {
  return {
    name: node,
    type: 'disc',
    running: true,
    being_drained: false,
    partitions: [],
    ...rabbitNodeStatsOf(broker, parts.server.usage),
    mem_alarm: false,
    disk_free_alarm: broker.queues.refusal !== undefined,
  }
}
