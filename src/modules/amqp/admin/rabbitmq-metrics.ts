import { counter, gauge, type Metric, type Sample, singleSample } from '../../../base/metric.ts'
import type { ProcessUsage } from '../../../base/process-usage.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { rabbitNodeNameOf, rabbitNodeStatsOf } from '../../../broker/admin/reports/node-figures.ts'
import type { Broker } from '../../../broker/broker.ts'
import { amqpModel } from '../model/amqp-model.ts'
import type { QueueReport } from '../model/types/vhost-reports.ts'
import { SIZE_CLASSES } from '../model/vhost-traffic.ts'

type Row = readonly [name: string, help: string, value: number | undefined]

/**
 * Collects the Prometheus metrics that RabbitMQ's dashboard "RabbitMQ-Overview" uses.
 * @param version the RabbitMQ version that AMQP clients see
 */
export async function metricsOfRabbitmq(
  broker: Broker,
  { queues, usage, version }: { queues: QueueReport; usage: ProcessUsage; version: string },
): Promise<Metric<undefined>[]> {
  const { traffic } = broker.feature(amqpModel).vhosts
  const [node, clients] = [rabbitNodeStatsOf(broker, usage), await countClients(broker)]
  const gauges: Row[] = [
    ['erlang_uptime_seconds', 'Time since the start of the process', node.uptime / 1000],
    ['process_resident_memory_bytes', 'Resident memory of the process', node.mem_used],
    ['resident_memory_limit_bytes', 'Memory that the process may use', node.mem_limit],
    ['disk_space_available_bytes', 'Free bytes of the disk', node.disk_free],
    ['disk_space_available_limit_bytes', 'Free bytes below which messages are refused', node.disk_free_limit],
    ['process_open_fds', 'Open files and sockets', node.fd_used],
    ['process_max_fds', 'Limit of open files and sockets', node.fd_total],
    [
      'alarms_free_disk_space_watermark',
      '1 while messages are refused',
      Number(queues.refusal !== undefined),
    ],
    ['connections', 'Connections to virtual hosts', clients.connections],
    ['channels', 'Channels of these connections', clients.channels],
    ['queues', 'Queues', queues.queueCount],
    ['queue_messages_ready', 'Messages that wait for a consumer', queues.ready],
    ['queue_messages_unacked', 'Messages that consumers have not acknowledged', queues.unacked],
    ['global_publishers', 'Channels that have published', clients.publishers],
    ['global_consumers', 'Consumers', queues.consumers],
  ]
  const counters: Row[] = [
    ['connections_opened_total', 'Opened connections', clients.opened],
    ['connections_closed_total', 'Closed connections', clients.opened - clients.connections],
    ['channels_opened_total', 'Opened channels', traffic.channelsOpened],
    ['channels_closed_total', 'Closed channels', traffic.channelsClosed],
    ['queues_declared_total', 'Declarations of queues', traffic.queuesDeclared],
    ['queues_created_total', 'Created queues', traffic.queuesCreated],
    ['queues_deleted_total', 'Deleted queues', traffic.queuesDeleted],
    ...messageRowsOf(broker),
  ]
  const { brokerClusterName, brokerName } = broker.settings
  const identity = {
    rabbitmq_node: rabbitNodeNameOf(brokerName),
    rabbitmq_cluster: brokerClusterName,
    rabbitmq_endpoint: 'aggregated',
  }
  const metricsOf = (kind: typeof gauge, rows: Row[]): Metric<undefined>[] =>
    rows.flatMap(([name, help, value]) =>
      value === undefined ? [] : kind(`rabbitmq_${name}`, help, [], () => singleSample(value)),
    )
  const sizes = sizeSamplesOf(traffic.sizes)
  return [
    gauge('rabbitmq_identity_info', 'Names of the broker', Object.keys(identity), () =>
      singleSample(1, identity),
    ),
    gauge('rabbitmq_build_info', 'The setting amqpVersion', ['rabbitmq_version'], () =>
      singleSample(1, { rabbitmq_version: version }),
    ),
    ...metricsOf(gauge, gauges),
    ...metricsOf(counter, counters),
    counter('rabbitmq_message_size_bytes_bucket', 'Messages up to a size', ['le'], () => sizes),
  ]
}

function messageRowsOf(broker: Broker): Row[] {
  const {
    queues: { totals },
  } = broker
  const {
    vhosts: { traffic },
  } = broker.feature(amqpModel)
  const manual = traffic.manualAckCounts(totals)
  return [
    ['global_messages_received_total', 'Messages from publishers', traffic.received],
    ['global_messages_routed_total', 'Those, once for each of their queues', traffic.routed],
    ['global_messages_unroutable_dropped_total', 'Those without a destination', traffic.dropped],
    ['global_messages_unroutable_returned_total', 'The same with mandatory', traffic.returned],
    ['global_messages_received_confirm_total', 'Messages in confirm mode', traffic.confirmsAsked],
    ['global_messages_confirmed_total', 'Confirmed messages', traffic.confirmed],
    ['global_messages_acknowledged_total', 'Acknowledged messages', manual.acked],
    ['global_messages_delivered_consume_manual_ack_total', 'Deliveries to consumers', manual.pushed],
    ['global_messages_delivered_consume_auto_ack_total', 'The same with no-ack', traffic.pushedWithoutAck],
    ['global_messages_delivered_get_manual_ack_total', 'Deliveries by basic.get', traffic.basicGetsWithAck],
    ['global_messages_delivered_get_auto_ack_total', 'The same with no-ack', traffic.basicGetsWithoutAck],
    ['global_messages_get_empty_total', 'basic.get at an empty queue', traffic.emptyGets],
    ['global_messages_delivered_total', 'Deliveries from queues', totals.delivered],
    ['global_messages_redelivered_total', 'Deliveries that may be repeats', totals.redelivered],
    ['message_size_bytes_sum', 'Bytes of the bodies from publishers', traffic.bodyBytes],
    ['message_size_bytes_count', 'Messages from publishers', traffic.received],
  ]
}

async function countClients(
  broker: Broker,
): Promise<Record<'opened' | 'connections' | 'channels' | 'publishers', number>> {
  const { host } = broker
  const { vhosts } = broker.feature(amqpModel)
  const slices = new WorkSlices(host.clock, 4096)
  // Read both counts together, or their difference, the count of closed connections, could decrease.
  const [open, opened] = [[...vhosts.connections()], vhosts.traffic.connectionsOpened]
  let [channels, publishers] = [0, 0]
  for (const connection of open)
    for (const { hasPublished } of connection.channels()) {
      channels++
      if (hasPublished) publishers++
      if (slices.isDue()) await slices.pause()
    }
  return { opened, connections: open.length, channels, publishers }
}

/** Builds the size histogram. The dashboard expects Prometheus 3 bucket labels, such as `100.0` and `1e+06`. */
function sizeSamplesOf(counts: readonly number[]): Sample[] {
  const bounds = SIZE_CLASSES.map((bytes) =>
    bytes < 1e6 ? bytes.toFixed(1) : bytes.toExponential().replace('+', '+0'),
  )
  let sum = 0
  return [...bounds, '+Inf'].map((le, index) => {
    sum += counts[index] ?? 0
    return { labels: { le }, value: sum }
  })
}
