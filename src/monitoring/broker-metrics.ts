import {
  counter,
  gauge,
  type Metric,
  type Samples,
  SERIES_MAX,
  singleSample,
  withDistinctLabels,
} from '../base/metric.ts'
import type { Broker } from '../broker/broker.ts'
import type { MessageType } from '../broker/tables/counts/message-type.ts'
import type { Topic, TopicEvent } from '../broker/tables/metadata/topic-table.ts'
import type { TierStatus } from '../broker/tables/tier/tier-status.ts'
import type { Client } from '../broker/topics/clients/consumer-group.ts'
import type { GroupTopicState } from '../broker/topics/offsets/consumer-offsets.ts'
import { storedMsAt } from '../broker/topics/offsets/stored-time.ts'
import type { ConsumeType } from '../protocol/body/heartbeat-data.ts'
import type { ReplicationStatus } from '../protocol/body/replication-status.ts'
import { versionName } from '../protocol/frame/client-version.ts'
import { languageName } from '../protocol/frame/language.ts'
import {
  hasSystemPrefix,
  isDlqTopic,
  isRetryTopic,
  poppedTopicOf,
  SystemTopic,
} from '../protocol/model/names.ts'
import { alertMetrics } from './alert-metrics.ts'
import { catalogueMetrics } from './catalogue-metrics.ts'
import { groupLabels, type Lag, lagsOf, retryLabels } from './consumer-lags.ts'
import { raftMetrics } from './raft-metrics.ts'
import { replicationMetrics } from './replication-metrics.ts'
import { type Sizes, sizeMetrics, sizesOf } from './size-metrics.ts'
import { tierMetrics } from './tier-metrics.ts'

/** The state of one metrics scrape. Caches the values that several metrics need. */
export class Scrape {
  readonly broker: Broker
  readonly replication: ReplicationStatus | undefined
  readonly tier: TierStatus | undefined
  #lags: Promise<readonly Lag[]> | undefined
  #sizes: Promise<Sizes> | undefined

  constructor(broker: Broker) {
    this.broker = broker
    this.tier = broker.tiering?.status()
    this.replication = broker.replication?.status()
  }

  /** Whether this broker is its group's active master or leader, rather than a replica with copies of its values. */
  get isMaster(): boolean {
    const { raft, waitsFor } = this.replication ?? {}
    return !this.broker.role.isSlave && !waitsFor && raft?.leader === raft?.name
  }

  get sizes(): Promise<Sizes> {
    this.#sizes ??= sizesOf(this.broker)
    return this.#sizes
  }

  get lags(): Promise<readonly Lag[]> {
    this.#lags ??= lagsOf(this.broker)
    return this.#lags
  }
}

const TOPIC_LABELS = ['topic', 'message_type', 'is_system'] as const
const GROUP_LABELS = ['topic', 'consumer_group', 'is_system'] as const
const LAG_LABELS = ['topic', 'consumer_group', 'is_retry', 'is_system'] as const
const STORAGE_LABELS = ['storage_type', 'storage_medium'] as const
const LOCAL_DISK_LABELS = { storage_type: 'local', storage_medium: 'disk' }
const CONSUME_MODES: Readonly<Record<ConsumeType, string>> = {
  CONSUME_ACTIVELY: 'pull',
  CONSUME_PASSIVELY: 'push',
  CONSUME_POP: 'pop',
}

/**
 * A broker's Prometheus metrics. Names, kinds and labels are RocketMQ 5's (BrokerMetricsConstant,
 * DefaultStoreMetricsConstant), with the unit as a suffix as in its exporter. A scrape reads existing counters and
 * tables, so sending and consuming cost nothing extra.
 */
export const brokerMetrics: readonly Metric<Scrape>[] = [
  withDistinctLabels(
    counter('rocketmq_messages_in_total', 'Messages stored', TOPIC_LABELS, ({ broker }) =>
      topicSamples(broker, ({ count }) => count),
    ),
  ),
  withDistinctLabels(
    counter('rocketmq_throughput_in_total', 'Bytes of stored messages', TOPIC_LABELS, ({ broker }) =>
      topicSamples(broker, ({ bytes }) => bytes),
    ),
  ),
  withDistinctLabels(
    counter(
      'ternmq_messages_released_total',
      'Messages that reached their topic because their transaction was committed or their timer was due',
      ['topic', 'message_type'],
      releasedMessageSamples,
    ),
  ),
  counter('ternmq_messages_refused_total', 'Messages that the store has refused', [], ({ broker }) =>
    singleSample(broker.counters.putFailed),
  ),
  gauge(
    'ternmq_put_latency_seconds',
    'Time from the arrival of a message to its confirmation, in the last full minute',
    ['quantile'],
    ({ broker: { stats } }) =>
      [0.5, 0.99, 0.999].flatMap((share) =>
        singleSample(stats.putLatency.percentile(share) / 1000, { quantile: String(share) }),
      ),
  ),
  counter('rocketmq_messages_out_total', 'Messages sent to consumers', LAG_LABELS, ({ broker }) =>
    fetchSamples(broker, ({ count }) => count),
  ),
  counter('rocketmq_throughput_out_total', 'Bytes sent to consumers', LAG_LABELS, ({ broker }) =>
    fetchSamples(broker, ({ bytes }) => bytes),
  ),
  withDistinctLabels(
    counter(
      'rocketmq_send_to_dlq_messages_total',
      'Messages that became dead letters',
      GROUP_LABELS,
      ({ broker }) => groupSamples(broker, ({ deadLetters }) => deadLetters?.count ?? 0),
    ),
  ),
  withDistinctLabels(
    counter(
      'ternmq_messages_out_again_total',
      'Messages that pulls have fetched again',
      GROUP_LABELS,
      ({ broker }) => groupSamples(broker, ({ redeliveredCount }) => redeliveredCount),
    ),
  ),
  withDistinctLabels(
    counter(
      'ternmq_pulls_out_of_range_total',
      'Pulls with an offset outside of the queue',
      GROUP_LABELS,
      ({ broker }) => groupSamples(broker, ({ outOfRangeCount }) => outOfRangeCount),
    ),
  ),
  gauge(
    'rocketmq_broker_permission',
    'Permissions of clients. 4: read, 2: write, 6: both',
    [],
    ({ broker: { settings } }) => singleSample(settings.brokerPermission),
  ),
  gauge('rocketmq_topic_number', 'Topics', [], ({ broker: { topics } }) => singleSample(topics.count)),
  gauge('rocketmq_consumer_group_number', 'Consumer groups', [], ({ broker: { groups } }) =>
    singleSample(groups.count),
  ),
  gauge(
    'rocketmq_producer_connections',
    'Connected producers',
    ['language', 'version', 'protocol_type'],
    producerConnections,
  ),
  gauge(
    'rocketmq_consumer_connections',
    'Connected consumers',
    ['consumer_group', 'language', 'version', 'consume_mode', 'protocol_type', 'is_system'],
    consumerConnections,
  ),
  gauge(
    'ternmq_consumer_group_contradiction',
    '1 while the members of a group differ in topics, filter, model, type or start, or share a clientId',
    ['consumer_group', 'kind'],
    contradictionSamples,
  ),
  withDistinctLabels(
    gauge('rocketmq_consumer_lag_messages', 'Messages not yet consumed', LAG_LABELS, (scrape) =>
      lagSamples(scrape, ({ behind }) => behind),
    ),
  ),
  withDistinctLabels(
    gauge(
      'rocketmq_consumer_lag_latency_milliseconds',
      'Age of the oldest message not yet consumed',
      LAG_LABELS,
      (scrape) => lagSamples(scrape, ({ latencyMs }) => latencyMs),
    ),
  ),
  withDistinctLabels(
    gauge(
      'rocketmq_consumer_inflight_messages',
      'Messages fetched and not yet consumed',
      LAG_LABELS,
      (scrape) => lagSamples(scrape, ({ inFlight }) => inFlight),
    ),
  ),
  withDistinctLabels(
    gauge('rocketmq_consumer_ready_messages', 'Messages not yet fetched', LAG_LABELS, (scrape) =>
      lagSamples(scrape, ({ behind, inFlight }) => behind - inFlight),
    ),
  ),
  gauge(
    'ternmq_consumer_lags_at_limit',
    '1 if the lag has as many series as a metric may have, so that further groups and topics are missing',
    [],
    async ({ lags }) => singleSample(Number((await lags).length >= SERIES_MAX)),
  ),
  gauge(
    'rocketmq_storage_size_bytes',
    'Used bytes of the disk of the store',
    STORAGE_LABELS,
    ({ broker: { host, store } }) => {
      const { freeBytes, totalBytes } = host.disk.space(store.settings.rootDir)
      return singleSample(totalBytes - freeBytes, LOCAL_DISK_LABELS)
    },
  ),
  gauge(
    'ternmq_disk_used_ratio',
    'Used share of the disk of the log, from 0 to 1',
    [],
    ({ broker: { store } }) => singleSample(store.diskUsedRatio()),
  ),
  gauge(
    'ternmq_disk_limit_ratio',
    'Used share of the disk above which the broker deletes messages early, or refuses new ones',
    ['action'],
    ({ broker: { store } }) => {
      const { cleanForciblyRatio, warningRatio } = store.settings.retention
      const early =
        store.deletesForSpace && !store.isTiered ? singleSample(cleanForciblyRatio, { action: 'delete' }) : []
      return [...early, ...singleSample(warningRatio, { action: 'refuse' })]
    },
  ),
  gauge('ternmq_retention_seconds', 'Time for which messages are kept', [], ({ broker: { store } }) =>
    singleSample(store.keptMs / 1000),
  ),
  gauge('ternmq_log_size_bytes', 'Bytes of the log', [], ({ broker: { store } }) =>
    singleSample(store.log.end - store.log.minOffset),
  ),
  gauge(
    'rocketmq_storage_flush_behind_bytes',
    'Bytes of the log that are not synced to disk yet',
    STORAGE_LABELS,
    ({ broker: { store } }) => singleSample(store.log.end - store.log.durableEnd, LOCAL_DISK_LABELS),
  ),
  gauge(
    'rocketmq_storage_dispatch_behind_bytes',
    'Bytes of the log that consumers cannot read yet',
    STORAGE_LABELS,
    ({ broker: { store } }) => singleSample(store.log.end - store.confirmedEnd, LOCAL_DISK_LABELS),
  ),
  gauge(
    'rocketmq_storage_message_reserve_time_milliseconds',
    'Age of the oldest message',
    STORAGE_LABELS,
    ({ broker: { store } }) => {
      const oldestMs = store.earliestStoredMs()
      return singleSample(oldestMs === undefined ? 0 : store.time.ageMs(oldestMs), LOCAL_DISK_LABELS)
    },
  ),
  gauge(
    'ternmq_clock_ahead_seconds',
    'How far the clock of this machine is ahead of the time of its replicas; 0 if they agree',
    [],
    ({ broker }) => singleSample(broker.store.groupClock.aheadMs / 1000),
  ),
  topicEventCounter('rocketmq_commit_messages_total', 'Transactions committed', 'committed'),
  topicEventCounter('rocketmq_rollback_messages_total', 'Transactions rolled back', 'rolledBack'),
  topicEventCounter('rocketmq_timer_enqueue_total', 'Timer messages indexed', 'timerIn'),
  topicEventCounter('rocketmq_timer_dequeue_total', 'Timer messages delivered', 'timerOut'),
  gauge('rocketmq_timer_enqueue_lag', 'Timer messages not yet indexed', [], ({ broker: { timers } }) =>
    singleSample(timers.progress.end - timers.progress.indexed),
  ),
  gauge(
    'rocketmq_timer_enqueue_latency_milliseconds',
    'Age of the oldest timer message not yet indexed',
    [],
    async ({ broker: { store, timers } }) => {
      const { end, indexed } = timers.progress
      const storedMs =
        indexed < end ? await storedMsAt(store, { topic: SystemTopic.TIMER, queueId: 0 }, indexed) : undefined
      return singleSample(storedMs === undefined ? 0 : store.time.ageMs(storedMs))
    },
  ),
  gauge(
    'rocketmq_timer_dequeue_lag',
    'Timer messages that are indexed and not yet delivered',
    [],
    ({ broker: { timers } }) =>
      singleSample(timers.counts().waiting.reduce((sum, { count }) => sum + count, 0)),
  ),
  gauge(
    'rocketmq_timer_dequeue_latency_milliseconds',
    'Time since the next timer message was due',
    [],
    ({ broker: { timers } }) => singleSample(timers.progress.lateMs),
  ),
  gauge('rocketmq_timing_messages', 'Waiting timer messages', ['topic'], ({ broker: { timers } }) =>
    timers.counts().waiting.map(({ topic, count }) => ({ labels: { topic }, value: count })),
  ),
  counter(
    'ternmq_messages_passed_over_total',
    'Delayed, timer and popped messages that were skipped because they can never be delivered. The log lists them',
    [],
    ({ broker: { counters } }) => singleSample(counters.skipped),
  ),
  counter(
    'ternmq_damaged_records_total',
    'Damaged messages that were found while reading the store. The log lists them',
    [],
    ({ broker: { store } }) => singleSample(store.damaged.count),
  ),
  gauge(
    'ternmq_log_waiting_bytes',
    'Damaged or missing bytes of the log that wait for a copy from another replica',
    [],
    ({ broker: { store } }) => singleSample(store.damage.waiting.size),
  ),
  gauge(
    'ternmq_log_lost_bytes',
    'Size of the damaged blocks of the log that no replica could repair',
    [],
    ({ broker: { store } }) => singleSample(store.repairWriter.lostBytes),
  ),
  counter(
    'ternmq_log_repaired_bytes_total',
    'Bytes of the log that were replaced from other replicas',
    [],
    ({ broker: { host } }) => singleSample(host.fileRepairs?.logBytes ?? 0),
  ),
  gauge(
    'ternmq_segment_waiting_ranges',
    'Damaged or missing ranges of queues in segments that wait for a copy from another replica',
    [],
    ({ broker: { store } }) => singleSample(store.segments.damage.waiting.length),
  ),
  gauge(
    'ternmq_segment_lost_ranges',
    'Damaged or missing ranges of queues in segments that no replica could repair',
    [],
    ({ broker: { store } }) => singleSample(store.segments.damage.lost.length),
  ),
  counter(
    'ternmq_segment_repaired_bytes_total',
    'Bytes that repairs have copied from other replicas into segments',
    [],
    ({ broker: { host } }) => singleSample(host.fileRepairs?.segmentBytes ?? 0),
  ),
  counter(
    'ternmq_repaired_files_total',
    'Damaged tables and state files that were repaired',
    [],
    ({ broker: { host } }) => singleSample(host.fileRepairs?.count ?? 0),
  ),
  gauge(
    'ternmq_file_repair_timestamp_seconds',
    'When a table or state file was last repaired; 0 if none was since the start',
    [],
    ({ broker: { host } }) => singleSample((host.fileRepairs?.newest?.atMs ?? 0) / 1000),
  ),
  counter(
    'ternmq_repair_fetched_bytes_total',
    'Bytes that other replicas have sent for repairs',
    [],
    ({ broker: { host } }) => singleSample(host.fileRepairs?.fetchedBytes ?? 0),
  ),
  counter(
    'ternmq_scrub_checked_bytes_total',
    'Bytes that the scrubber has checked',
    [],
    ({ broker: { store } }) => singleSample(store.scrubber.status.checkedBytes),
  ),
  gauge(
    'ternmq_scrub_completed_timestamp_seconds',
    'End of the last complete pass of the scrubber; 0 before the first',
    [],
    ({ broker: { store } }) => singleSample(store.scrubber.status.lastPassEndMs / 1000),
  ),
  gauge('ternmq_scrub_failed', '1 if the last pass of the scrubber has failed', [], ({ broker: { store } }) =>
    singleSample(store.scrubber.status.failure === undefined ? 0 : 1),
  ),
  gauge(
    'ternmq_store_writable',
    '1 if the broker accepts messages, 0 if it refuses them',
    [],
    ({ broker: { store } }) => singleSample(store.refusal === undefined ? 1 : 0),
  ),
  gauge(
    'ternmq_namesrv_registered',
    '1 if the NameServer has this broker with all its topics, 0 if not',
    ['namesrv'],
    ({ broker }) =>
      broker
        .registrations()
        .map(({ isRegistered, namesrv }) => ({ labels: { namesrv }, value: Number(isRegistered) })),
  ),
  gauge('ternmq_is_master', '1 for a master or leader, 0 for a slave or follower', [], ({ isMaster }) =>
    singleSample(Number(isMaster)),
  ),
  ...sizeMetrics,
  ...tierMetrics,
  ...replicationMetrics,
  ...alertMetrics,
  ...raftMetrics,
  ...catalogueMetrics,
]

interface CountAndBytes {
  readonly count: number
  readonly bytes: number
}

/** As in RocketMQ, sends to retry and dead-letter topics, and pulls from them, are not counted. */
function isCounted(topic: string): boolean {
  return !isRetryTopic(topic) && !isDlqTopic(topic)
}

function isIncoming({ isRetry, name }: Topic, type: MessageType): boolean {
  if (type === 'committed' || type === 'due') return false
  // Do count retries, which arrive in their retry topic as delayed messages.
  return isCounted(name) || (isRetry && type === 'delay')
}

function* topicSamples({ topics }: Broker, value: (amount: CountAndBytes) => number): Samples {
  for (const topic of topics.all()) {
    yield undefined
    if (topic.puts.count === 0 && !topic.typedPuts) continue
    for (const [type, amount] of putsByType(topic)) {
      if (amount.count === 0 || !isIncoming(topic, type)) continue
      yield {
        labels: { topic: topic.name, message_type: type, is_system: String(topic.isSystem) },
        value: value(amount),
      }
    }
  }
}

function* releasedMessageSamples({ broker: { topics } }: Scrape): Samples {
  for (const { isSystem, name: topic, typedPuts } of topics.all()) {
    yield undefined
    if (isSystem) continue
    const [committed, due] = [typedPuts?.get('committed'), typedPuts?.get('due')]
    if (committed) yield { labels: { topic, message_type: 'transaction' }, value: committed.count }
    if (due) yield { labels: { topic, message_type: 'delay' }, value: due.count }
  }
}

function topicEventCounter(name: string, help: string, event: TopicEvent): Metric<Scrape> {
  function* samples({ broker: { topics } }: Scrape): Samples {
    for (const { events, name: topic } of topics.all())
      yield events?.has(event) ? { labels: { topic }, value: events.get(event) ?? 0 } : undefined
  }
  return withDistinctLabels(counter(name, help, ['topic'], samples))
}

function putsByType({ puts, typedPuts }: Topic): [MessageType, CountAndBytes][] {
  const typed = [...(typedPuts ?? [])]
  const normal = { count: puts.count, bytes: puts.bytes }
  for (const [, { count, bytes }] of typed) {
    normal.count -= count
    normal.bytes -= bytes
  }
  return [['normal', normal], ...typed]
}

function* fetchSamples(broker: Broker, value: (amount: CountAndBytes) => number): Samples {
  for (const offsets of broker.offsets.all()) {
    const isShown = offsets.gets.count > 0 && isCounted(poppedTopicOf(offsets.group, offsets.topic))
    yield isShown ? { labels: retryLabels(broker, offsets), value: value(offsets.gets) } : undefined
  }
}

function* groupSamples(broker: Broker, value: (offsets: GroupTopicState) => number): Samples {
  for (const offsets of broker.offsets.all()) {
    const isShown = (offsets.gets.count > 0 || value(offsets) > 0) && isCounted(offsets.topic)
    yield isShown ? { labels: groupLabels(broker, offsets), value: value(offsets) } : undefined
  }
}

function* producerConnections({ broker: { clients } }: Scrape): Samples {
  for (const group of clients.producerGroupNames)
    for (const client of clients.producerClients(group)) yield { labels: clientLabels(client), value: 1 }
}

function* consumerConnections({ broker: { clients } }: Scrape): Samples {
  for (const group of clients.consumerGroups) {
    for (const client of group.clients) {
      const labels = {
        consumer_group: group.name,
        ...clientLabels(client),
        consume_mode: CONSUME_MODES[group.consumeType],
        is_system: String(hasSystemPrefix(group.name)),
      }
      yield { labels, value: 1 }
    }
  }
}

function* contradictionSamples({ broker: { clients, host } }: Scrape): Samples {
  for (const group of clients.consumerGroups) {
    yield undefined
    for (const { kind } of group.contradictions(host.clock.nowMs()))
      yield { labels: { consumer_group: group.name, kind }, value: 1 }
  }
}

function clientLabels({ channel, language, version, versionText }: Client): Record<string, string> {
  const numbered = channel.protocol === 'remoting' || channel.popper ? versionName(version) : 'unknown'
  return {
    language: languageName(language).toLowerCase(),
    // Format the version as RocketMQ's proxy does: 5.0.8 becomes v5_0_8.
    version: (versionText ? `v${versionText.replaceAll('.', '_')}` : numbered).toLowerCase(),
    protocol_type: channel.protocol,
  }
}

async function lagSamples(scrape: Scrape, value: (lag: Lag) => number): Promise<Samples> {
  return valuesOf(await scrape.lags, value)
}

function* valuesOf(lags: readonly Lag[], value: (lag: Lag) => number): Samples {
  for (const lag of lags) yield { labels: lag.labels, value: value(lag) }
}
