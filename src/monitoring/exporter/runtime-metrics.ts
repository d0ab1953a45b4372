import type { DiskSpace } from '../../base/host.ts'
import { gauge, type Metric, singleSample } from '../../base/metric.ts'
import { logSpaceOf } from '../../store/retention/retention-plan.ts'
import type { ExporterScrape } from './exporter-scrape.ts'

const LABELS = ['cluster', 'brokerIP', 'brokerHost', 'des', 'boottime', 'broker_version'] as const

/** A metric's name suffix, the runtime info key that has its value, and its help text. */
type RuntimeMetricSpec = readonly [name: string, key: string, help: string]

const SINGLE_VALUE_ENTRIES: readonly RuntimeMetricSpec[] = [
  ['msg_put_total_today_now', 'msgPutTotalTodayNow', 'Messages stored since the start'],
  ['msg_puttotal_todaymorning', 'msgPutTotalTodayMorning', 'Messages stored until the last midnight'],
  [
    'msg_puttotal_yesterdaymorning',
    'msgPutTotalYesterdayMorning',
    'Messages stored until the midnight before',
  ],
  ['msg_gettotal_today_now', 'msgGetTotalTodayNow', 'Messages fetched since the start'],
  ['msg_gettotal_todaymorning', 'msgGetTotalTodayMorning', 'Messages fetched until the last midnight'],
  [
    'msg_gettotal_yesterdaymorning',
    'msgGetTotalYesterdayMorning',
    'Messages fetched until the midnight before',
  ],
  ['putmessage_times_total', 'putMessageTimesTotal', 'Messages stored since the start, with system topics'],
  ['put_message_size_total', 'putMessageSizeTotal', 'Bytes stored since the start'],
  ['put_message_average_size', 'putMessageAverageSize', 'Average bytes of a stored message'],
  [
    'putmessage_entire_time_max',
    'putMessageEntireTimeMax',
    'Longest time to store a message, in milliseconds',
  ],
  [
    'getmessage_entire_time_max',
    'getMessageEntireTimeMax',
    'Longest wait of a pull for the disk, in milliseconds',
  ],
  [
    'put_latency_99',
    'putLatency99',
    'Milliseconds to store a message, 99th percentile of the last full minute',
  ],
  [
    'put_latency_999',
    'putLatency999',
    'Milliseconds to store a message, 99.9th percentile of the last full minute',
  ],
  ['dispatch_behind_bytes', 'dispatchBehindBytes', 'Bytes of the log that consumers cannot read yet'],
  [
    'earliest_message_timestamp',
    'earliestMessageTimeStamp',
    'Time of the oldest message in milliseconds, or -1',
  ],
  ['commitlog_minoffset', 'commitLogMinOffset', 'Start of the log'],
  ['commitlog_maxoffset', 'commitLogMaxOffset', 'End of the log'],
  ['commitlog_disk_ratio', 'commitLogDiskRatio', 'Used share of the disk of the log'],
  ['consumequeue_disk_ratio', 'consumeQueueDiskRatio', 'Used share of the disk of the queues'],
]

/** The runtime info entries that hold one rate for each window in `WINDOW_SECONDS`. */
const RATE_ENTRIES: readonly RuntimeMetricSpec[] = [
  ['put_tps', 'putTps', 'Messages stored'],
  ['getfound_tps', 'getFoundTps', 'Pulls with messages'],
  ['getmiss_tps', 'getMissTps', 'Pulls without messages'],
  ['gettotal_tps', 'getTotalTps', 'Pulls'],
  ['gettransfered_tps', 'getTransferredTps', 'Messages fetched'],
]
const WINDOW_SECONDS = [10, 60, 600] as const

/** rocketmq-exporter's names for the latency histogram buckets of `PutLatency.counts`. */
const PUT_LATENCY_BUCKETS = [
  ...['0ms', '0to10ms', '10to50ms', '50to100ms', '100to200ms', '200to500ms', '500to1s'],
  ...['1to2s', '2to3s', '3to4s', '4to5s', '5to10s', '10stomore'],
]

/** The family `rocketmq_brokeruntime_*`, without the sizes of thread pools and buffers that TernMQ does not have. */
export const runtimeMetrics: readonly Metric<ExporterScrape>[] = [
  ...SINGLE_VALUE_ENTRIES.map(([name, key, help]) =>
    runtimeGauge(name, help, (scrape) => Number(scrape.runtime(key))),
  ),
  ...RATE_ENTRIES.flatMap(([name, key, help]) =>
    WINDOW_SECONDS.map((seconds, index) =>
      runtimeGauge(`${name}${seconds}`, `${help} per second, over ${seconds} s`, (scrape) =>
        Number(scrape.runtime(key).split(' ')[index]),
      ),
    ),
  ),
  ...PUT_LATENCY_BUCKETS.map((range, index) =>
    runtimeGauge(
      `pmdt_${range}`,
      'Messages of the last full minute that took this long to store',
      ({ broker }) => broker.stats.putLatency.counts[index] ?? 0,
    ),
  ),
  // Report the event loop lag as the wait time of each RocketMQ thread pool, because TernMQ has no such pools.
  ...['send', 'pull', 'query'].map((pool) =>
    runtimeGauge(
      `${pool}_threadpoolqueue_headwait_timemills`,
      'Milliseconds that requests wait for the event loop: the highest 99th percentile of 10 s in the last minute',
      ({ loop }) => Math.round(loop.lag.p99 * 1000),
    ),
  ),
  runtimeGauge(
    'commitlogdir_capacity_total',
    'Bytes of the disk',
    (scrape) => diskSpaceOf(scrape).totalBytes,
  ),
  runtimeGauge(
    'commitlogdir_capacity_free',
    'Free bytes of the disk',
    (scrape) => diskSpaceOf(scrape).freeBytes,
  ),
  runtimeGauge(
    'remain_howmanydata_toflush',
    'Bytes of the log that are not synced to disk yet',
    ({ broker: { store } }) => store.log.end - store.log.durableEnd,
  ),
]

function diskSpaceOf({ broker: { host, store } }: ExporterScrape): DiskSpace {
  return logSpaceOf(host.disk, store.settings)
}

function runtimeGauge(
  name: string,
  help: string,
  value: (scrape: ExporterScrape) => number,
): Metric<ExporterScrape> {
  return gauge(`rocketmq_brokeruntime_${name}`, help, LABELS, (scrape) =>
    singleSample(value(scrape), {
      cluster: scrape.names.cluster,
      brokerIP: scrape.address,
      // rocketmq-exporter always leaves this label empty.
      brokerHost: '',
      des: scrape.runtime('brokerVersionDesc'),
      boottime: scrape.runtime('bootTimestamp'),
      broker_version: scrape.runtime('brokerVersion'),
    }),
  )
}
