import { counter, distinct, gauge, type Metric, one, type Samples, SERIES_MAX } from '../base/metric.ts'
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

/** One reading of all metrics. Shares what several metrics need. */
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

  /** Whether this broker stands for its name. Its slaves and followers have copies of the same figures. */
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

const TOPIC = ['topic', 'message_type', 'is_system'] as const
const GROUP = ['topic', 'consumer_group', 'is_system'] as const
const LAG = ['topic', 'consumer_group', 'is_retry', 'is_system'] as const
const STORAGE = ['storage_type', 'storage_medium'] as const
const LOCAL_DISK = { storage_type: 'local', storage_medium: 'disk' }
const CONSUME_MODES: Readonly<Record<ConsumeType, string>> = {
  CONSUME_ACTIVELY: 'pull',
  CONSUME_PASSIVELY: 'push',
  CONSUME_POP: 'pop',
}

/**
 * The metrics of a broker for Prometheus. Names, kinds and labels are those of RocketMQ 5
 * (BrokerMetricsConstant, DefaultStoreMetricsConstant), with the unit at the end as in its
 * exporter. All values are read from existing counters and tables during a scrape, so sending and
 * consuming has no extra cost.
 */
export const brokerMetrics: readonly Metric<Scrape>[] = [
  distinct(
    counter('rocketmq_messages_in_total', 'Messages stored', TOPIC, ({ broker }) =>
      ofTopics(broker, ({ count }) => count),
    ),
  ),
  distinct(
    counter('rocketmq_throughput_in_total', 'Bytes of stored messages', TOPIC, ({ broker }) =>
      ofTopics(broker, ({ bytes }) => bytes),
    ),
  ),
  distinct(
    counter(
      'ternmq_messages_released_total',
      'Messages that reached their topic because their transaction was committed or their timer was due',
      ['topic', 'message_type'],
      released,
    ),
  ),
  counter('ternmq_messages_refused_total', 'Messages that the store has refused', [], ({ broker }) =>
    one(broker.counters.putFailed),
  ),
  gauge(
    'ternmq_put_latency_seconds',
    'Time from the arrival of a message to its confirmation, in the last full minute',
    ['quantile'],
    ({ broker: { stats } }) =>
      [0.5, 0.99, 0.999].flatMap((share) =>
        one(stats.putLatency.percentile(share) / 1000, { quantile: String(share) }),
      ),
  ),
  counter('rocketmq_messages_out_total', 'Messages sent to consumers', LAG, ({ broker }) =>
    ofGets(broker, ({ count }) => count),
  ),
  counter('rocketmq_throughput_out_total', 'Bytes sent to consumers', LAG, ({ broker }) =>
    ofGets(broker, ({ bytes }) => bytes),
  ),
  distinct(
    counter('rocketmq_send_to_dlq_messages_total', 'Messages that became dead letters', GROUP, ({ broker }) =>
      ofGroups(broker, ({ deadLetters }) => deadLetters?.count ?? 0),
    ),
  ),
  distinct(
    counter(
      'ternmq_messages_out_again_total',
      'Messages that pulls have fetched again',
      GROUP,
      ({ broker }) => ofGroups(broker, ({ redeliveredCount }) => redeliveredCount),
    ),
  ),
  distinct(
    counter(
      'ternmq_pulls_out_of_range_total',
      'Pulls with an offset outside of the queue',
      GROUP,
      ({ broker }) => ofGroups(broker, ({ outOfRangeCount }) => outOfRangeCount),
    ),
  ),
  gauge(
    'rocketmq_broker_permission',
    'Permissions of clients. 4: read, 2: write, 6: both',
    [],
    ({ broker: { settings } }) => one(settings.brokerPermission),
  ),
  gauge('rocketmq_topic_number', 'Topics', [], ({ broker: { topics } }) => one(topics.count)),
  gauge('rocketmq_consumer_group_number', 'Consumer groups', [], ({ broker: { groups } }) =>
    one(groups.count),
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
    contradictions,
  ),
  distinct(
    gauge('rocketmq_consumer_lag_messages', 'Messages not yet consumed', LAG, (scrape) =>
      ofLags(scrape, ({ behind }) => behind),
    ),
  ),
  distinct(
    gauge(
      'rocketmq_consumer_lag_latency_milliseconds',
      'Age of the oldest message not yet consumed',
      LAG,
      (scrape) => ofLags(scrape, ({ latencyMs }) => latencyMs),
    ),
  ),
  distinct(
    gauge('rocketmq_consumer_inflight_messages', 'Messages fetched and not yet consumed', LAG, (scrape) =>
      ofLags(scrape, ({ inFlight }) => inFlight),
    ),
  ),
  distinct(
    gauge('rocketmq_consumer_ready_messages', 'Messages not yet fetched', LAG, (scrape) =>
      ofLags(scrape, ({ behind, inFlight }) => behind - inFlight),
    ),
  ),
  gauge(
    'ternmq_consumer_lags_at_limit',
    '1 if the lag has as many series as a metric may have, so that further groups and topics are missing',
    [],
    async ({ lags }) => one(Number((await lags).length >= SERIES_MAX)),
  ),
  gauge(
    'rocketmq_storage_size_bytes',
    'Used bytes of the disk of the store',
    STORAGE,
    ({ broker: { host, store } }) => {
      const { freeBytes, totalBytes } = host.disk.space(store.settings.rootDir)
      return one(totalBytes - freeBytes, LOCAL_DISK)
    },
  ),
  gauge(
    'ternmq_disk_used_ratio',
    'Used share of the disk of the log, from 0 to 1',
    [],
    ({ broker: { store } }) => one(store.diskUsedRatio()),
  ),
  gauge(
    'ternmq_disk_limit_ratio',
    'Used share of the disk above which the broker deletes messages early, or refuses new ones',
    ['action'],
    ({ broker: { store } }) => {
      const { cleanForciblyRatio, warningRatio } = store.settings.retention
      const early =
        store.deletesForSpace && !store.isTiered ? one(cleanForciblyRatio, { action: 'delete' }) : []
      return [...early, ...one(warningRatio, { action: 'refuse' })]
    },
  ),
  gauge('ternmq_retention_seconds', 'Time for which messages are kept', [], ({ broker: { store } }) =>
    one(store.keptMs / 1000),
  ),
  gauge('ternmq_log_size_bytes', 'Bytes of the log', [], ({ broker: { store } }) =>
    one(store.log.end - store.log.minOffset),
  ),
  gauge(
    'rocketmq_storage_flush_behind_bytes',
    'Bytes of the log that are not synced to disk yet',
    STORAGE,
    ({ broker: { store } }) => one(store.log.end - store.log.durableEnd, LOCAL_DISK),
  ),
  gauge(
    'rocketmq_storage_dispatch_behind_bytes',
    'Bytes of the log that consumers cannot read yet',
    STORAGE,
    ({ broker: { store } }) => one(store.log.end - store.confirmedEnd, LOCAL_DISK),
  ),
  gauge(
    'rocketmq_storage_message_reserve_time_milliseconds',
    'Age of the oldest message',
    STORAGE,
    ({ broker: { store } }) => {
      const oldestMs = store.earliestStoredMs()
      return one(oldestMs === undefined ? 0 : store.time.ageMs(oldestMs), LOCAL_DISK)
    },
  ),
  gauge(
    'ternmq_clock_ahead_seconds',
    'How far the clock of this machine is ahead of the time of its replicas; 0 if they agree',
    [],
    ({ broker }) => one(broker.store.groupClock.aheadMs / 1000),
  ),
  ofEvents('rocketmq_commit_messages_total', 'Transactions committed', 'committed'),
  ofEvents('rocketmq_rollback_messages_total', 'Transactions rolled back', 'rolledBack'),
  ofEvents('rocketmq_timer_enqueue_total', 'Timer messages indexed', 'timerIn'),
  ofEvents('rocketmq_timer_dequeue_total', 'Timer messages delivered', 'timerOut'),
  gauge('rocketmq_timer_enqueue_lag', 'Timer messages not yet indexed', [], ({ broker: { timers } }) =>
    one(timers.progress.end - timers.progress.indexed),
  ),
  gauge(
    'rocketmq_timer_enqueue_latency_milliseconds',
    'Age of the oldest timer message not yet indexed',
    [],
    async ({ broker: { store, timers } }) => {
      const { end, indexed } = timers.progress
      const storedMs =
        indexed < end ? await storedMsAt(store, { topic: SystemTopic.TIMER, queueId: 0 }, indexed) : undefined
      return one(storedMs === undefined ? 0 : store.time.ageMs(storedMs))
    },
  ),
  gauge(
    'rocketmq_timer_dequeue_lag',
    'Timer messages that are indexed and not yet delivered',
    [],
    ({ broker: { timers } }) => one(timers.counts().waiting.reduce((sum, { count }) => sum + count, 0)),
  ),
  gauge(
    'rocketmq_timer_dequeue_latency_milliseconds',
    'Time since the next timer message was due',
    [],
    ({ broker: { timers } }) => one(timers.progress.lateMs),
  ),
  gauge('rocketmq_timing_messages', 'Waiting timer messages', ['topic'], ({ broker: { timers } }) =>
    timers.counts().waiting.map(({ topic, count }) => ({ labels: { topic }, value: count })),
  ),
  counter(
    'ternmq_messages_passed_over_total',
    'Delayed, timer and popped messages that were skipped because they can never be delivered. The log lists them',
    [],
    ({ broker: { counters } }) => one(counters.skipped),
  ),
  counter(
    'ternmq_damaged_records_total',
    'Damaged messages that were found while reading the store. The log lists them',
    [],
    ({ broker: { store } }) => one(store.damaged.count),
  ),
  gauge(
    'ternmq_log_waiting_bytes',
    'Damaged or missing bytes of the log that wait for a copy from another replica',
    [],
    ({ broker: { store } }) => one(store.damage.waiting.size),
  ),
  gauge(
    'ternmq_log_lost_bytes',
    'Size of the damaged blocks of the log that no replica could repair',
    [],
    ({ broker: { store } }) => one(store.mender.lostBytes),
  ),
  counter(
    'ternmq_log_repaired_bytes_total',
    'Bytes of the log that were replaced from other replicas',
    [],
    ({ broker: { host } }) => one(host.fileRepairs?.logBytes ?? 0),
  ),
  gauge(
    'ternmq_segment_waiting_ranges',
    'Damaged or missing ranges of queues in segments that wait for a copy from another replica',
    [],
    ({ broker: { store } }) => one(store.segments.damage.waiting.length),
  ),
  gauge(
    'ternmq_segment_lost_ranges',
    'Damaged or missing ranges of queues in segments that no replica could repair',
    [],
    ({ broker: { store } }) => one(store.segments.damage.lost.length),
  ),
  counter(
    'ternmq_segment_repaired_bytes_total',
    'Bytes that repairs have copied from other replicas into segments',
    [],
    ({ broker: { host } }) => one(host.fileRepairs?.segmentBytes ?? 0),
  ),
  counter(
    'ternmq_repaired_files_total',
    'Damaged tables and state files that were repaired',
    [],
    ({ broker: { host } }) => one(host.fileRepairs?.count ?? 0),
  ),
  gauge(
    'ternmq_file_repair_timestamp_seconds',
    'When a table or state file was last repaired; 0 if none was since the start',
    [],
    ({ broker: { host } }) => one((host.fileRepairs?.newest?.atMs ?? 0) / 1000),
  ),
  counter(
    'ternmq_repair_fetched_bytes_total',
    'Bytes that other replicas have sent for repairs',
    [],
    ({ broker: { host } }) => one(host.fileRepairs?.fetchedBytes ?? 0),
  ),
  counter(
    'ternmq_scrub_checked_bytes_total',
    'Bytes that the scrubber has checked',
    [],
    ({ broker: { store } }) => one(store.scrubber.status.checkedBytes),
  ),
  gauge(
    'ternmq_scrub_completed_timestamp_seconds',
    'End of the last complete pass of the scrubber; 0 before the first',
    [],
    ({ broker: { store } }) => one(store.scrubber.status.lastPassEndMs / 1000),
  ),
  gauge('ternmq_scrub_failed', '1 if the last pass of the scrubber has failed', [], ({ broker: { store } }) =>
    one(store.scrubber.status.failure === undefined ? 0 : 1),
  ),
  gauge(
    'ternmq_store_writable',
    '1 if the broker accepts messages, 0 if it refuses them',
    [],
    ({ broker: { store } }) => one(store.refusal === undefined ? 1 : 0),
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
    one(Number(isMaster)),
  ),
  ...sizeMetrics,
  ...tierMetrics,
  ...replicationMetrics,
  ...alertMetrics,
  ...raftMetrics,
  ...catalogueMetrics,
]

interface Amount {
  readonly count: number
  readonly bytes: number
}

/** As in RocketMQ, sends to retry and dead-letter topics, and pulls from them, are not counted. */
function isCounted(topic: string): boolean {
  return !isRetryTopic(topic) && !isDlqTopic(topic)
}

function isIncoming({ isRetry, name }: Topic, type: MessageType): boolean {
  if (type === 'committed' || type === 'due') return false
  // retries arrive in their topic as delayed messages
  return isCounted(name) || (isRetry && type === 'delay')
}

function* ofTopics({ topics }: Broker, value: (amount: Amount) => number): Samples {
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

function* released({ broker: { topics } }: Scrape): Samples {
  for (const { isSystem, name: topic, typedPuts } of topics.all()) {
    yield undefined
    if (isSystem) continue
    const [committed, due] = [typedPuts?.get('committed'), typedPuts?.get('due')]
    if (committed) yield { labels: { topic, message_type: 'transaction' }, value: committed.count }
    if (due) yield { labels: { topic, message_type: 'delay' }, value: due.count }
  }
}

function ofEvents(name: string, help: string, event: TopicEvent): Metric<Scrape> {
  function* samples({ broker: { topics } }: Scrape): Samples {
    for (const { events, name: topic } of topics.all())
      yield events?.has(event) ? { labels: { topic }, value: events.get(event) ?? 0 } : undefined
  }
  return distinct(counter(name, help, ['topic'], samples))
}

function putsByType({ puts, typedPuts }: Topic): [MessageType, Amount][] {
  const typed = [...(typedPuts ?? [])]
  const normal = { count: puts.count, bytes: puts.bytes }
  for (const [, { count, bytes }] of typed) {
    normal.count -= count
    normal.bytes -= bytes
  }
  return [['normal', normal], ...typed]
}

function* ofGets(broker: Broker, value: (amount: Amount) => number): Samples {
  for (const offsets of broker.offsets.all()) {
    const isShown = offsets.gets.count > 0 && isCounted(poppedTopicOf(offsets.group, offsets.topic))
    yield isShown ? { labels: retryLabels(broker, offsets), value: value(offsets.gets) } : undefined
  }
}

function* ofGroups(broker: Broker, value: (offsets: GroupTopicState) => number): Samples {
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

function* contradictions({ broker: { clients, host } }: Scrape): Samples {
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
    // RocketMQ's proxy writes 5.0.8 as v5_0_8
    version: (versionText ? `v${versionText.replaceAll('.', '_')}` : numbered).toLowerCase(),
    protocol_type: channel.protocol,
  }
}

async function ofLags(scrape: Scrape, value: (lag: Lag) => number): Promise<Samples> {
  return valuesOf(await scrape.lags, value)
}

function* valuesOf(lags: readonly Lag[], value: (lag: Lag) => number): Samples {
  for (const lag of lags) yield { labels: lag.labels, value: value(lag) }
}
