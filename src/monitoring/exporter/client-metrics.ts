import { gauge, type Metric, type Samples, withDistinctLabels } from '../../base/metric.ts'
import { groupExists } from '../../broker/topics/offsets/unread.ts'
import type { ConsumeStatus } from '../../protocol/body/consumer-running-info.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import { ConsumerStatuses } from './consumer-statuses.ts'
import type { ExporterScrape } from './exporter-scrape.ts'

/** The metrics of connected clients, including the statistics that consumers report themselves. */
export const clientMetrics: readonly Metric<ExporterScrape>[] = [
  withDistinctLabels(
    gauge('rocketmq_producer_count', 'Connected producers', ['cluster', 'broker', 'group'], producers),
  ),
  withDistinctLabels(
    gauge('rocketmq_group_count', 'Connected consumers', ['caddr', 'localaddr', 'group'], consumers),
  ),
  consumerStatusGauge(
    'rocketmq_client_consume_fail_msg_count',
    'Messages that failed in the last hour',
    'consumeFailedMsgs',
  ),
  consumerStatusGauge(
    'rocketmq_client_consume_fail_msg_tps',
    'Messages that fail per second',
    'consumeFailedTPS',
  ),
  consumerStatusGauge('rocketmq_client_consume_ok_msg_tps', 'Messages consumed per second', 'consumeOKTPS'),
  consumerStatusGauge('rocketmq_client_consume_rt', 'Average milliseconds of the listener', 'consumeRT'),
  consumerStatusGauge('rocketmq_client_consumer_pull_rt', 'Average milliseconds of a pull', 'pullRT'),
  consumerStatusGauge('rocketmq_client_consumer_pull_tps', 'Messages pulled per second', 'pullTPS'),
]

function* producers({ broker: { clients }, names }: ExporterScrape): Samples {
  for (const group of clients.producerGroupNames)
    yield { labels: { ...names, group }, value: clients.producerClients(group).length }
}

function* consumers({ broker }: ExporterScrape): Samples {
  const { clients, offsets } = broker
  for (const { clients: members, name: group } of clients.consumerGroups) {
    const caddr = members.map(({ address }) => address).join()
    const localaddr = members.map(({ clientId }) => clientId).join()
    yield { labels: { caddr, localaddr, group }, value: members.length }
  }
  const offline = new Set<string>()
  for (const { group, offsets: committed } of offsets.all()) {
    const isShown = committed.length > 0 && !offline.has(group) && !clients.consumerGroup(group)
    if (isShown) offline.add(group)
    yield isShown && !isSystemGroup(group) && groupExists(broker, group)
      ? { labels: { caddr: '', localaddr: '', group }, value: 0 }
      : undefined
  }
}

function consumerStatusGauge(
  name: string,
  help: string,
  figure: keyof ConsumeStatus,
): Metric<ExporterScrape> {
  function* samples({ broker }: ExporterScrape): Samples {
    for (const { client, group, byTopic } of ConsumerStatuses.of(broker).read()) {
      yield undefined
      for (const [topic, status] of byTopic) {
        const labels = { clientAddr: client.address, clientId: client.clientId, group, topic }
        yield { labels, value: status[figure] }
      }
    }
  }
  return withDistinctLabels(gauge(name, help, ['clientAddr', 'clientId', 'group', 'topic'], samples))
}
